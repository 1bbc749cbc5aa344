-- SPDX-License-Identifier: MIT
--
-- service_user.lua ADDRESS - uses each ready-made service in each way that
-- waits. It calls only what commit c24d013f has, so that any build can run it.

local client = assert(require("raft").client { arg[1], timeout = "60s" })

local function run(command, given)
  return (select(2, assert(client:propose(command, given))))
end

local function await(condition)
  while not condition() do
    client:step "5ms"
  end
end

-- Starts three waiters that call wait(), and returns the list of their results.
local function line_up(wait)
  local results = {}
  for _ = 1, 3 do
    client:go(function()
      local result = wait()
      results[#results + 1] = result
    end)
  end
  client:sleep "200ms"
  assert(#results == 0, "a waiter did not wait")
  return results
end

local function locks(election)
  local given = { ttl = "1min", election = election }
  local first = assert(client:lock("door", given))
  local tokens = line_up(function()
    local lock = assert(client:lock("door", given))
    assert(lock:held() and select(2, lock:release()))
    return lock.token
  end)
  assert(select(3, client:lock("door", { wait = "50ms", election = election }))
    == "not_ready")
  assert(select(2, first:release()))
  await(function() return #tokens == 3 end)
  assert(first.token < tokens[1] and tokens[1] < tokens[3])
end

local function jobs()
  local values = line_up(function()
    local job = run({ "take", "work", "1min" }, { wait = "1min" })
    assert(run { "extend", job.id, job.attempt, "1min" })
    assert(run { "done", job.id })
    return job.value
  end)
  run { "put", "work", "a" }
  run { "put", "work", "b" }
  run { "put", "work", "c", { delay = "50ms" } }
  await(function() return #values == 3 end)
  table.sort(values)
  assert(table.concat(values) == "abc")
end

-- A call that is repeated with its key is applied once.
local function keys()
  local take, given = { "take", "keyed", "1min" }, { wait = "1min", key = "k" }
  local id = run { "put", "keyed", "a", { delay = "200ms" } }
  assert(run(take, given).id == id)
  run { "put", "keyed", "b" }
  assert(run(take, given).id == id)
end

local function permits()
  for _ = 1, 3 do
    assert(run({ "permit", "calls", 1, "50ms" }, { wait = "1min" }) == 0)
  end
end

local function watches()
  local values, position = {}, select(2, client:query { "list" }).position
  local watch = client:watch("changes", { after = position, prefix = "w/" },
    function(event)
      values[#values + 1] = tostring(event.value.value)
    end)
  run { "set", "other", "x" }
  run { "set", "w/a", "up", "50ms" }
  await(function() return #values == 2 end)
  watch:cancel()
  assert(table.concat(values, " ") == "up nil")
end

locks(false)
locks(true)
jobs()
keys()
permits()
watches()
client:close()
print "served"
