-- SPDX-License-Identifier: MIT
--
-- A member returns the memory of a state that an upgrade has replaced.

local Cluster = require "spec.real.cluster"
local input = require "raft.internal.support.input"
local workshop = require "spec.support.workshop"

local MIB = 1024 * 1024
local STATE_BYTES = 48 * MIB
local SOURCE = [[
  local M = { version = %d }
  M.__index = M
  function M.new() return setmetatable({ all = %s }, M) end
  function M:apply(fill)
    for at = 1, fill.count do self.all[at] = ("x"):rep(fill.size) .. at end
  end
  function M:snapshot() return self.all end
  function M:restore(all) self.all = all end
  %s
  return M]]
local COPYING = [[
  function M:migrate(all)
    for at, text in pairs(all) do self.all[at] = text end
  end]]

describe("a member after upgrades #once", function()
  for _, case in ipairs {
    { "a plain table of short strings", "{}", 400 },
    { "a plain table of long strings", "{}", 4000 },
    { "a compact map", 'require("raft.ordered").compact {}', 400 },
    { "a compact map that migrate gets as a plain table",
      'require("raft.ordered").compact {}', 400, COPYING },
  } do
    it("holds its state once: " .. case[1], function()
      local cluster = Cluster.new { count = 1, member = {} }
      finally(function() cluster:close() end)
      local function write(number)
        return workshop.write(SOURCE:format(number, case[2], case[4] or ""),
          cluster.dir .. "/machine.lua")
      end
      local function resident_bytes()
        return input.read("/proc/" .. cluster.pids[1] .. "/status")
          :match "VmRSS:%s+(%d+)" * 1024
      end
      cluster.member.machine = write(1)
      cluster:start_all()
      cluster:ready()
      local client = cluster:client()
      assert(client:propose { size = case[3],
        count = math.floor(STATE_BYTES / case[3]) })
      client:close()
      local before = resident_bytes()
      for number = 2, 3 do
        local code, _, err = cluster:luaraft("upgrade %s --dir %s --no-backup",
          write(number), cluster:dir_of(1))
        assert(code == 0, err)
      end
      cluster:wait("the memory to return", function()
        return resident_bytes() < before + STATE_BYTES / 2
      end)
    end)
  end
end)
