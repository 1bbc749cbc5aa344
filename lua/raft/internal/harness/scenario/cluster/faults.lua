-- SPDX-License-Identifier: MIT
--
-- faults.lua - the methods of a scenario's cluster that break the network and
-- processes, such as cluster:crash(1).
--
-- Faults of disks, clocks and machines are in devices.lua; verbs.lua puts all
-- methods together.

local arguments = require "raft.internal.harness.scenario.arguments"
local messages = require "raft.internal.support.messages"
local needs = require "raft.internal.harness.nemesis.needs"
local quantity = require "raft.internal.support.quantity"
local user_line = require "raft.internal.support.user_code.user_line"

---@alias Ends integer|string|(integer|string)[] ids, names or "clients"
---@alias Targets integer|string|(integer|string)[] ids or names of processes

---@class Cluster
local Cluster = {}

local check_id, check_side = arguments.check_id, arguments.check_side

-- ---- network --------------------------------------------------------------

local function each_pair(self, from, to, action, ...)
  for _, a in ipairs(from) do
    for _, b in ipairs(to) do
      if a ~= b then
        self.handle[action](self.handle, a, b, ...)
      end
    end
  end
end

--- Blocks all messages in one direction.
---@param from Ends
---@param to Ends
function Cluster:cut(from, to)
  each_pair(self, check_side(self, "cluster:cut", from),
    check_side(self, "cluster:cut", to), "cut")
end

--- Reverts one call of cluster:cut. Two cuts need two calls.
---@param from Ends
---@param to Ends
function Cluster:mend(from, to)
  each_pair(self, check_side(self, "cluster:mend", from),
    check_side(self, "cluster:mend", to), "mend")
end

