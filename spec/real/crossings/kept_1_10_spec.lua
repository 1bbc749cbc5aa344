-- SPDX-License-Identifier: MIT
--
-- Opens what version 1.10.0 stored. Never change the archive;
-- spec/fixture/services/1.10.0/make.lua says what it holds.

local Cluster = require "spec.real.cluster"
local Rig = require "spec.services.rig"
local kept = require "spec.services.kept"
local raft = require "raft"
local shell = require "raft.support.shell"

local ALARMS = "spec/fixture/services/1.10.0/alarms.lua"
local HOUR = 3600 * 1000 * 1000

for _, library in ipairs { "the stored library", "today's library" } do
  describe("a service of 1.10.0 with " .. library, function()
    local dir, rig, known

    before_each(function()
      dir = Cluster.folder()
      shell.run("tar xzmf spec/fixture/services/1.10.0.tar.gz -C %s alarms",
        dir)
      rig, known = kept.rig(dir .. "/alarms/data"), kept.known(dir .. "/alarms")
      if library == "today's library" then
        local stored = rig
        rig = Rig.of(assert(raft.core.machine_open { machine = ALARMS }))
        assert(rig:restore(stored))
        stored.machine:close()
      end
    end)

    after_each(function()
      rig.machine:close()
      shell.run("rm -rf %s", dir)
    end)

    for cancelled, left in ipairs { 2, 1 } do
      it("tells timers with close keys apart: " .. cancelled, function()
        assert.is_true(rig:run("cancel", known.keys[cancelled]))
        rig:pass(3 * HOUR)
        assert.same({ known.keys[left] }, rig:ask "rung")
      end)
    end

    it("lets only the late waiter take a lock before its turn", function()
      local acquire = { "acquire", "door", "bob", "1h" }
      assert.is_string(rig:run("line.try", acquire, "no ticket").ticket)
      assert.is_number(rig:run("line.try", acquire, known.ticket).result)
    end)
  end)
end
