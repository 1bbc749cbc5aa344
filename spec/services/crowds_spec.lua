-- SPDX-License-Identifier: MIT
--
-- Many queries that wait at once.

local story = require "spec.ticks.story"

local STORE = { machine = "raft.services.store" }

describe("equal queries that wait", function()
  -- Writes keep coming while a crowd is woken, asks again and is parked.
  it("share answers, and miss no event", function()
    story.check(true, function(cluster)
      local client, readers = cluster:client(), {}
      for i = 1, 100 do
        readers[i] = cluster:spawn(function()
          local position, prefix, values = "0-0", i % 7 == 0 and "b" or "", {}
          while not position:find "^12%-" do
            local answer = client:query({ "events", "changes", position,
              prefix }, { wait = "1h" })
            for _, event in ipairs(answer.events) do
              values[#values + 1] = event.value.value
            end
            position = answer.position
          end
          assert.equal(prefix == "" and "1 2 3 4 5 6 7 8 9 10 11 12"
            or "2 4 6 8 10 12", table.concat(values, " "))
        end)
      end
      local began, writer = cluster:now(), cluster:client()
      for i = 1, 12 do
        writer:propose { "set", i % 2 == 0 and "b" or "a", i }
        cluster:sleep { "1us", "3ms" }
      end
      for _, reader in ipairs(readers) do
        reader:wait()
      end
      return cluster:now() - began < story.S
    end, STORE)
  end)
end)

describe("a watcher at a follower", function()
  it("gets the last event without waiting for a heartbeat", function()
    story.check(true, function(cluster, leader)
      local watcher = cluster:client(cluster:others(leader)[1], { only = true })
      local writer, position, longest = cluster:client(), "0-0", 0
      for i = 1, 5 do
        local call = watcher:start("query", { "events", "changes", position },
          { read = "follower", wait = "1min" })
        cluster:sleep { "100ms", "200ms" }
        writer:propose { "set", "a", i }
        local began = cluster:now()
        position = call:wait().position
        longest = math.max(longest, cluster:now() - began)
      end
      return longest < 10000
    end, STORE)
  end)
end)

describe("a stale read of a scenario", function()
  it("waits for its index, which a recording keeps", function()
    local got, result = story.run(function(cluster, leader)
      local id = cluster:others(leader)[1]
      local reader = cluster:client(id, { only = true })
      cluster:cut(leader, id)
      cluster:client(leader):propose { "set", "a", "new" }
      local given = { read = "stale", index = cluster:status(leader).applied,
        wait = "1min" }
      local call = reader:start("query", { "get", "a" }, given)
      cluster:sleep "20ms"
      local waiting = cluster:status(id).waiting_reads
      cluster:heal()
      return { waiting, call:wait().value }
    end, { machine = STORE.machine, record = true })
    assert.same({ 1, "new" }, got)
    local index
    for _, row in ipairs(result.schedule.schedule) do
      index = index or row[1] == "invoke" and row.index
    end
    assert.is_number(index)
  end)
end)