local function between_groups(self, where, action, ...)
  local groups = {}
  for i = 1, select("#", ...) do
    groups[i] = check_side(self, where, (select(i, ...)))
  end
  if #groups < 2 then
    user_line.raise(where .. ": expected two or more lists of members, got "
      .. #groups)
  end
  for i = 1, #groups do
    for j = i + 1, #groups do
      each_pair(self, groups[i], groups[j], action)
      each_pair(self, groups[j], groups[i], action)
    end
  end
end

--- Blocks all messages between two or more groups, in both directions. Each
--- argument is one group.
---@param ... Ends
function Cluster:partition(...)
  between_groups(self, "cluster:partition", "cut", ...)
end

--- Reverts one call of cluster:partition with the same groups.
---@param ... Ends
function Cluster:join(...)
  between_groups(self, "cluster:join", "mend", ...)
end

--- Closes the connections, which open again at once. "clients" stands for all
--- connections of clients.
---@param from Ends
---@param to Ends
function Cluster:reset(from, to)
  each_pair(self, check_side(self, "cluster:reset", from),
    check_side(self, "cluster:reset", to), "reset")
end

--- Delays each message in one direction by the time 'by'. `false` removes the
--- delay.
---@param from Ends
---@param to Ends
---@param by string|false
function Cluster:slow_link(from, to, by)
  local where = "cluster:slow_link"
  local us = by and arguments.read_duration(where, "by", by) or 0
  each_pair(self, check_side(self, where, from), check_side(self, where, to),
    "slow_link", us)
end

local IS_SHARE = { loss = true, duplicate = true, reorder = true,
                   corrupt = true, tail = true }
local NETWORK = { "loss", "duplicate", "reorder", "corrupt", "reorder_by",
                  "delay", "tail", "tail_by", "bandwidth" }

-- Converts "2%" to permille. A number is permille already.
local function read_share(name, value)
  local number = value
  local percent = type(value) == "string" and value:match("^(%d+%.?%d*) ?%%$")
  if percent then
    number = math.floor(tonumber(percent) * 10 + 0.5)
  end
  if type(number) ~= "number" or number % 1 ~= 0 or number < 0
     or number > 1000 then
    user_line.raise(("cluster:network: option %s: %s"):format(name, select(2,
      messages.expected('a share such as "2%", or permille', value))))
  end
  return number
end

local function read_delay(value)
  local where = "cluster:network"
  if type(value) ~= "table" then
    value = { value, value }
  end
  local least = arguments.read_duration(where, "delay", value[1] or "")
  local most = arguments.read_duration(where, "delay", value[2] or "")
  if least > most then
    user_line.raise(where .. ": option delay: expected the shorter time first,"
      .. " got " .. tostring(value[1]) .. " before " .. tostring(value[2]))
  end
  return least, most
end

local FIELDS = { reorder_by = { "reorder_us" }, tail_by = { "tail_us" },
                 delay = { "delay_min_us", "delay_max_us" } }

local function restore(self, name)
  for _, field in ipairs(FIELDS[name] or { name }) do
    self.handle:set(field, self.initial[field])
  end
end

local function set_bandwidth(self, value)
  local bytes, message = quantity.size(value or 0)
  local lack = needs.lack_now("network", { kind = "bandwidth" }, self)
  if not bytes or value and bytes == 0 then
    user_line.raise("cluster:network: option bandwidth: " .. (message
      or select(2, messages.expected("at least one byte per second", value))))
  elseif not lack then
    self.handle:set("bandwidth", bytes)
  elseif value then
    self:not_applicable(lack.text)
  end
end

--- A share is a string such as "2%", or a number in permille. The value false
--- restores what the run began with.
---@class NetworkFaults
---@field loss string|integer|false? share of messages that are lost
---@field duplicate string|integer|false? share of messages that arrive twice
---@field reorder string|integer|false? share of messages that are held back, so
--- that later messages may overtake them
---@field reorder_by string|false? maximum extra delay of a reordered message
---@field corrupt string|integer|false? share of messages with flipped bits
---@field delay string|string[]|false? minimum and maximum delay of a message,
--- such as { "1ms", "20ms" }
---@field tail string|integer|false? share of messages that are delayed much
--- longer, without being reordered
---@field tail_by string|false? maximum extra delay of the messages that 'tail'
--- selects. Short delays are more likely than long ones.
---@field bandwidth string|integer|false? bytes per second of each link and
--- direction, such as "64KiB". It works only [in
--- namespaces](docs/reference/injection.md#networks).

-- Every option may be false, so Cluster:network checks the values.
local NETWORK_SCHEMA = {}
for _, name in ipairs(NETWORK) do
  NETWORK_SCHEMA[name] = { "any" }
end

--- Changes the fault rates of all links. An option that is not given keeps its
--- value.
---@param options NetworkFaults
function Cluster:network(options)
  local where = "cluster:network"
  local o = arguments.options(where, options, NETWORK_SCHEMA)
  for _, name in ipairs(NETWORK) do
    local value = o[name]
    if name == "bandwidth" and value ~= nil then
      set_bandwidth(self, value)
    elseif value == false then
      restore(self, name)
    elseif value ~= nil and IS_SHARE[name] then
      self.handle:set(name, read_share(name, value))
    elseif (name == "reorder_by" or name == "tail_by") and value ~= nil then
      self.handle:set(FIELDS[name][1],
        arguments.read_duration(where, name, value))
    elseif name == "delay" and value ~= nil then
      local least, most = read_delay(value)
      self.handle:set("delay_min_us", least)
      self.handle:set("delay_max_us", most)
    end
  end
end

-- ---- processes ------------------------------------------------------------

local function each_process(self, where, targets, action)
  for _, id in ipairs(arguments.check_processes(self, where, targets)) do
    self.handle[action](self.handle, id)
  end
end

--- Cuts the power. The process ends, and the disk may lose unsynced data.
---@param id Targets
function Cluster:crash(id)
  each_process(self, "cluster:crash", id, "crash")
end

--- Causes a crash after which files keep their contents. Unsynced creations,
--- renames and removals of files are lost.
---@param id integer
function Cluster:lose_names(id)
  self.handle:crash(check_id(self, "cluster:lose_names", id), "contents")
end

--- Ends the process. A simulated disk loses nothing. A real member loses its
--- unsynced writes.
---@param id Targets
function Cluster:kill(id)
  each_process(self, "cluster:kill", id, "kill")
end

--- Starts a stopped member. A running member is left alone, so kill it first.
---@param id Targets
function Cluster:restart(id)
  each_process(self, "cluster:restart", id, "start")
end

--- Like cluster:restart, but a call that starts nothing is never more than a
--- remark.
---@param id Targets
function Cluster:start(id)
  each_process(self, "cluster:start", id, "start")
end

--- Suspends the process, as SIGSTOP does.
---@param id Targets
function Cluster:pause(id)
  each_process(self, "cluster:pause", id, "pause")
end

--- Resumes a paused process.
---@param id Targets
function Cluster:resume(id)
  each_process(self, "cluster:resume", id, "resume")
end

return Cluster
