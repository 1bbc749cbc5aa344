-- SPDX-License-Identifier: MIT
--
-- services.lua - Maelstrom's services, which the members of a program share.
--
-- They are no members: no fault reaches them. Their chance is that of the
-- caller, so a simulated run repeats.

local core = require "raft.core"
local json = require "raft.internal.support.json"
local label = require "raft.internal.harness.program.label"

---@class StaleRead a read of seq-kv that returned an outdated value
---@field member integer
---@field time integer

local SERVE = {} -- by the name of the service
local services = { NAMES = SERVE }

local STALE_MAX = 31 -- writes that a reader of seq-kv can be behind

local function refusal(code, text)
  return { type = "error", code = code, text = text }
end

-- Applies a request to the value of one key. Values are JSON with sorted keys,
-- so equal values have equal texts. Returns the answer and the value after it.
local function apply(old, body)
  if body.type == "write" then
    return { type = "write_ok" }, json.encode(body.value)
  elseif body.type ~= "read" and body.type ~= "cas" then
    return refusal(10, "expected read, write or cas"), old
  elseif not (old or body.type == "cas" and body.create_if_not_exists == true)
  then
    return refusal(20, "there is no such key"), old
  elseif body.type == "read" then
    return { type = "read_ok",
      value = old == "null" and core.null or select(2, json.decode(old)) }, old
  elseif old and old ~= json.encode(body.from) then
    -- Programs for Maelstrom parse this text.
    return refusal(22, ("current value %s is not %s"):format(old,
      json.encode(body.from))), old
  end
  return { type = "cas_ok" }, json.encode(body.to)
end

SERVE["lin-tso"] = function(store, _, body)
  store.count = store.count + 1
  return body.type == "ts" and { type = "ts_ok", ts = store.count - 1 }
    or refusal(10, "expected ts")
end

SERVE["lin-kv"] = function(store, key, body)
  local answer
  answer, store.keys[key] = apply(store.keys[key], body)
  return answer
end

-- A request that changes nothing may be served at any moment since its caller's
-- last one. own.undo has what the latest writes have replaced.
SERVE["seq-kv"] = function(store, key, body, caller)
  local least = math.max(store.seen[caller.id] or 0, store.count - STALE_MAX)
  local at = least + caller:random(store.count - least + 1) - 1
  local old = store.keys[key]
  for i = store.count, at + 1, -1 do
    if store.undo[i].key == key then
      old = store.undo[i].value
    end
  end
  local answer, new = apply(old, body)
  if new ~= old then
    at = store.count + 1
    store.count, store.undo[at - STALE_MAX] = at, nil
    store.undo[at] = { key = key, value = store.keys[key] }
    answer, store.keys[key] = apply(store.keys[key], body)
  end
  store.seen[caller.id] = at
  return answer, body.type == "read" and old ~= store.keys[key]
end

-- Each key has two copies. Now and then, the one with more writes wins.
SERVE["lww-kv"] = function(store, key, body, caller)
  local copies = store.keys[key] or { { writes = 0 }, { writes = 0 } }
  local at = caller:random(2)
  if caller:random(4) == 1 and copies[3 - at].writes >= copies[at].writes then
    copies[at] = copies[3 - at]
  end
  local answer, new = apply(copies[at].value, body)
  if new ~= copies[at].value then
    copies[at] = { value = new, writes = copies[at].writes + 1 }
  end
  store.keys[key] = copies
  return answer
end

--- Sends a request to a service. Each way takes the scenario's latency.
---@param caller ProgramProcess
---@param name string one of services.NAMES
---@param body table which the caller no longer changes
---@param receive fun(answer: table) is called in a later turn
---@param is_instant boolean? calls it in this turn
function services.call(caller, name, body, receive, is_instant)
  local all = caller.services
  all[name] = all[name] or { keys = {}, count = 0, seen = {}, undo = {} }
  all.calls = all.calls + 1
  local function serve()
    local answer, is_stale = SERVE[name](all[name], json.encode(body.key), body,
      caller)
    if is_stale then
      table.insert(all.stale_reads,
        { member = caller.id, time = caller.handle:now() })
    end
    caller:log(("%s: %s -> %s%s"):format(name, label.of(body), label.of(answer),
      is_stale and " (stale)" or ""))
    return answer
  end
  if is_instant then
    return receive(serve())
  end
  caller:later(caller:latency() + caller:random(200), function()
    local answer = serve()
    caller:later(caller:latency(), function() receive(answer) end)
  end)
end

return services
