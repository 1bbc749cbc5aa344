-- SPDX-License-Identifier: MIT
--
-- checks.lua - decides whether raft.recover may make a new cluster.
--
-- If the old majority still existed, two clusters would accept writes. So the
-- operator must list every missing voter as lost, and none of them may answer
-- at its address.

local core = require "raft.core"
local tls = require "raft.internal.support.member.tls"

local checks = {}

local ANSWER_TIMEOUT_US = 2 * 1000 * 1000
-- Size of the header that precedes an entry's payload (core/wire/entry.h).
local ENTRY_HEADER_BYTES = 80

-- ---- the list of lost members ----------------------------------------------

local function member_of(report, id)
  for _, member in ipairs(report.best.members) do
    if member.id == id then
      return member
    end
  end
end

-- Checks the operator's list of lost members. It must contain every missing
-- voter, but no unknown id and no member whose directory was given, unless its
-- log has lost entries.
local function check_lost(report, lost)
  local unnamed = {}
  for _, id in ipairs(report.missing) do
    if not lost[id] then
      unnamed[#unnamed + 1] = ("%.0f"):format(id)
    end
  end
  if #unnamed > 0 then
    return nil, ("expected the directory of every voter, or its id in the list"
      .. " of lost members, got neither for %s"):format(table.concat(unnamed,
        ", ")), "invalid"
  end
  for id in pairs(lost) do
    for _, one in ipairs(report.survivors) do
      if one.member == id and not one.lost_up_to then
        return nil, ("member %.0f is not lost: %s is its directory"):format(id,
          one.dir), "invalid"
      end
    end
    if not member_of(report, id) then
      return nil, ("expected lost members from configuration %.0f, got %s"):
        format(report.best.configuration_index, tostring(id)), "invalid"
    end
  end
  return true
end

-- ---- members that still answer ---------------------------------------------

local NO_ARGUMENTS = "\144" -- an empty array in MessagePack

--- Sends a request, with TLS if there is a certificate. If the TLS connection
--- cannot be made, it retries without TLS, because a cluster that was migrating
--- to TLS may still have members that do not use it.
---@param address string
---@param method string
---@param certificate string?
---@return any answer
---@return string? denial set if a member listens there, but authentication
--- failed
local function ask(address, method, certificate)
  local answer, message, code = core.ask(address, method, NO_ARGUMENTS,
    ANSWER_TIMEOUT_US, certificate)
  -- The local system can deny a connection too. A member of any release that
  -- denies a call without a certificate says so only in its text.
  if code == "denied" and (certificate or message:find "TLS") then
    return nil, message
  elseif certificate and code == "unreachable" then
    return ask(address, method)
  end
  return answer
end

-- Returns whether the member at the address belongs to a cluster that
-- raft.recover made. Log entry 1 of such a cluster says that it was recovered,
-- but not from which cluster.
local function is_recovered(address, certificate)
  local first = ask(address, "first_entry", certificate)
  local ok, value = core.decode(type(first) == "string"
    and first:sub(ENTRY_HEADER_BYTES + 1) or "")
  return ok and type(value) == "table" and value.recovered ~= nil
end

-- Requests the status at a member's address, and refuses the recovery in two
-- cases. First, the member is listed as lost, but answers. Second, the answer
-- comes from a cluster that raft.recover made and that has the old cluster's
-- name, so the recovery may have been done already. accept_second allows the
-- second case. If the process at the address denies access, the check cannot
-- tell what it is, and assumes that it is the member or such a cluster.
local function check_address(report, member, lost, options)
  local best, accept_second = report.best, options.accept_second
  local certificate = tls.of_member(options.tls, best.member)
  local status, denial = ask(member.address, "status", certificate)
  if denial and (lost[member.id] or not accept_second) then
    return nil, ("cannot tell which member runs at %s: %s"):format(
      member.address, denial), "denied"
  elseif type(status) ~= "table" then
    return true
  elseif status.cluster == best.cluster then
    if lost[member.id] then
      return nil, ("member %.0f answers at %s: it is not lost"):format(
        member.id, member.address), "exists"
    end
  elseif status.name == best.name and not accept_second
     and is_recovered(member.address, certificate) then
    return nil, ("cluster %s answers at %s, and was already recovered from a"
      .. " cluster named %s: join it, or set accept_second to make a second"
      .. " one"):format(tostring(status.cluster), member.address, best.name),
      "exists"
  end
  return true
end

local function check_addresses(report, lost, options)
  for _, member in ipairs(report.best.members) do
    if core.sim_interrupted() then
      return nil, "interrupted", "cancelled"
    end
    for _, at in ipairs { member.address, member.old_address } do
      local ok, message, code = check_address(report,
        { id = member.id, address = at }, lost, options)
      if not ok then
        return nil, message, code
      end
    end
  end
  return true
end

-- ---- the new directory -----------------------------------------------------

local function check_into(report, into)
  for _, one in ipairs(report.survivors) do
    if core.directory_is_within(into, one.dir) then
      return nil, ("expected a new directory outside of %s, got %s"):format(
        one.dir, into), "invalid"
    end
  end
  return true
end

-- ---- all checks ------------------------------------------------------------

--- Returns whether raft.recover may make the new cluster. The survivors must
--- not be a majority, the user must accept the loss of writes, and check_into,
--- check_lost and check_addresses must pass.
---@param report raft.recover.Found
---@param into string the directory to make
---@param lost table<integer, boolean> the set of member ids declared lost
---@param options raft.recover.Options
---@return true?
---@return string? message
---@return string? code
function checks.check(report, into, lost, options)
  if report.majority then
    return nil, "the given members are a majority, so nothing needs to be"
      .. " recovered: start them, and remove the missing members with luaraft"
      .. " members", "invalid"
  elseif not options.accept_loss then
    return nil, "acknowledged writes may be lost: set accept_loss if you accept"
      .. " that", "invalid"
  end
  local ok, message, code = check_into(report, into)
  if ok then
    ok, message, code = check_lost(report, lost)
  end
  if ok then
    ok, message, code = check_addresses(report, lost, options)
  end
  return ok, message, code
end

return checks
