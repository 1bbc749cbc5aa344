-- SPDX-License-Identifier: MIT
--
-- A take changes a job's record in place, and nothing else reads its value.

local Rig = require "spec.services.rig"

local SOURCE = [[
  S = service.new((require "raft.services.queue"))
  function S.query:record(id) return self.jobs[id] end
  function S.command:rewrite(id) self.jobs[id] = self.jobs[id] end
  function S.command:regret()
    self.command.take(self, "q", "1h")
    self:refuse "regretted"
  end
]]

local function rows(count)
  local list = {}
  for i = 1, count do
    list[i] = { id = i, name = "Zeile " .. i .. " für dich" }
  end
  return list
end

local function restored(rig)
  local other = Rig.new(SOURCE)
  assert(other:restore(rig))
  return other
end

local function steps_of(rig, ...)
  local before = rig.machine:status().steps
  assert(rig:run(...))
  return rig.machine:status().steps - before
end

describe("the record of a job", function()
  it("has each attempt, and the hash of a record that was stored so", function()
    local rig = Rig.new(SOURCE)
    local id = rig:run("put", "q", rows(3))
    for attempt = 1, 260 do -- 128 and 256 need further bytes
      assert.equal(attempt, rig:run("take", "q", 0).attempt)
      rig:pass(0)
    end
    assert.same({ queue = "q", value = rows(3), attempt = 260, put = rig.time },
      rig:ask("record", id))
    assert.equal(restored(rig).machine:digest(), rig.machine:digest())
  end)

  it("stays as it was in a snapshot that has begun", function()
    local rig, pieces = Rig.new(SOURCE), {}
    local ids = rig:run("put_many", "q", rows(1000))
    local twin = restored(rig)
    assert(rig.machine:snapshot())
    rig:run("rewrite", ids[3]) -- the snapshot then shares records, but no node
    twin:run("rewrite", ids[3])
    assert.equal(steps_of(twin, "take_many", "q", "1h", 900),
      steps_of(rig, "take_many", "q", "1h", 900))
    assert.equal(twin.machine:digest(), rig.machine:digest())
    repeat
      pieces[#pieces + 1] = assert(rig.machine:pull())
    until pieces[#pieces] == ""
    assert(twin.machine:restore { table.concat(pieces) })
    for _, id in ipairs(ids) do
      assert.equal(0, twin:ask("record", id).attempt)
    end
  end)

  it("is rolled back with its take", function()
    local rig = Rig.new(SOURCE)
    local id = rig:run("put", "q", "job")
    local digest = rig.machine:digest()
    assert.same({ nil, "regretted" }, { rig:run "regret" })
    assert.equal(0, rig:ask("record", id).attempt)
    assert.equal(digest, rig.machine:digest())
  end)
end)

describe("a large value", function()
  it("costs an extend nothing", function()
    local function extend(count)
      local rig = Rig.new(SOURCE)
      rig:run("put", "q", rows(count))
      local job = rig:run("take", "q", "1h")
      return steps_of(rig, "extend", job.receipt, job.attempt, "1h")
    end
    assert.equal(extend(1), extend(5000))
  end)

  it("limits what one command removes without rollback #slow", function()
    local rig, ids = Rig.new "raft.services.queue", {}
    local value = ("x"):rep(1000000)
    for i = 1, 70 do
      ids[i] = rig:run("put", "q", value)
    end
    assert.same({ nil, "too_large" }, { rig:run("done_many", ids) })
    assert.same({ nil, "too_large" }, { rig:run("purge", "q", { limit = 70 }) })
    assert.equal(60, rig:run("purge", "q", { limit = 60 }))
  end)
end)
