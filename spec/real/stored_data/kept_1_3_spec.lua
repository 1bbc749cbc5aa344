-- SPDX-License-Identifier: MIT
--
-- Opens the service that version 1.3.0 stored under semantics 7. Never change
-- the archive; spec/fixture/services/1.3.0/make.lua says what it holds.

local Cluster = require "spec.real.cluster"
local Member = require "spec.real.stored_data.kept_member"
local kept = require "spec.services.kept"

local OWNERS = { directory = { "ann", "bob", "cy" }, backup = { "ann", "bob" } }
local ISSUES = 150 -- of each owner
local CLOSED = 20 -- the issue at which the task of ann has failed

-- Returns the ids of every nth issue of an owner.
local function every(nth, place)
  local ids = {}
  for i = nth, ISSUES, nth do
    table.insert(ids, (place - 1) * ISSUES + i)
  end
  return ids
end

describe("a service of version 1.3.0", function()
  local member, client

  before_each(function()
    member = Member.unpack("1.3.0", "tracker")
  end)

  after_each(function()
    member:close()
  end)

  local function ask(...)
    return (select(2, assert(client:query { ... })))
  end

  local function check_indexes(owners)
    for place, name in ipairs(owners) do
      assert.same(member.known[name], ask("owner", name))
      assert.same(every(5, place), ask("found", "label", { { name, "l0" } }))
      assert.same(every(50, place), ask("found", "city", { name .. "0" }))
      assert.same(every(3, place), ask("found", "words", { name, "fermee" }))
    end
    assert.equal(1, ask("search", "ann", "京 еж").records[1].id)
    assert.equal(6,
      ask("search", "ann", "STRASSE", member.known.cursor).records[1].id)
  end

  -- Each task must meet each issue of its owner exactly once.
  local function await_tasks(owners)
    local ends = Cluster.now() + 60
    for _, name in ipairs(owners) do
      while not ask("votes", name).has_ended do
        assert(Cluster.now() < ends, "the task of " .. name .. " does not end")
        client:sleep "20ms"
      end
      assert.equal(("1"):rep(ISSUES), table.concat(ask("votes", name).each))
    end
  end

  local function retry_tasks()
    assert(client:propose { "close" })
    assert(client:propose { "timers.retry", { kind = "vote" } })
  end

  it("has a failed task and a running one in its snapshot", function()
    local rig = kept.rig(member.folder .. "/data")
    finally(function() rig.machine:close() end)
    local tasks = rig:ask("timers.tasks").tasks
    assert.same({ "ann", CLOSED - 1, "bob" },
      { tasks[1].key, tasks[1].done, tasks[2].key })
    assert.is_true(tasks[2].done > 0 and tasks[2].done < ISSUES)
    assert.is_nil(rig:ask("owner", "cy"))
  end)

  for _, name in ipairs { "directory", "backup #all" } do
    local source = name:match "%a+"

    it("has the same limits and indexes, from its " .. name, function()
      client = member:serve(source)
      assert.is_nil(member:status().replay_differs_from)
      local last = OWNERS[source][#OWNERS[source]] -- the state was as it is now
      local rounds = member.known[last].rounds
      assert(client:propose { "work", last, rounds })
      assert.matches("more than %d+ steps",
        (select(2, client:propose { "work", last, rounds + 1 })))
      assert.matches("could not be saved", member.known.unsavable)
      assert.equal(member.known.unsavable,
        (select(2, client:propose { "spoil", "ann" })))
      check_indexes(OWNERS[source])
      retry_tasks()
      await_tasks(OWNERS[source])
    end)

    -- That library has not noted its functions, so each counts as changed.
    it("lets no task go on in a rebuilt index, from its " .. name, function()
      client = member:serve(source)
      await_tasks { OWNERS[source][2], OWNERS[source][3] }
      member:upgrade()
      check_indexes(OWNERS[source])
      retry_tasks()
      local task
      for _ = 1, 3000 do
        task = ask("timers.tasks").tasks[1]
        if task.error then
          break
        end
        client:sleep "20ms"
      end
      assert.matches("has changed the index words .* start the task again",
        task.error)
      assert.same({ "ann", CLOSED - 1 }, { task.key, task.done })
    end)
  end
end)
