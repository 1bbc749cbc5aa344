-- SPDX-License-Identifier: MIT
--
-- Every function and command reports a missing data directory with the same
-- message and detail. The error code differs from function to function, and
-- each function must keep its code.

local command_line = require "spec.support.command_line"
local raft = require "raft"

local unpack = table.unpack or unpack -- luacheck: ignore

local DIR = "/never/there"
local MESSAGE = DIR .. ": expected a directory made by init, got none"

describe("a data directory that does not exist", function ()
  local admin = raft.admin(DIR)

  for name, row in pairs {
    ["raft.node"] = { "not_initialised", raft.node,
      { dir = DIR, machine = "raft.kv" } },
    ["raft.recover"] = { "not_initialised", raft.recover, { dir = DIR } },
    ["raft.move"] = { "not_initialised", raft.move,
      { dir = DIR, addresses = "1=127.0.0.1:1" } },
    ["raft.inspect"] = { "not_found", raft.inspect, DIR },
    ["raft.backup.save"] = { "not_found", raft.backup.save,
      { dir = DIR, file = DIR .. "/backup" } },
    ["admin:members"] = { "not_found", admin.members, admin },
    ["admin:set"] = { "not_found", admin.set, admin, { voters = { 1 } } },
    ["admin:transfer"] = { "not_found", admin.transfer, admin },
    ["admin:step_down"] = { "not_found", admin.step_down, admin },
    ["admin:snapshot"] = { "not_found", admin.snapshot, admin },
    ["admin:erase_history"] = { "not_found", admin.erase_history, admin },
    ["admin:upgrade"] = { "not_found", admin.upgrade, admin,
      { machine = "raft.kv" } },
    ["a dry run"] = { "not_found", admin.upgrade, admin,
      { machine = "raft.kv", dry_run = true } },
  } do
    it("is named in the detail of " .. name, function ()
      assert.same({ nil, MESSAGE, row[1], { missing_dir = DIR } },
        { row[2](unpack(row, 3)) })
    end)
  end

  it("is named as the caller wrote it", function ()
    assert.same({ missing_dir = "never-there" },
      select(4, raft.admin("never-there"):members()))
  end)

  it("has the same message in all commands", function ()
    for _, words in ipairs { { "recover", "--dir", DIR },
      { "members", "--dir", DIR }, { "snapshot", "--dir", DIR },
      { "wal", "--dir", DIR },
      { "lint", "raft.kv", "--replay", DIR } } do
      local _, _, err = command_line.run(words)
      assert.matches(MESSAGE, err, 1, true)
    end
  end)

  it("is not confused with a directory that has no log", function ()
    local _, _, code, detail = raft.inspect "spec/lua"
    assert.same({ "not_initialised" }, { code, detail })
  end)
end)
