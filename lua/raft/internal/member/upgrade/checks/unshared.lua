-- SPDX-License-Identifier: MIT
--
-- unshared.lua - finds a migrate that converts a shared table once for each of
-- its places. The state is converted a second time, with a copy at each place,
-- and the values of the two results are compared.
--
-- A correct migrate can differ too, such as one that changes a record under
-- only one of its keys. So nothing here fails an upgrade or a strict dry run.

local bare = require "raft.machine.bare"
local encoded = require "raft.internal.member.upgrade.checks.encoded"
local log_replay = require "raft.internal.member.log_replay"
local private = require "raft.machine.private"
local semantics = require "raft.machine.semantics"
local version = require "raft.internal.member.upgrade.version"

local unshared = {}

unshared.FACTS_MAX = 100 -- a shape with so many facts may lack some

-- Returns whether the user's own code gets an image with shared tables.
---@param codes { old: string, new: string }
local function is_at_risk(codes)
  for _, bytes in pairs(codes) do
    local code = version.decode(bytes)
    local is_whole = code.atomic
      and code.semantics >= semantics.SINCE.whole_state
    local is_service = code.sandbox and code.sources["raft.service.classes"]
      and code.semantics >= semantics.SINCE.links
    if not (is_whole or is_service) then
      return false
    end
  end
  local later = { code = codes.new, number = 2 } -- version 1 never migrates
  return bare.read({}, later, function(machine)
    local status = machine:status()
    return status.has_migrate or status.has_own_restore
  end)
end

--- Returns false if no table of a state has several places.
---@param machine raft.core.Machine
---@param bytes string? its shape (machine/links/shape.lua)
---@return boolean
function unshared.may_share(machine, bytes)
  local facts = version.decode(bytes)
  for _, fact in ipairs(facts) do
    if fact.first or fact.constant then
      return true
    end
  end
  return not bytes or #facts >= unshared.FACTS_MAX
    or machine:status().has_own_restore
end

-- Lists the first difference in each field. Those in the library's own field
-- mostly follow from others, so they are named only if there is no other.
---@param real table<string, string>
---@param apart table<string, string>
---@return string[]
local function differences(real, apart)
  local function difference(name)
    if real[name] == apart[name] then
      return nil
    end
    return encoded.difference(name, real[name], apart[name])
  end
  local texts, is_seen = {}, { [private.FIELD] = true }
  for _, fields in ipairs { real, apart } do
    for name in pairs(fields) do
      if not is_seen[name] then
        texts[#texts + 1], is_seen[name] = difference(name), true
      end
    end
  end
  table.sort(texts)
  texts[1] = texts[1] or difference(private.FIELD)
  return texts
end

---@param load fun(): raft.log_replay.Replayer
---@param code string
---@param real raft.upgrade.Fields
local function compare(load, code, real)
  local one, entry = load(), assert(real.entry)
  local ok, message = one.machine:prepare { code = code, unshared = true,
    number = one.stored.number + 1, index = entry.index, time = entry.time,
    closes_first = true }
  local apart = ok and one.machine:switch()
    and real.reader(one.machine, real.new)
  one.machine:close()
  return differences(real.new,
    log_replay.need(apart, message or "the result cannot be read"))
end

--- Adds 'shared_differences' or 'shared_unchecked' to a report, if there is
--- something to say.
---@param result table
---@param codes { old: string, new: string }
---@param real raft.upgrade.Fields? of the first conversion; nil: the state is
--- too large for another
---@param load fun(): raft.log_replay.Replayer returns the state before it
function unshared.note(result, codes, real, load)
  if not is_at_risk(codes) then
    return
  elseif not (real and real.old and real.new) then
    result.shared_unchecked = "the state is too large; a dry run checks it"
    return
  end
  local ok, outcome = pcall(compare, load, codes.new, real)
  if ok then
    result.shared_differences = outcome[1] and outcome
  elseif log_replay.is_failure(outcome) then
    local failure = outcome --[[@as raft.log_replay.Failure]]
    result.shared_unchecked = "with a copy at each place: " .. failure.message
  elseif outcome == "not enough memory" then
    result.shared_unchecked = outcome
  else
    error(outcome, 0) -- Ctrl-C
  end
end

return unshared
