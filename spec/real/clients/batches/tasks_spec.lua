-- SPDX-License-Identifier: MIT
--
-- Runs clients with the option 'batch' while leaders are killed. tasks.py and
-- tasks.mjs have the assertions.

local rig = require "spec.real.clients.rig"

local function await_writes(cluster, client)
  local function count()
    return select(2, assert(client:query { "counts", "q0" })).free
  end
  local before = count()
  cluster:wait("further writes", function ()
    return count() > before + 5
  end)
end

for _, language in ipairs(rig.LANGUAGES) do
  describe("batches from " .. language.name .. " #once #all", function ()
    it("apply each command once, and keep values and keys", function ()
      local cluster = rig.cluster { tls = true }
      local client = cluster:client()
      finally(function ()
        client:close()
        cluster:close()
      end)
      local pipe = rig.start(cluster, language,
        rig.program(language, "batches/tasks"), {})
      for _ = 1, 2 do
        await_writes(cluster, client)
        local id = cluster:leader()
        cluster:kill(id)
        cluster:start(id)
      end
      assert(client:propose { "set", "stop", true })
      assert.equal("", rig.finish(pipe))
    end)
  end)
end
