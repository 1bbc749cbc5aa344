-- SPDX-License-Identifier: MIT
--
-- Runs that release 1.1.0 has saved or shrunk still fail as they did then.

local sim_command = require "spec.support.sim_command"

describe("a run of 1.1.0 #once", function()
  for _, row in ipairs {
    { "shop-saved",
      'entry 31, {"add", "tie", 79}: the total is 400 (at 3.053 s)' },
    { "shop-1-small",
      'entry 19, {"add", "hat", 84}: the total is 420 (at 1.606 s)' },
    { "story-saved",
      'entry 21, {"add", "hat", 53}: the total is 403 (at 6.105 s)' },
    { "story-1-small",
      'entry 17, {"add", "hat", 58}: the total is 403 (at 10.358 s)' },
  } do
    it("replays: " .. row[1], function()
      local command = sim_command.open()
      finally(function() command:close() end)
      command:shell(("cp %s/spec/fixture/runs_1.1.0/* . && mv %s.txt run.lua")
        :format(command.root, row[1]))
      local code, out = command:sim "run.lua --no-shrink"
      assert.equal(1, code, out)
      assert.equal(row[2], out:match "is broken after ([^\n]*)")
    end)
  end
end)
