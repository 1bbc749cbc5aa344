-- SPDX-License-Identifier: MIT
--
-- Which requests the clients over HTTP send, and on which connections. cases.py
-- plays their member, and has the assertions.

local Cluster = require "spec.real.cluster"
local rig = require "spec.real.clients.rig"

local HERE = " spec/real/clients/scripted/"
local PYTHON = rig.LANGUAGES[1].command .. HERE .. "driver.py"

local CLIENTS = {
  { "Python", PYTHON },
  { "asyncio", PYTHON .. " asyncio" },
  { "JavaScript", rig.LANGUAGES[2].command .. HERE .. "driver.mjs" },
}

local CASES = {
  { "before_next", "sends no command before the leader knows of a cancel" },
  { "without_next", "cancels a command although no other follows" },
  { "timed_out", "cancels a command that has timed out #full" },
  { "before_close", "tells of a cancelled command as it closes" },
  { "only_close", "cancels nothing merely because it closes" },
  { "old_member", "goes on if the member lacks /cancel" },
  { "strict_proxy", "goes on if a proxy refuses /cancel" },
}

for _, client in ipairs(CLIENTS) do
  describe(("the client for %s #once #all"):format(client[1]), function ()
    for _, case in ipairs(CASES) do
      it(case[2], function ()
        assert.same({ 0, "" }, { Cluster.sh(
          ("timeout 60 /usr/bin/python3%scases.py %s %s")
            :format(HERE, case[1], client[2])) })
      end)
    end
  end)
end
