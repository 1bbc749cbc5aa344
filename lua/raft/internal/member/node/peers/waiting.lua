-- SPDX-License-Identifier: MIT
--
-- waiting.lua - the I/O of a host without a log. It asks the peers, does what
-- bootstrap.lua decides, and says for whom it waits.
--
-- Rule: a host keeps a permit only while a bootstrap lacks nothing but absent
--       peers. Otherwise the permit could act long after it was forgotten.

local StatusListener = require "raft.internal.member.node.peers.status_listener"
local address = require "raft.internal.support.address"
local callbacks = require "raft.internal.member.node.callbacks"
local core = require "raft.core"
local files = require "raft.internal.member.node.peers.files"
local bootstrap = require "raft.internal.member.node.peers.bootstrap"
local join = require "raft.internal.member.node.membership.join"
local tables = require "raft.internal.support.tables"

local waiting = {}

local ROUND_US = 300 * 1000
local JOIN_US = 5 * 1000 * 1000 -- one attempt
local REFUSED_US = 1000 * 1000 -- the pause after it has failed
local GREETED_US = 3 * 1000 * 1000 -- how long a greeting counts
local FIRST_WARNING_US, WARNING_US = 2 * 1000 * 1000, 10 * 1000 * 1000

-- A client repeats 127 bytes of a refusal, which begins with 51 of its own.
local ADVICE = "run luaraft bootstrap if the cluster is new, or else luaraft"
  .. " restore"

--- Why luaraft bootstrap is refused.
---@alias raft.node.peers.Veto { message: string, code: string }

--- What a round has found, beyond the state of bootstrap.lua.
---@class raft.node.peers.Survey
---@field obstacle string? what stands in the way
---@field veto raft.node.peers.Veto?
---@field is_permitted boolean? the first peer may bootstrap

local function why_abstains(o)
  if o.bootstrap == false then
    return "was told not to bootstrap a cluster, and waits for luaraft restore"
  elseif o.hold_features then
    return "holds features, which a new cluster refuses: leave out"
      .. " --hold-features"
  elseif core.file_look(files.path(o.dir, "retired")) then
    return "has the log of a removed member in peers.d/retired"
  elseif not o.machine then
    return "was given no machine to bootstrap a cluster with"
  end
end

---@return raft.node.peers.Host
local function host_of(o, has_permit)
  local clusters = {}
  local function cluster_of(offer)
    clusters[offer] = clusters[offer]
      or assert(
        core.node_cluster_id(StatusListener.cluster(o, o.dir, 1, offer)))
    return clusters[offer]
  end
  return { peers = o.peers, address = o.advertise, name = o.name,
    seat = tables.index(o.peers, o.advertise), abstains = why_abstains(o),
    is_permitted = has_permit or o.bootstrap,
    quiet_us = o.quiet, cluster_of = cluster_of }
end

-- Returns a function that gives the address of the member that greets the room.
local function watch_greetings(node)
  local count, ends = 0, 0
  return function ()
    local status = node.handle:status() or {}
    if (status.greetings_dropped or count) ~= count then
      count, ends = status.greetings_dropped, core.now() + GREETED_US
    end
    if core.now() < ends and address.parse(status.greeted_by or "") then
      return status.greeted_by
    end
  end
end

-- Returns a function that tells whether luaraft bootstrap has asked since the
-- previous call. A room that is started anew counts from 0.
local function watch_requests(node)
  local count = 0
  return function ()
    local before = count
    count = (node.handle:status() or {}).bootstrap_requests or count
    return count > before
  end
end

-- Returns what keeps this host from joining state.greeter, if anything does.
local function ask_greeter(job, host, state)
  local ok, status, code = job:ask(state.greeter, "status", {})
  job:retry_afresh(state.greeter, ok, code == "denied")
  if not ok then
    return status
  end
  local obstacle = bootstrap.hear_greeter(host, state, status)
  return obstacle and state.greeter .. " " .. obstacle
end

local function exists_at(at)
  return { message = at .. " has a log, so a cluster exists", code = "exists" }
end

---@param survey raft.node.peers.Survey
local function note_status(survey, host, at, status)
  local shown = status.founding or {}
  if status.role ~= "waiting" then
    survey.veto = exists_at(at)
  elseif shown.abstains and not survey.veto then
    survey.veto = { message = at .. " " .. shown.abstains, code = "denied" }
  elseif at == host.peers[1] then
    survey.is_permitted = shown.permitted
  end
end

