-- SPDX-License-Identifier: MIT
--
-- Tests what serve --upgrade proposes after an update of luaraft.

local Rig = require "spec.services.rig"
local core = require "raft.core"
local preflight = require "raft.internal.member.upgrade.trial.preflight"
local version = require "raft.internal.member.upgrade.version"
local drift = require "raft.internal.member.upgrade.file.drift"
local workshop = require "spec.support.workshop"
local NEWEST = require("raft.machine.semantics").NEWEST

-- Returns what a member with the file 'text' logs. An earlier library has
-- stored the versions, of which the last is active.
local function warning_of(text, versions)
  local path, warning = os.tmpname(), nil
  local now = { index = 9, earlier = {}, semantics = NEWEST }
  for number, one in ipairs(versions) do
    if now.hash then
      table.insert(now.earlier, { number = now.number, hash = now.hash,
        index = 2 * now.number })
    end
    workshop.write(Rig.file_of(one), path)
    local code = version.decode(assert(version.collect({ machine = path }, {})))
    code.sources["raft.service.pace"] = nil
    code.sources["raft.service"] = "-- an earlier text"
    now.number, now.code = number, version.encode(code)
    now.hash = core.machine_hash(now.code)
  end
  workshop.write(Rig.file_of(text), path)
  local task = drift.new { machine = path, dir = path, upgrade = true,
    is_reported = true, on_log = function (record) warning = record.text end }
  local handle = {
    phase = function () return "open" end,
    order = function (_, method) return method ~= "read_log" and now end,
    status = function ()
      return { id = 1, term = 1, leader = 1, last = 9, applied = 9,
        machine_version = now.number }
    end,
  }
  for _ = 1, 2 do
    task.due = 0
    task:step(handle)
  end
  os.remove(path)
  return warning
end

describe("a member with a newer service library", function ()
  local A, B = "S.version = 1", "S.version = 2"

  -- This member has no directory, on which a trial could be made.
  setup(function () stub(preflight, "pass", function () return {} end) end)
  teardown(function () preflight.pass:revert() end)

  it("does not go back to an outdated file", function ()
    assert.matches("it was version 1", warning_of(A, { A, B }))
  end)

  it("proposes a new file, and the active one", function ()
    assert.matches("proposes it", warning_of(B, { A, A }))
    assert.matches("proposes it", warning_of(A, { A, B, A }))
  end)

  it("says when the hashes cannot tell", function ()
    assert.matches("cannot tell whether version 1", warning_of(B, { A, A }))
    assert.not_matches("cannot tell", warning_of(B, { A }))
    assert.not_matches("cannot tell", warning_of(A, { B, A }))
  end)

  it("recognises a file that has used less of the library", function ()
    assert.matches("it was version 1",
      warning_of(A, { A, 'require "raft.records"' }))
  end)
end)
