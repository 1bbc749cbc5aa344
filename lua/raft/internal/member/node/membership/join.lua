-- SPDX-License-Identifier: MIT
--
-- join.lua - the option 'join' of raft.node. A restart continues at any step:
--
--   1  the directory gets the file "joining"
--   2  the leader commits a new id as a learner, and the directory gets a log
--   3  the member starts, and catches up
--   4  the leader promotes it, and the file "joining" is removed
--
-- Rule: the id precedes the log, so an empty directory never gets the id of a
--       member that has voted.
-- Rule: only a member with the file "joining" asks for promotion.
-- Rule: only a committed promotion removes that file.
-- Rule: with the option 'peers', a host removes the member at its own address
--       only while that address leads to it. A replaced host may return.
--
-- With the option 'peers', the successor of an operator's learner stays a
-- learner. The file "peers.d/learner" says so before the predecessor is
-- removed, since nothing else would show its role after a crash.

local address = require "raft.internal.support.address"
local callbacks = require "raft.internal.member.node.callbacks"
local core = require "raft.core"
local durable = require "raft.internal.support.member.durable"
local input = require "raft.internal.support.input"
local proof = require "raft.internal.member.node.membership.proof"

local join = {}

join.UNREACHED = "no member connects to this host, so %s may lead to another"
  .. " one"

local MARKER = "/joining"
local LEARNER = "/peers.d/learner" -- holds the address of that learner
local SPARE = "exists" -- the leader's code if it has enough voters
local GAP_US = 5 * 1000 * 1000 -- how long a lower id may take to join first
local WARN_US = 10 * 1000 * 1000 -- between warnings of a waiting learner
local REFUSED_US = 1000 * 1000 -- its pause after a refusal
local SEARCH_MOST_US = 5 * 1000 * 1000 -- between two searches for a leader

-- As in wal_init_allows (core/wal/init.c) and is_listed (core/uv/disk/disk.c).
local IS_LEFTOVER = { ["."] = true, [".."] = true, [".gitignore"] = true,
  joining = true, lock = true, ["log-new"] = true, results = true,
  ["lost+found"] = true, [".keep"] = true, [".gitkeep"] = true,
  ["peers.d"] = true }

--- Returns the name of a file that keeps a directory from counting as empty.
---@param dir string
---@return string?
function join.find_file(dir)
  for _, name in ipairs(core.file_list(dir) or {}) do
    if not IS_LEFTOVER[name] then
      return name
    end
  end
end

---@param dir string
---@return boolean
function join.is_empty(dir)
  if not core.file_list(dir) then
    return not core.file_look(dir) -- an unreadable one may hold a member
  end
  return not join.find_file(dir)
end

local function find(status, field, value)
  for _, member in ipairs(status.members) do
    if member[field] == value then
      return member
    end
  end
end

---@param node raft.Node
---@return boolean
function join.is_spare(node)
  local status = node.handle:status()
  local own = status and find(status, "id", status.id)
  return own ~= nil and own.spare == true
end

--- Returns whether a member that has just restarted must ask for promotion.
---@param node raft.Node
---@return boolean
function join.is_unfinished(node)
  local marker = node.options.dir .. MARKER
  if not core.file_look(marker) then
    return false
  end
  local status = node.handle:status()
  local own = status and find(status, "id", status.id)
  if own and own.voter and status.commit >= status.configuration then
    os.remove(marker)
    return false
  end
  return true
end

-- A joiner that cannot listen must not change the members.
local function check_listen(o)
  local at = assert(address.parse(o.listen))
  if not (o.tls or o.insecure or at.host:find "^127%.[%d.]+$"
          or at.host == "::1" or at.host == "localhost") then
    return nil, "listen: expected a loopback address such as 127.0.0.1, or tls,"
      .. " or insecure, got " .. o.listen, "denied"
  end
  local socket, why, code = core.socket_listen(at.host, tostring(at.port))
  if not socket then
    return nil, ("cannot listen at %s: %s"):format(o.listen, why), code
  end
  socket:close()
  return true
end

---@param dir string
---@return boolean
function join.is_marked(dir)
  return core.file_look(dir .. MARKER) ~= nil
end