-- Asks all peers at once.
---@return raft.node.peers.Survey
local function ask_all(job, host, state)
  local survey, obstacles, greeter, are_empty = {}, {}, nil, true
  local next_status = job:statuses(tables.append({}, host.peers))
  local at, ok, status, code = next_status()
  while at do -- Lua 5.1 cannot yield in the iterator of a 'for'
    local obstacle, is_stranger
    if ok then
      obstacle, is_stranger = bootstrap.hear(host, state,
        assert(tables.index(host.peers, at)), status)
      obstacles[#obstacles + 1] = obstacle and at .. " " .. obstacle
      note_status(survey, host, at, status)
      are_empty = are_empty and status.role == "waiting"
      if (status.greetings_dropped or 0) > 0 then
        greeter = status.greeted_by
      end
      if is_stranger and not host.seat
         and (status.founding or {}).address == host.address then
        obstacles[#obstacles + 1] = "if that is this host, give it advertise"
      end
    elseif code == "denied" then -- only other messages have the address
      obstacles[#obstacles + 1] = at .. ": " .. status
    else
      obstacles[#obstacles + 1] = status
    end
    job:retry_afresh(at, ok, is_stranger or code == "denied")
    at, ok, status, code = next_status()
  end
  local of_greeter = state.greeter and ask_greeter(job, host, state)
  table.sort(obstacles)
  if obstacles[1] then
    survey.obstacle = table.concat(obstacles, "; ")
  elseif greeter and are_empty then
    survey.obstacle = ("all peers are empty, but a member with a log has"
      .. " connected from %s: if it still runs, they do not bootstrap")
      :format(greeter) .. (of_greeter and "; " .. of_greeter or "")
  end
  return survey
end

-- Returns what the host tells its operator and its clients.
---@param survey raft.node.peers.Survey
---@return string?
local function reason_of(host, survey)
  if survey.veto or survey.is_permitted or host.is_permitted then
    return survey.obstacle
  end
  return ADVICE .. (survey.obstacle and "; " .. survey.obstacle or "")
end

---@param survey raft.node.peers.Survey
---@return raft.node.peers.Veto?
local function veto_of(host, survey)
  if survey.veto or host.seat == 1 then
    return survey.veto
  end
  return { code = "invalid", message = ("expected the first host of --peers,"
    .. " %s, got %s"):format(host.peers[1], host.address) }
end

-- Stores the permit that an operator has asked for, or erases a vetoed one.
---@param veto raft.node.peers.Veto?
local function update_permit(node, veto, is_asked)
  local dir = node.options.dir
  if is_asked and not veto then
    return files.store_permit(dir)
  elseif veto and files.has_permit(dir) then
    callbacks.warn(node, "member.permit_erased",
      "luaraft bootstrap is refused: " .. veto.message)
    return files.erase_permit(dir)
  end
  return true
end

-- Returns true and the first entry of the log, or false and the reason.
local function reserve(job, cluster, greeter)
  job.cluster, job.greeter = cluster, greeter
  local ok, answer = join.reserve_id(job, JOIN_US)
  job.cluster, job.greeter = nil, nil
  return ok or false, answer
end

local function make_log(job, status_listener, action, argument)
  local o = job.node.options
  if status_listener:close() then
    job.node.handle:stop()
    return nil, "a signal has arrived", "closed"
  elseif action == "join" then
    return core.node_join { dir = o.dir, id = job.id, first = argument,
      limits = o.limits }
  elseif action == "create" then
    callbacks.warn(job.node, "member.founding",
      "all peers are empty, so this is a new cluster")
  end
  return core.node_init(StatusListener.cluster(o, o.dir,
    assert(tables.index(o.peers, o.advertise)), argument))
end

--- Waits without a time limit, until the directory has a log. Closes the room.
---@param job raft.node.Job
---@param status_listener raft.node.peers.StatusListener
---@return true?
---@return string? message
---@return string? code
function waiting.run(job, status_listener)
  local o = job.node.options
  local host, has_permit, veto = host_of(o, false), false, nil
  local state = bootstrap.new(files.offers(o.dir, o.advertise), core.now())
  local warn_at, obstacle = core.now() + FIRST_WARNING_US, nil
  local was_asked = watch_requests(job.node)
  job.find_greeter = watch_greetings(job.node)
  while true do
    -- The lock does not stop mv, or a volume that is mounted late.
    if not join.is_empty(o.dir) then
      return nil, o.dir .. ": expected an empty directory while this host"
        .. " waits, got files: if they are a member's, start the host again",
        "not_empty"
    end
    local shown = bootstrap.shown(host, state)
    shown.veto = veto
    local ok, message, code = status_listener:show(obstacle
      or "no peer is missing so far", shown)
    if not ok then
      return nil, message, code
    elseif obstacle and core.now() >= warn_at then
      warn_at = core.now() + WARNING_US
      callbacks.warn(job.node, "member.waiting", obstacle)
    end
    if state.opening then
      job:sleep(ROUND_US)
    end
    local is_asked, greeter = was_asked(), job.find_greeter()
    bootstrap.greeted(host, state, greeter)
    local survey = ask_all(job, host, state)
    if greeter then
      survey.veto = exists_at(greeter)
    end
    veto = veto_of(host, survey)
    ok, message, code = update_permit(job.node, veto, is_asked)
    if not ok then
      return nil, message, code
    elseif has_permit ~= (not veto and files.has_permit(o.dir)) then
      has_permit = not has_permit -- go on as after a restart
      host = host_of(o, has_permit)
      state = bootstrap.new(state.offers, core.now())
    end
    obstacle = reason_of(host, survey)
    local action, argument = bootstrap.decide(host, state, core.now(),
      status_listener:fresh())
    if action == "unreached" then
      obstacle = join.UNREACHED:format(o.advertise)
    elseif action == "store" then
      ok, message, code = files.store_offers(o.dir, o.advertise, state.offers)
    elseif action == "join" then
      ok, message, code = join.mark(o.dir)
      if ok then
        local has_id, answer = reserve(job, argument, state.greeter)
        if has_id then
          return make_log(job, status_listener, action, answer)
        end
        obstacle = "cannot join: " .. answer
        job:sleep(REFUSED_US)
      end
    elseif action then
      return make_log(job, status_listener, action, argument)
    end
    if not ok then
      return nil, message, code
    end
  end
end

return waiting
