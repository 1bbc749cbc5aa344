-- SPDX-License-Identifier: MIT
--
-- kinds.lua - Maelstrom's workloads, for clients.lua.

local NULL = require("raft.core").null
local checkers = require "raft.internal.checker.checkers"
local judges = require "raft.internal.harness.workload.judge"
local objects = require "raft.internal.checker.promises.objects"

local shown = objects.shown

---@class MaelstromKind
---@field generate fun(draw: function, run: WorkloadRun, o: table, own: table):
--- table makes an operation; 'own' is the state of its client
---@field seen table<string, fun(answer: table): any, string?> by operation;
--- returns the output for the history, and what it has expected if that is bad
---@field fields table<string, string> the one field of each operation's answer
---@field add (fun(value: integer): table)? makes the operation "add"
---@field judge fun(history: History, o: table): boolean?, string?, table?
---@field final fun(perform: function, run: WorkloadRun, share: number)? reads
--- one member; 'share' is its id divided by the number of members
---@field model string|table|nil for checker/evidence.lua, as is the next field
---@field has_transactions boolean?
---@field errors table<string, table<integer, true>>? codes that are results
---@field add_type string? the type of the request for the operation "add"
---@field availability number? the default of that option
---@field timeout_ms integer?

---@type table<string, MaelstromKind>
local kinds =
  { kafka = require "raft.internal.harness.workload.maelstrom.kafka" }

local function has_list(answer)
  for _, value in pairs(answer) do
    if type(value) == "table" and value[1] ~= nil then
      return true
    end
  end
  return false
end

-- Returns a function for 'seen'. Go writes an empty list as null, which arrives
-- as nil. But so does a list that has the wrong name.
local function field(name, kind)
  return function(answer)
    local value = answer[name]
    if value == nil and kind == "table" and not has_list(answer) then
      return {}
    elseif value == nil or kind and type(value) ~= kind
           or kind == "table" and next(value) and value[1] == nil then
      return nil, ('a %s as "%s"'):format(
        kind == "table" and "list" or kind or "value", name)
    end
    return value
  end
end

-- ---- echo, unique-ids ------------------------------------------------------

kinds.echo = {
  availability = 1,
  seen = { echo = field "echo" }, fields = { echo = "echo" },
  generate = function(_, run)
    local text = "echo " .. run:unique()
    return { f = "echo", value = text,
      command = { type = "echo", echo = text } }
  end,
  judge = function(history)
    for _, op in ipairs(history.operations) do
      if op.outcome == "ok" and op.output ~= op.input then
        return false, ("a client sent %s, but got %s back"):format(
          shown(op.input), shown(op.output)), judges.pointing_at("echo", op)
      end
    end
    return true
  end,
}

kinds["unique-ids"] = {
  seen = { generate = field "id" }, fields = { generate = "id" },
  generate = function()
    return { f = "generate", command = { type = "generate" } }
  end,
  judge = function(history)
    local seen = {}
    for _, op in ipairs(history.operations) do
      local id = objects.id(op.output)
      if op.outcome == "ok" and seen[id] then
        return false, "two requests got the same id, " .. shown(op.output),
          judges.pointing_at("twice", seen[id], op)
      end
      seen[id] = op
    end
    return true
  end,
}

-- ---- broadcast, g-set, counters --------------------------------------------

local function judge_set(history)
  local ok, message, detail = checkers.promises.judge(history,
    { model = "set", promises = { "no-lost-writes" } })
  if detail and detail.identity == "no-lost-writes broken" then
    local lost = detail.counterexample.operations
    for _, read in ipairs(objects.of(history.operations)[1].finals) do
      if not objects.set_of(read.output)[lost[1].input] then
        table.insert(lost, read)
        detail.counterexample.wrong = read
        break
      end
    end
    detail.is_liveness = true
    message = ("%d of %d acknowledged values did not reach every member")
      :format(detail.counts.lost, detail.counts.acknowledged)
  end
  return ok, message, detail
end

local EXACT_SPAN = 1000 -- above it, few sums are impossible, and many to try

-- Returns whether the additions of unknown outcome can lead from the least sum
-- to the one that is 'rest' above it. All of them together make 'span'.
local function can_make(adds, rest, span)
  if span > EXACT_SPAN then
    return rest >= 0 and rest <= span
  end
  local sums = { [0] = true }
  for _, add in ipairs(adds) do
    if add.outcome ~= "ok" then
      for sum = span, 1, -1 do
        sums[sum] = sums[sum] or sums[sum - math.abs(add.input)]
      end
    end
  end
  return sums[rest] == true
end