--- Step 1, in a directory that exists.
---@param dir string
---@return true?
---@return string? message
---@return string? code
function join.mark(dir)
  if join.is_marked(dir) then
    return true
  end
  return core.file_store(dir .. MARKER, "")
end

--- Step 1.
---@param o table the options of raft.node
---@return true?
---@return string? message
---@return string? code
function join.prepare(o)
  local ok, message, code = check_listen(o)
  if not ok then
    return nil, message, code
  end
  for slash in o.dir:gmatch "()/+[^/]" do
    core.file_directory(o.dir:sub(1, slash))
  end
  ok, message, code = core.file_directory(o.dir, true)
  if not ok then
    return nil, message, code
  end
  return join.mark(o.dir)
end

-- Returns the member that has the joiner's address, or else a silent learner if
-- the cluster is full. Where joiners are marked, an operator's learner stays.
local function find_obstacle(status, listen, has_peers)
  local holder = find(status, "address", listen)
  if holder or #status.members < address.MEMBERS_MAX then
    return holder
  end
  for _, member in ipairs(status.members) do
    if member.learner and member.silent
       and (member.spare or member.joining
            or not (status.voters_wanted or has_peers))
       and not (holder and holder.match <= member.match) then
      holder = member
    end
  end
  return holder
end

local function stays_learner(o)
  return o.peers ~= nil and input.read(o.dir .. LEARNER) == o.advertise
end

-- Removes a member whose directory is lost, or whose join was abandoned.
local function evict(job, at, old)
  local who = ("member %.0f at %s"):format(old.id, old.address)
  if job.node.tls and not job.node.options.peers then
    return nil, who .. " is in the way: remove it with luaraft members",
      "invalid"
  end
  local answers, status = job:ask(old.address, "status", {})
  if answers and status.role ~= "waiting" then
    return nil, who .. " is still running", "invalid"
  elseif not old.silent then
    return nil, "the leader still hears from " .. who, "busy"
  end
  local o = job.node.options
  if o.peers and old.address == o.advertise and not job.find_greeter() then
    return nil, join.UNREACHED:format(o.advertise), "busy"
  end
  if o.peers and old.learner and old.address == o.advertise
     and not (old.joining or old.spare or old.id == job.id) then
    local ok, message, code = durable.replace(o.dir .. LEARNER, o.advertise)
    if not ok then
      return nil, message, code
    end
  end
  return job:set_self(at, old.id, "none")
end

-- Returns true and the first entry of the log.
local function reserve(job, at, status)
  local o = job.node.options
  local own_address = o.advertise or o.listen
  local doubt = proof.doubt(job)
  if doubt then
    return nil, doubt, "invalid"
  end
  local old = find_obstacle(status, own_address, o.peers ~= nil)
  if old and not (o.id and o.id <= status.used) then
    local ok, message, code = evict(job, at, old)
    if not ok then
      return nil, message, code
    end
  end
  local ok, first, code = job:ask(at, "first_entry", {})
  if not ok then
    return nil, first, code
  end
  job.id = o.id or status.used + 1
  local message
  local role = stays_learner(o) and "reader" or "learner"
  ok, message, code = job:set_self(at, job.id, role, own_address)
  if ok then
    return true, first
  end
  return nil, message, code == "conflict" and o.id and "invalid" or code
end

--- The first half of step 2, which sets job.id. Ids must rise, so a joiner with
--- a given id lets lower ids go first.
---@param job raft.node.Job
---@param timeout_us integer
---@return true?
---@return string first entry 1 of the log; on failure: the error message
---@return string? code
function join.reserve_id(job, timeout_us)
  local o, used, gap_ends = job.node.options, nil, nil
  return job:persist(function (_, at, status)
    if status.used ~= used then
      used, gap_ends = status.used, core.now() + GAP_US
    end
    if o.id and o.id > used + 1 and core.now() < gap_ends then
      return nil, "a member with a lower id may be joining", "busy"
    end
    return reserve(job, at, status)
  end, timeout_us)
end

--- Step 2.
---@param job raft.node.Job
---@return true?
---@return string? message
---@return string? code
function join.make_log(job)
  local o = job.node.options
  local ok, answer, code = join.reserve_id(job, o.join_timeout)
  if not ok then
    return nil, answer, code
  end
  return core.node_join { dir = o.dir, id = job.id, first = answer,
    limits = o.limits }
