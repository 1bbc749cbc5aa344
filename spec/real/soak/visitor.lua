-- SPDX-License-Identifier: MIT
--
-- visitor.lua ROLE SECONDS NAME ADDRESSES - a client of soak_spec.lua. It plays
-- a role for so long, unless a signal ends it. It prints each outcome once, as
-- "VERB ok" or "VERB CODE". NAME is unique, and so are the names made from it.

local raft = require "raft"

local role, seconds, name, addresses = arg[1], tonumber(arg[2]), arg[3], arg[4]
local client = assert(raft.client(addresses))
local is_printed, count, is_over = {}, 0, false

local function report(verb, ok, result, code)
  local line = verb .. " " .. (ok and "ok" or code)
  if not is_printed[line] then
    is_printed[line] = true
    io.stdout:write(line .. "\n"):flush()
  end
  return ok and result
end

local function run(command, given)
  return not is_over and report(command[1], client:propose(command, given))
end

local function fresh()
  count = count + 1
  return name .. "/" .. count
end

-- Starts coroutines that repeat step(), with a pause.
local function repeatedly(coroutines, pause, step)
  for _ = 1, coroutines do
    client:go(function()
      while not is_over do
        client:sleep(pause)
        if not is_over then
          step()
        end
      end
    end)
  end
end

local roles = {}

-- Puts more than the workers take.
function roles.producer()
  repeatedly(2, "50ms", function()
    run { "put", "backlog", ("x"):rep(4000) }
    run { "put", "quick", "x", { delay = "100ms" } }
    run { "set", fresh(), "up", "2s" }
  end)
end

function roles.worker()
  for queue, coroutines in pairs { quick = 20, backlog = 1 } do
    repeatedly(coroutines, "100ms", function()
      local job = run({ "take", queue, "1s" }, { wait = "1h" })
      if job then
        run { "done", job.id }
      end
    end)
  end
end

function roles.locker()
  repeatedly(5, "50ms", function()
    local lock, _, code = client:lock("shared", { ttl = "1s" })
    if report("lock", lock, lock, code) then
      lock:release()
    end
    run { "acquire", fresh(), name, "3s" }
  end)
end

-- Waits for what never comes.
function roles.dreamer()
  repeatedly(30, "100ms", function()
    run({ "take", fresh(), "1s" }, { wait = "1h" })
  end)
end

function roles.watcher()
  for _ = 1, 10 do
    client:watch("changes", function()
      report("watch", true)
    end)
  end
end

-- Opens more connections than the members allow.
function roles.crowd()
  local others = {}
  for i = 1, 200 do
    others[i] = assert(raft.client(addresses))
    others[i]:query({ "get", "x" }, { read = "stale" },
      function(...) report("crowd", ...) end)
  end
  repeatedly(1, "50ms", function()
    for _, other in ipairs(others) do
      other:step "0s"
    end
  end)
end

roles[role]()
client:sleep(("%.0fms"):format(seconds * 1000))
is_over = true
client:close()
