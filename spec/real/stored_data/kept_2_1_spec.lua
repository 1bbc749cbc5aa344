-- SPDX-License-Identifier: MIT
--
-- Opens what version 2.1.0 stored under semantics 10. Never change the archive;
-- spec/fixture/services/2.1.0/make.lua says what it holds.

local Member = require "spec.real.stored_data.kept_member"
local kept = require "spec.services.kept"
local raft = require "raft"
local shell = require "raft.internal.support.shell"
local version = require "raft.internal.member.upgrade.version"

local MINUTE = 60 * 1000 * 1000

describe("a service of version 2.1.0", function()
  local member, rig

  before_each(function()
    member, rig = Member.unpack("2.1.0", "studio"), nil
  end)

  after_each(function()
    if rig then
      rig.machine:close()
    end
    member:close()
  end)

  local function check_values(ask)
    assert.same({ true, true, { lessons = 1 } }, ask("pupil", "ann"))
    assert.same({ rooms = { "hall", "loft" }, queue = "eve bob fay ann dan cid",
      program = "tango waltz", dances = 1, seats = 7, hours = 1 }, ask "values")
    assert.equal(900, #ask("field", "note"))
  end

  local function ask_rig(...)
    return rig:ask(...)
  end

  local function ask_member(...)
    return (select(2, assert(member.client:query { ... })))
  end

  local function counts()
    local all = rig:ask("counts", "orders")
    return { all.free, all.taken }
  end

  -- The times are at most some minutes shorter than they were at first.
  local function check_times()
    assert.is_true(rig:run("extend", member.known.receipt, 1, "3h"))
    rig:pass(50 * MINUTE)
    assert.same({ "pay" }, rig:ask("field", "reminders"))
    assert.same({ 2, 5 }, counts())
    for _, expected in ipairs { { 4, 3 }, { 6, 1 }, { 7, 0 } } do
      rig:pass(55 * MINUTE)
      assert.same(expected, counts())
    end
    assert.equal(2, rig:run("take", "orders", "1h").attempt)
  end

  it("has all that is new in its snapshot", function()
    rig = kept.rig(member.folder .. "/data")
    local code = version.decode(rig.machine:code())
    assert.same({ 10, { rooms = "keep" },
      { Pupil = "Dancer", ["double()"] = "twice()", TRIAL = "nil" } },
      { code.semantics, code.variables, code.renames })
    rig:apply { elapsed = 2000000, full = true }
    assert.same({ layout = 5, groups = { 2, 3 }, is_postponed = true },
      rig:ask "inside")
    assert.is_nil(rig:ask("field", "reminders")[1])
    check_values(ask_rig)
    check_times()
  end)

  for _, start in ipairs { "snapshot", "first entry" } do
    it("replays to the same results from its " .. start, function()
      if start == "first entry" then
        shell.run("rm %s/data/snapshot-*", member.folder)
      end
      local client = member:serve "directory"
      assert.is_nil(member:status().replay_differs_from)
      assert.equal(member.known.rounds, ask_member("field", "rounds"))
      assert.same({ "none" }, ask_member("field", "passed"))
      assert.same({ "pay" }, ask_member("field", "reminders"))
      assert.equal("open", ask_member("get", "sign").value)
      check_values(ask_member)
      for _, row in ipairs(member.known.refused) do
        local ok, message, code = client:propose(row.command)
        assert.same({ nil, row.message, row.code }, { ok, message, code })
      end
    end)
  end

  for _, source in ipairs { "directory", "backup" } do
    it("goes on after an upgrade, #long from its " .. source, function()
      member:serve(source)
      assert(raft.admin(member.data):upgrade { machine = member.file,
        set_options = { claim = "2h" }, backup = false, rebuild_indexes = true,
        variables = { ["*"] = "keep" } })
      rig = member:go_on_in_rig()
      check_values(ask_rig)
      assert.equal(8, rig:run("seat", false, "late"))
      check_times()
    end)
  end
end)