end

-- Returns this member's row of the leader's status, once that row is committed
-- and has the address 'advertise'. Asks the leader to change another address.
local function own_row(job, at, status)
  local own_entry, advertised = find(status, "id", job.id),
    job.node.options.advertise
  if status.commit < status.configuration or job.id > status.used then
    return nil, "a change of members is in progress", "busy"
  elseif not own_entry then
    return nil, "this member was removed from the cluster", "removed"
  elseif not advertised or own_entry.address == advertised then
    return own_entry
  end
  local doubt = proof.doubt(job)
  if doubt then
    return nil, doubt, "denied"
  end
  local ok, message, code = job:set_self(at, job.id, "at", advertised)
  return ok and own_entry, message, code
end

-- Repeats an attempt until it succeeds or this member is removed. Logs why it
-- has to wait, unless it is a spare.
local function insist(job, attempt, kind, prefix)
  local warn_at, was_refused = core.now() + WARN_US, false
  -- A member that has moved must find a new leader before it loses its seat.
  local o = job.node.options
  local most_us = math.min(SEARCH_MOST_US, (o.replace_after or math.huge) / 4,
    (o.swap_after or math.huge) / 4)
  while true do
    local ok, message, code = job:with_leader(attempt)
    local is_refused = code == "denied" or code == "unsupported"
    if ok then
      return true
    elseif code == "removed" then
      return nil, message, code
    elseif code == SPARE then
      warn_at = core.now() + WARN_US
    elseif core.now() >= warn_at or is_refused and not was_refused then
      warn_at, was_refused = core.now() + WARN_US, is_refused
      callbacks.warn(job.node, kind, prefix .. message)
    end
    if is_refused or code == SPARE then
      job:sleep(REFUSED_US)
    else
      job:back_off(most_us)
    end
  end
end

--- After a restart: tells the leader a new address, or learns of the removal
--- of this member. All members that it knows may have been replaced too.
---@param job raft.node.Job
---@return true?
---@return string? message
---@return string? code
function join.announce(job)
  return insist(job, own_row, "member.announcing", "address not confirmed: ")
end

---@param status table of a member
---@return integer
function join.count_voters(status)
  local count = 0
  for _, member in ipairs(status.members) do
    if member.voter then
      count = count + 1
    end
  end
  return count
end

--- Steps 3 and 4. They have no time limit, since a large state takes long.
---@param job raft.node.Job
---@param on_spare fun()? is called whenever the leader has no seat for it
---@return true?
---@return string? message
---@return string? code
function join.become_voter(job, on_spare)
  local o, target, to_apply = job.node.options, nil, nil
  local function promote(_, at, status)
    local goal = target or status.commit
    target = status.commit
    local own, message, code = own_row(job, at, status)
    if not own or own.voter then
      return own, message, code
    elseif own.silent or own.match < goal then
      return nil, ("the leader has replicated %.0f of %.0f entries to %s")
        :format(own.match, status.commit, own.address), "busy"
    elseif o.witness and not own.witness then
      return nil, "the leader has not heard that this is a witness", "busy"
    elseif o.voters and not (status.voters_wanted or stays_learner(o))
           and join.count_voters(status) >= o.voters then
      return nil, ("the leader at %s replaces nobody: it needs the option"
        .. " voters"):format(at), "unsupported"
    end
    to_apply = to_apply or goal -- a busy machine never meets a moving target
    local applied = (job.node.handle:status() or {}).applied or 0
    if applied < to_apply and not o.witness then
      return nil, ("the machine has applied %.0f of %.0f entries")
        :format(applied, to_apply), "busy"
    end
    to_apply = nil
    if stays_learner(o) then
      return true
    end
    local ok
    ok, message, code = job:set_self(at, job.id, "voter")
    if code == SPARE and on_spare then
      on_spare()
    end
    return ok or code == "conflict", message, code -- conflict: it was demoted
  end
  local ok, message, code = insist(job, promote, "member.joining",
    "no voter yet: ")
  if ok then
    os.remove(o.dir .. MARKER)
  end
  return ok, message, code
end

return join
