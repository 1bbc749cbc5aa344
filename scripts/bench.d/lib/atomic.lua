-- SPDX-License-Identifier: MIT
--
-- atomic.lua - what rollback costs: for a command that succeeds, for one
-- that is undone, and for one without an end.

local core = require("raft.core")
local load = require("lib.load")

local atomic = {}

local OPT_OUT = 'require "raft.no_rollback" '
local ROUNDS, UNDONE = 7, 1000

local SMALL = [[
local S = require("raft.service").new()
function S:init() self.values, self.count = {}, 0 end
function S.command:set(key, value)
  self.values[key], self.count = value, self.count + 1
  return self.count
end
return S]]
local STORE = 'return require "raft.services.store"'

local RECORDS = [[
local service = require "raft.service"
local S = service.new()
function S:init(count)
  self.plain, self.compact = {}, service.compact()
  for i = 1, count do self.plain[i], self.compact[i] = i, { n = i } end
end
function S.command:fail(writes)
  for i = 1, writes / 2 do self.plain[i], self.compact[i] = 0, { n = 0 } end
  self:refuse "no"
end
function S.command:loop(body)
  assert(load("local self, s = ..., '' while true do " .. body .. " end"))(self)
end
return S]]
local LOOPS = { "", "table.insert(self.plain, { n = 1 })", "s = s .. 'x'",
  "self:publish('t', 1)", "pairs(self.plain)",
  "pcall(self.refuse, self, 'no')" }

local function write(path, source)
  local file = assert(io.open(path, "w"))
  file:write(source)
  file:close()
  return path
end

local function succeeding(dir, puts)
  print(("%-40s%10s%10s%7s"):format("us of members for a command", "without",
    "atomic", "ratio"))
  for _, row in ipairs { { "small", SMALL }, { "store", STORE } } do
    local clusters = {}
    for i, source in ipairs { OPT_OUT .. row[2], row[2] } do
      local stem = dir .. "/" .. row[1] .. i
      clusters[i] = load.cluster { dir = stem,
        machine = write(stem .. ".lua", source) }
    end
    local without, with = puts(clusters)
    print(("%-40s%10.1f%10.1f%7.2f"):format(row[1], without.us, with.us,
      with.us / without.us))
    clusters[1]:stop()
    clusters[2]:stop()
  end
end

-- Returns the processor time of a command that fails with this text.
local function seconds_of(machine, command, count, text)
  local began = os.clock()
  for _ = 1, count do
    local result = assert(machine:apply { { command = command } })[1]
    assert(result.value:find(text), result.value)
  end
  return (os.clock() - began) / count
end

local function failing(dir, size)
  local path = write(dir .. "/records.lua", RECORDS)
  local few = assert(core.machine_open { machine = path, options = 1000 })
  local many = assert(core.machine_open { machine = path, options = size })
  print(("\n%-40s%10d%10d%7s"):format("us for an undone command, by records",
    1000, size, "ratio"))
  for _, writes in ipairs { 10, 100 } do
    local small, large = {}, {}
    for round = 1, ROUNDS do
      small[round] = seconds_of(few, { "fail", writes }, UNDONE, "^refused")
      large[round] = seconds_of(many, { "fail", writes }, UNDONE, "^refused")
    end
    local one, other = load.percentile(small, 0.5), load.percentile(large, 0.5)
    print(("%-40s%10.1f%10.1f%7.2f"):format(writes .. " writes", one * 1e6,
      other * 1e6, other / one))
  end
  many:close()
  few:close()
  print(("\n%-40s%10s%10s"):format("a loop without an end", "seconds", "MiB"))
  for _, body in ipairs(LOOPS) do
    local machine = assert(core.machine_open { machine = path, options = 1000 })
    print(("%-40s%10.2f%10.0f"):format(body == "" and "(empty)" or body,
      seconds_of(machine, { "loop", body }, 1, "steps"),
      machine:status().peak / 2 ^ 20))
    machine:close()
  end
end

---@param dir string
---@param size integer records of the large state
---@param puts fun(clusters: table[]): table, table measures two clusters
function atomic.run(dir, size, puts)
  succeeding(dir, puts)
  failing(dir, size)
end

return atomic