-- A member that lags may lack any additions, so only a sum outside of 'lowest'
-- and 'highest' is wrong at all times. Such a read is reported first.
local function judge_counter(history)
  local object = objects.of(history.operations)[1]
  local least, most, lowest, highest, wrong = 0, 0, 0, 0, nil
  for _, add in ipairs(object.writes) do
    local other = add.outcome == "ok" and add.input or 0
    least = least + math.min(add.input, other)
    most = most + math.max(add.input, other)
    lowest = lowest + math.min(add.input, 0)
    highest = highest + math.max(add.input, 0)
  end
  for _, read in ipairs(object.finals) do
    if read.output < lowest or read.output > highest or not wrong
       and not can_make(object.writes, read.output - least, most - least) then
      wrong = read
    end
  end
  if not wrong then
    return true
  end
  local detail = judges.pointing_at("sum", wrong)
  detail.counterexample.wrong = wrong
  detail.is_liveness = wrong.output >= lowest and wrong.output <= highest
  return false, ("%s read %s in the end, but the additions make %s"):format(
    objects.member_of(wrong.process), shown(wrong.output),
    least == most and least
      or ("another sum, from %d to %d"):format(least, most)), detail
end

local READ = { f = "read", is_read = true, command = { type = "read" } }

local function read_once(perform)
  perform(READ)
end

local function set(verb, argument, list)
  local function add(value)
    return { f = "add", value = value,
      command = { type = verb, [argument] = value } }
  end
  return { model = "set", judge = judge_set, final = read_once, add_type = verb,
    seen = { read = field(list, "table") }, fields = { read = list }, add = add,
    generate = function(draw, run)
      if draw(2) == 1 then
        return READ
      end
      return add(run:unique() - 1)
    end }
end

local function add_delta(delta)
  return { f = "add", value = delta, command = { type = "add", delta = delta } }
end

local function counter(least, most)
  return { model = "counter", judge = judge_counter, final = read_once,
    seen = { read = field("value", "number") }, fields = { read = "value" },
    add = add_delta,
    generate = function(draw)
      if draw(2) == 1 then
        return READ
      end
      return add_delta(least + draw(most - least + 1) - 1)
    end }
end

kinds.broadcast = set("broadcast", "message", "messages")
kinds["g-set"] = set("add", "element", "value")
kinds["g-counter"] = counter(0, 4)
kinds["pn-counter"] = counter(-5, 4)

-- ---- lin-kv, transactions --------------------------------------------------

local NO_KEY, OTHER_VALUE = 20, 22

kinds["lin-kv"] = {
  model = "cas-register",
  timeout_ms = 1000,
  fields = { read = "value" },
  errors = { read = { [NO_KEY] = true },
    cas = { [NO_KEY] = true, [OTHER_VALUE] = true } },
  seen = { read = function(answer) return answer.value end,
    cas = function(answer) return answer.type == "cas_ok" end },
  generate = function(draw, run, o)
    local f = draw { "read", "read", "write", "cas" }
    local body = { type = f, key = run:fresh_key(draw, o, f ~= "read") - 1 }
    local value
    if f == "write" then
      body.value = draw(5) - 1
      value = body.value
    elseif f == "cas" then
      body.from, body.to = draw(5) - 1, draw(5) - 1
      value = { body.from, body.to }
    end
    return { f = f, key = body.key, value = value, is_read = f == "read",
      command = body }
  end,
  judge = function(history)
    local ok, message, detail = checkers.linearizability.judge(history,
      { model = "cas-register", states = 2000000 })
    if ok == false then
      message = message .. ": no single copy of a key could give these answers"
    end
    return ok, message, detail
  end,
}

-- Returns whether there are reads of what others wrote, and all are empty. Weak
-- levels allow that, so a program that stores nothing would pass them.
local function are_reads_empty(operations)
  local writer, has_read = {}, false
  for _, op in ipairs(operations) do
    for _, step in ipairs(op.outcome == "ok" and op.output or {}) do
      local key, value = step[2], step[3]
      if step[1] ~= "r" then
        writer[key] = op
      elseif writer[key] and writer[key] ~= op then
        if type(value) == "number" or type(value) == "table" and value[1] then
          return false
        end
        has_read = true
      end
    end
  end
  return has_read
end

local function judge_transactions(history, o)
  local ok, message, detail = true, nil, nil ---@type boolean?, string?, table?
  for _, level in ipairs(o.levels) do
    local claimed = setmetatable({ model = o.name:match "^txn%-(.*)",
      isolation = level }, { __index = history })
    local holds, text, found = checkers.transactions.judge(claimed, {})
    if ok or holds == false then
      ok, message, detail = holds, text, found
    end
  end
  if detail and detail.counterexample then
    local example = detail.counterexample.examples[1]
    message = ("not %s: %s (%s)"):format(detail.isolation, example.meaning,
      example.name)
  elseif ok and are_reads_empty(history.operations) then
    return nil, "no transaction has seen another's write",
      { verdict = "unknown" }
  end
  return ok, message, detail
end

local function transactions(verb)
  return { has_transactions = true, judge = judge_transactions,
    seen = { txn = field("txn", "table") }, fields = { txn = "txn" },
    generate = function(draw, run, o)
      local steps = {}
      for i = 1, draw(o.max_txn_length) do
        local writes = draw(2) == 2
        local key = run:fresh_key(draw, o, writes) - 1
        steps[i] = writes and { verb, key, run:unique() } or { "r", key, NULL }
      end
      return { f = "txn", value = steps,
        command = { type = "txn", txn = steps } }
    end }
end

kinds["txn-list-append"] = transactions "append"
kinds["txn-rw-register"] = transactions "w"

return kinds
