-- SPDX-License-Identifier: MIT
--
-- Tests which evidence supports a pass, on a service that is only described.

local gaps = require "raft.internal.chaos.evidence.gaps"

-- Each of three members has answered, written to its files, and had no fault,
-- unless 'given' has other facts under its id.
local function conclude(given)
  local heard, disks, is_in, starts, operations = {}, {}, {}, {}, {}
  local function asks(name)
    return function(_, id) return disks[id][name] end
  end
  for id = 1, 3 do
    local own = given[id] or {}
    heard[id] = { answers = own.answers or 1, refusals = own.refusals or 0 }
    disks[id] = { broken = { disk = own.is_slow }, is_lost = own.is_lost,
      has_exited = own.has_exited, has_written = not own.writes_elsewhere }
    is_in[id], starts[id] = true, not own.never_ran and "again" or nil
    operations[id] = { process = "final-" .. id, reason = own.final_error,
      member = not own.final_error and id or nil }
  end
  local crashes = {}
  for at, id in ipairs(given.crashed or {}) do
    crashes[at] = { member = id, dropped_bytes = 0 }
  end
  local service = { is_open = true, late = {}, driver = { name = "mine" },
    journal = given.journal,
    servers = function() return { 1, 2, 3 } end,
    operations = function()
      return { { kind = given.kind or "write", code = "ok" } }
    end,
    parts = { calls = { heard = heard },
      actions = { evidence = function() return {} end },
      fault_log = { crashes = crashes, records = { notes = {} } },
      places = { driver = {}, is_in = is_in, starts = starts }, membership = {},
      links = { count_stopped = function() return given.cuts or {} end },
      processes = { status = function(_, id)
        return { state = disks[id].has_exited and "stopped" or "up" }
      end },
      devices = { members = disks, has_followed = asks "has_written",
        is_lost = asks "is_lost", excuses_exit = asks "has_exited" } } }
  local result = { ok = true, now = 1e6, violation = given.violation,
    history = { operations = operations } }
  local found = gaps.examine { result = result, handle = service, options = {
    workload = {}, accept = given.accept, nemesis = given.journal and {} } }
  local verdict = given.violation and "fails" or "passes"
  for _, finding in ipairs(found) do
    if finding.name == "liveness" then
      verdict = "fails"
    elseif verdict == "passes" and finding.is_final then
      verdict = "unknown"
    end
  end
  return verdict .. ": " .. table.concat(result.evidence.warnings, "; ")
end

local ELSEWHERE = { writes_elsewhere = true }

describe("a run of another service", function()
  for _, case in ipairs {
    { "is whole", "^passes: $", { crashed = { 1, 2 } } },
    { "crashes only a member whose files are elsewhere",
      "^unknown: the faults of disks have reached nothing: member 2 of",
      { [2] = ELSEWHERE, crashed = { 2, 2 } } },
    { "accepts that doubt", "^passes: $",
      { [2] = ELSEWHERE, crashed = { 2 }, accept = { "missed_fault" } } },
    { "slows only that disk", "^unknown: the faults of disks",
      { [2] = { writes_elsewhere = true, is_slow = true } } },
    { "crashes such members and another", "^passes: .*members 2, 3 of mine",
      { [2] = ELSEWHERE, [3] = ELSEWHERE, crashed = { 3, 2, 1 } } },
    { "spares a member without files", "^passes: $",
      { [2] = ELSEWHERE, crashed = { 1 } } },
    { "crashes a member that never ran", "^passes: $",
      { [2] = { writes_elsewhere = true, never_ran = true },
        crashed = { 2 } } },
    { "wipes a member before its first write", "^passes: $",
      { [2] = { writes_elsewhere = true, is_lost = true }, crashed = { 2 } } },
    { "wipes one of a service without files", "^unknown: the faults of disks",
      { ELSEWHERE, { writes_elsewhere = true, is_lost = true }, ELSEWHERE,
        crashed = { 2 } } },
    { "stores nothing", "^passes: $",
      { [2] = ELSEWHERE, crashed = { 2 }, kind = "read" } },
    { "has followers that refuse", "^passes: $",
      { [2] = { final_error = "not_leader" },
        [3] = { final_error = "not_leader" } } },
    { "has one member that refuses what the others answer",
      "^unknown: member 3 has refused its final reads",
      { [3] = { final_error = "not_leader" } } },
    { "has final reads with errors", "^unknown: the final reads of member 3",
      { [3] = { final_error = "unknown" } } },
    { "has them at a wiped member", "^passes: $",
      { [3] = { final_error = "unknown", is_lost = true } } },
    { "has them after a failure", "^fails: $",
      { [3] = { final_error = "unknown" }, violation = {} } },
    { "has a member that falls silent", "^fails: member 3 has not recovered",
      { [3] = { final_error = "timeout" } } },
    { "has one that was always silent", "^unknown: member 3 has never",
      { [3] = { final_error = "timeout", answers = 0 } } },
    { "has one that exits for its disk", "^passes: member 3 has exited",
      { [3] = { has_exited = true } } },
    { "cuts an idle link for a moment", "^passes: $",
      { cuts = { { stopped = 0, time_us = 0.9e6 } } } },
    { "has a nemesis that does nothing", "^passes: the nemesis has injected no",
      { journal = { faults = {} } } },
    { "has one that acts", "^passes: $", { journal = { faults = { {} } } } },
  } do
    it("gets its verdict if it " .. case[1], function()
      assert.matches(case[2], conclude(case[3]))
    end)
  end
end)
