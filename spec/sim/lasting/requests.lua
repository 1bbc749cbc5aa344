-- SPDX-License-Identifier: MIT
--
-- requests.lua - what an operator asks for while a situation lasts. Each
-- request concerns healthy members only, so it must end well.

local excuses = require "spec.sim.lasting.excuses"
local ids = require "spec.sim.lasting.ids"

local requests = {}

local SECOND = 1000000
local ATTEMPTS = 3 -- an election or another change may be in the way
local UPGRADE_TIMEOUT_US = 60 * SECOND -- the longest wait of any request

---@class lasting.Request
---@field name string of the demand
---@field answer "order"|"upgrade" the prefix of its fields in a member's status
---@field send fun(leader: integer)
---@field is_done (fun(): boolean)? the effect that must follow the answer "ok"
---@field must_not_time_out boolean? a slow member is no reason for a retry
---@field is_excused (fun(code: string?): boolean)? a known limit explains it

local function await_healthy_leader(run)
  run:wait(run.cluster.grace_us, function ()
    return run:is_healthy(run.sim:leader())
  end)
  return run.sim:leader() or 1
end

-- Returns the code and the text of the answer, or nothing if none comes.
local function attempt(run, request, leader)
  local code, text = request.answer .. "_code", request.answer .. "_text"
  local status
  request.send(leader)
  run:wait(run.cluster.grace_us + UPGRADE_TIMEOUT_US, function ()
    status = run.sim:status(leader)
    return status[code] or status.state ~= "up"
  end)
  run:say("  %s answers %s %s", leader, status[code], status[text] or "")
  return status[code], status[text]
end

-- Returns false if the request has failed with an excuse.
---@param request lasting.Request
local function ask(run, request)
  local patience_us, is_done = run.cluster.patience_us, request.is_done
  local code, text, leader
  for _ = 1, ATTEMPTS do
    leader = await_healthy_leader(run)
    if is_done and is_done() then
      return true
    end
    code, text = attempt(run, request, leader)
    if code == "ok" and (not is_done or run:wait(patience_us, is_done)) then
      return true
    end
    if request.is_excused and request.is_excused(code) then
      return false
    end
    if request.must_not_time_out and code == "timeout" then
      run:demand(excuses.leader_is_faulty(run, leader), request.name, "%s",
        text)
    end
    run:wait(code == "busy" and patience_us or 2 * SECOND)
  end
  if is_done and is_done() then
    return true
  end
  run:demand(excuses.a_member_flaps(run)
    or excuses.leader_is_faulty(run, leader)
    or excuses.leader_is_faulty(run, run.sim:leader())
    or code == "not_leader" and excuses.leader_is_too_far(run)
    or excuses.target_lost_its_seat(run, code),
    request.name, "the last answer was %s: %s", code, text)
  return false
end

local function transfer(run)
  local sim, terms = run.sim, run:terms()
  local target = run.pick(ids.filter(run:healthy(run.voters), function (id)
    return id ~= sim:leader() and not excuses.is_witness(run, id)
      and not excuses.is_too_slow_to_take_over(run, id)
  end))
  if not target then
    return true
  end
  run:say("transfer from %s to %s", sim:leader(), target)
  ask(run, { name = "transfer", answer = "order",
    send = function (leader) sim:transfer(leader, target) end,
    is_done = function () return sim:leader() == target end,
    is_excused = function (code)
      return code == "ok" and excuses.target_needs_a_slow_vote(run)
    end })
  terms = run:terms() - terms
  run:demand(terms <= ATTEMPTS or excuses.a_member_is_faulty(run),
    "transfer_terms", "a transfer took %s terms", terms)
  return true
end

-- Adds or promotes a member, removes a voter, or does both at once.
local function set_members(run)
  local pick = run.pick
  local new = pick(run:healthy(run.learners))
  if not new and run.next_spare <= #run.all
     and run:is_healthy(run.next_spare) then
    new = run.next_spare
  end
  local voters = ids.without(run.voters, pick { false, pick(run.voters) })
  local learners = ids.without(run.learners, new)
  if new and pick(3) == 1 then
    learners = ids.with(learners, new)
  elseif new then
    voters = ids.with(voters, new)
  end
  if #voters < 3 or 2 * #run:healthy(voters) <= #voters then
    return true
  end
  run:say("set voters %s, learners %s", ids.text(voters), ids.text(learners))
  run.voters, run.learners = voters, learners
  if new == run.next_spare then
    run.next_spare = new + 1
  end
  local installed = run.sim:result().snapshots_installed
  return ask(run, { name = "members", answer = "order",
    must_not_time_out = true,
    is_excused = function ()
      return excuses.is_outrun_by_compaction(run, new,
        run.sim:result().snapshots_installed - installed)
    end,
    send = function (leader)
      run.sim:set_members(leader, voters, learners[1] and learners)
    end })
end

local function upgrade(run)
  if not excuses.too_few_check_code(run) then
    run:say("upgrade")
    ask(run, { name = "upgrade", answer = "upgrade",
      send = function (leader)
        run.sim:upgrade(leader, run.pick { "second", "third" })
      end })
  end
  return true
end

--- Makes one request at random. The operator leaves the members alone if the
--- leader gives seats to spares.
---@param run lasting.Run
---@return boolean knows_members false after a change with an unknown outcome
function requests.any(run)
  local change = run.cluster.swap_after_us and transfer or set_members
  return run.pick { transfer, change, change, upgrade } (run)
end

--- Asks a healthy server for a snapshot. It is asked again, because it may be
--- busy with an older one.
---@param run lasting.Run
function requests.snapshot(run)
  local sim = run.sim
  local id = run.pick(ids.without(run:healthy(run.voters), run.cluster.witness))
  local goal = id and sim:status(id).applied
  if not goal then
    return
  end
  local function is_done()
    return (sim:status(id).snapshot_index or 0) >= goal
  end
  run:say("snapshot at %s", id)
  for _ = 1, ATTEMPTS do
    sim:snapshot(id)
    if run:wait(run.cluster.grace_us, is_done) then
      return
    end
  end
  run:demand(false, "snapshot", "%s has no snapshot of entry %s", id, goal)
end

return requests
