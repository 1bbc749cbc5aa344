-- SPDX-License-Identifier: MIT
--
-- kinds.lua - the operations of each workload.
--
-- Each workload is a table with its machine, the model that checks its history,
-- the names of its operations ('words'), their default weights ('mix'), and a
-- function that generates the reads at the end of the run ('final').
-- workload/clients.lua performs the operations.
--
-- Under each operation's name, 'operations' has a function(draw, run, options)
-- that generates such an operation. draw(n) gives a random number from 1 to n,
-- and 'run' is a WorkloadRun (run.lua). The function returns the fields for
-- the history, such as { f = "write", key = 1, value = 7 }, plus a 'command' or
-- a 'query' for the machine. For an operation whose field 'f' is
-- "read", say, the table's function seen.read converts the machine's result to
-- the value recorded in the history. Without such a function, no value is
-- recorded. For 'independent', see the class Workload in scenario.lua.
-- custom.lua makes such a table from a user's options.

local accounts = require "raft.internal.checker.accounts"

local kinds = {}

local function result_itself(result)
  return result
end

local function write(f, key, value, command)
  return { f = f, key = key, value = value, command = command }
end

local function read(key, query)
  return { f = "read", key = key, query = query }
end

local function any_key(draw, run, o)
  local key = draw(o.keys)
  run:note_key(key)
  return key
end

local function kv_read(run, key)
  return read(key, { "get", run:name(key) })
end

-- Returns a function that generates a final read for each key that was used.
local function final_reads(word)
  return function (run)
    local list = {}
    for i, key in ipairs(run.keys) do
      list[i] = word(run, key)
    end
    return list
  end
end

-- ---- register, cas_register ------------------------------------------------

kinds.register = {
  independent = true,
  machine = "raft.kv", model = "register",
  words = { "read", "write" }, mix = { read = 1, write = 1 },
  seen = { read = result_itself },
  operations = {
    read = function (draw, run, o)
      return kv_read(run, any_key(draw, run, o))
    end,
    write = function (draw, run, o)
      local key, value = any_key(draw, run, o), run:unique()
      return write("write", key, value, { "set", run:name(key), value })
    end,
  },
  final = final_reads(kv_read),
}

local VALUES = 5 -- few values, so that compare-and-set often succeeds

kinds.cas_register = {
  independent = true,
  machine = "raft.kv", model = "cas-register",
  words = { "cas", "read", "write" }, mix = { cas = 2, read = 2, write = 1 },
  seen = { cas = result_itself, read = result_itself },
  operations = {
    read = kinds.register.operations.read,
    write = function (draw, run, o)
      local key, value = any_key(draw, run, o), draw(VALUES)
      return write("write", key, value, { "set", run:name(key), value })
    end,
    cas = function (draw, run, o)
      local key, old, new = any_key(draw, run, o), draw(VALUES), draw(VALUES)
      return write("cas", key, { old, new },
        { "cas", run:name(key), old, new })
    end,
  },
  final = final_reads(kv_read),
}

-- ---- counter ---------------------------------------------------------------

local function counter_read(run, key)
  return read(key, { "get", run:name(key) })
end

kinds.counter = {
  machine = "raft.kv", model = "counter", per_key = 16,
  words = { "add", "read" }, mix = { add = 2, read = 1 },
  seen = { read = function (result)
    return result or 0
  end },
  operations = {
    read = function (draw, run, o)
      return counter_read(run, run:fresh_key(draw, o))
    end,
    add = function (draw, run, o)
      local key, number = run:fresh_key(draw, o, true), draw(9)
      return write("add", key, number, { "add", run:name(key), number })
    end,
  },
  final = final_reads(counter_read),
}

-- ---- append ----------------------------------------------------------------

