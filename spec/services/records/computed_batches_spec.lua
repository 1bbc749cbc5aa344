-- SPDX-License-Identifier: MIT
--
-- What computed indexes add to the work of a batch of tasks.

local listed = require "spec.services.records.listed"

local TAGS = 'indexes = { x = { records.from "tags" } }'

describe("a batch in a service with a computed index", function()
  local function started(more)
    local rig = listed.open(TAGS, nil, more .. [[
      function S.command:start()
        for n = 1, 500 do self.items:put { tags = 1 + n % 2, n = n } end
        records.start(self, "work", nil, self.items)
      end
      function S.query:done() return records.progress(self, "work").done end
    ]])
    assert(not select(2, rig:run "start"))
    return rig
  end

  local function done_after(rig, ticks)
    for _ = 1, ticks do
      assert(not listed.tick(rig))
    end
    return rig:ask "done"
  end

  it("has the same size whether or not a cache spares a search", function()
    local SOURCE = [[local count
      records.task(S, "work", function(self)
        count = count or self.items:by("x", { 1, 2 }):count()
      end)]]
    local warm, cold = started(SOURCE), started(SOURCE)
    done_after(warm, 8)
    cold:restore(warm)
    assert.equal(done_after(warm, 1), done_after(cold, 1))
  end)

  it("runs although timers write records at each tick", function()
    local rig = started [[records.task(S, "work", function() end)
      function S.command:beat() self:after(0, "beat") end
      function S.timer:beat()
        for id = 1, 40 do self.items:add(id, "n", 1) end
        self:after(0, "beat")
      end]]
    rig:run "beat"
    assert.equal(7, done_after(rig, 4))
  end)

  it("counts the search for its own records #slow", function()
    local rig = listed.open(TAGS, nil, [[records.task(S, "work", function() end)
      function S.command:fill()
        for n = 1, 1001 do
          self.items:put { tags = n % 143 == 0 and { 1, 2 } or 1 + n % 2 }
        end
      end
      function S.command:start()
        local both = self.items:by("x", { 1, 2 })
        for key = 1, 20 do records.start(self, "work", key, both) end
      end
      function S.query:done()
        local sum = 0
        for key = 1, 20 do
          sum = sum + records.progress(self, "work", key).done
        end
        return sum
      end]])
    rig:run "fill"
    rig:run "start"
    assert.is_true(done_after(rig, 2) < 20)
  end)
end)