local function list_of(text)
  local list = {}
  for number in (text or ""):gmatch("%d+") do
    list[#list + 1] = tonumber(number)
  end
  return list
end

local function append_read(run, key)
  return read(key, { "get", run:name(key) })
end

kinds.append = {
  machine = "raft.kv", model = "append", per_key = 32,
  words = { "append", "read" }, mix = { append = 1, read = 1 },
  seen = { read = list_of },
  operations = {
    read = function (draw, run, o)
      return append_read(run, run:fresh_key(draw, o))
    end,
    append = function (draw, run, o)
      local key, value = run:fresh_key(draw, o, true), run:unique()
      return write("append", key, value,
        { "append", run:name(key), ("%.0f,"):format(value) })
    end,
  },
  final = final_reads(append_read),
}

-- ---- list_append, rw_register ----------------------------------------------

local STEPS_MAX = 4

-- The history has the steps with the numbers of the keys, as Elle expects.
local function transaction(run, verb, steps)
  local named = {}
  for i, step in ipairs(steps) do
    named[i] = { step[1], run:name(step[2]), step[3] }
  end
  return write("txn", nil, steps, { verb, named })
end

local function is_numbers(list)
  local count = 0
  for key, value in pairs(type(list) == "table" and list or { false }) do
    if type(key) ~= "number" or type(value) ~= "number" then
      return false
    end
    count = count + 1
  end
  return count == #list
end

local function list_read(reads, i)
  local list = type(reads) == "table" and reads[i]
  if not is_numbers(list) then
    error(("workload list_append: expected a list of numbers for read %d of"
      .. " a transaction, such as { 1, 5 } or {}"):format(i), 0)
  end
  return list
end

local function register_read(reads, i)
  if type(reads) ~= "table"
     or reads[i] ~= false and type(reads[i]) ~= "number" then
    error(("workload rw_register: expected a number, or false for a missing"
      .. " key, for read %d of a transaction"):format(i), 0)
  end
  return reads[i] or nil
end

-- Completes a workload of transactions. 'verb' names its command, 'change' its
-- step that writes, and read_at(result, i) returns what the Nth read has seen.
local function of_transactions(kind)
  kind.has_transactions, kind.per_key = true, 32
  kind.words, kind.mix = { "txn" }, { txn = 1 }
  kind.operations, kind.seen = {}, {}
  function kind.operations.txn(draw, run, o)
    local steps = {}
    for i = 1, draw(STEPS_MAX) do
      steps[i] = draw(2) == 1 and { "r", run:fresh_key(draw, o) }
        or { kind.change, run:fresh_key(draw, o, true), run:unique() }
    end
    return transaction(run, kind.verb, steps)
  end
  function kind.seen.txn(result, steps)
    local filled, reads = {}, 0
    for i, step in ipairs(steps) do
      filled[i] = step
      if step[1] == "r" then
        reads = reads + 1
        filled[i] = { "r", step[2], kind.read_at(result, reads) }
      end
    end
    return filled
  end
  kind.final = final_reads(function (run, key)
    return transaction(run, kind.verb, { { "r", key } })
  end)
  return kind
end

kinds.list_append = of_transactions {
  machine = "raft.machines.lists", model = "list-append",
  verb = "txn", change = "append", read_at = list_read,
}

kinds.rw_register = of_transactions {
  machine = "raft.services.store", model = "rw-register",
  verb = "rw_txn", change = "w", read_at = register_read,
  is_optimistic = true, -- without a driver; see optimistic.lua
}

-- ---- set -------------------------------------------------------------------

local function set_read(run, key)
  return read(key, { "read", run:name(key) })
end

kinds.set = {
  machine = "raft.machines.set", model = "set",
  per_key = 64,
  words = { "add", "read" }, mix = { add = 3, read = 1 },
  seen = { read = result_itself },
  operations = {
    read = function (draw, run, o)
      return set_read(run, run:fresh_key(draw, o))
    end,
    add = function (draw, run, o)
      local key, value = run:fresh_key(draw, o, true), run:unique()
      return write("add", key, value, { "add", run:name(key), value })
    end,
  },
  final = final_reads(set_read),
}

-- ---- queue -----------------------------------------------------------------

local function dequeue(run, key)
  return write("dequeue", key, nil, { "dequeue", run:name(key) })
end

kinds.queue = {
  machine = "raft.machines.queue", model = "queue",
  per_key = 16,
  words = { "dequeue", "enqueue" }, mix = { dequeue = 1, enqueue = 1 },
  seen = { dequeue = result_itself },
  operations = {
    enqueue = function (draw, run, o)
      local key, value = run:fresh_key(draw, o, true), run:unique()
      return write("enqueue", key, value, { "enqueue", run:name(key), value })
    end,
    dequeue = function (draw, run, o)
      return dequeue(run, run:fresh_key(draw, o))
    end,
  },
  final = final_reads(dequeue),
  -- At the end, each queue is dequeued repeatedly until it is empty.
  drains = true,
}

-- ---- bank ------------------------------------------------------------------

local ACCOUNTS, BALANCE = accounts.COUNT, accounts.BALANCE

-- Chooses the bank (a set of accounts). All clients use the same bank, and move
-- on to a new bank after every o.per_key writes.
local function bank_of(run, o, is_write)
  local writes = run.writes[1] or 0
  run.writes[1] = writes + (is_write and 1 or 0)
  local bank = 1 + math.floor(writes / o.per_key)
  run:note_key(bank)
  return bank
end

local function bank_read(_, bank)
  return read(bank, { "read", bank })
end

kinds.bank = {
  independent = true,
  machine = "raft.machines.bank", per_key = 256,
  words = { "read", "transfer" }, mix = { read = 1, transfer = 2 },
  seen = { read = result_itself, transfer = result_itself },
  operations = {
    read = function (_, run, o)
      return bank_read(run, bank_of(run, o))
    end,
    transfer = function (draw, run, o)
      local bank = bank_of(run, o, true)
      local from, to = draw(ACCOUNTS), draw(ACCOUNTS - 1)
      to = to < from and to or to + 1
      local amount = draw(BALANCE)
      return write("transfer", bank, { from, to, amount },
        { "transfer", from, to, amount, bank })
    end,
  },
  final = final_reads(bank_read),
  model = accounts.MODEL, total = ACCOUNTS * BALANCE,
  is_single = true, -- two bank workloads would use the same accounts
}

return kinds
