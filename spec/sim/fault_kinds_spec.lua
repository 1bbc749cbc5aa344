-- SPDX-License-Identifier: MIT
--
-- Tests the effect of each clock, link and disk fault, and that the fault ends.

local helper = require "spec.support.helper"
local sim = require "raft.sim"
local trace_fault = require "raft.internal.harness.trace.fault"

local MS = 1000

local function new(given)
  local cluster = sim.new(sim.mix({ seed = 5, members = 3, keep_traces = 200000,
                                  delay_min_us = MS, delay_max_us = MS },
    given))
  cluster:start_all()
  return cluster, assert(cluster:await_leader())
end

-- Returns the minimum and maximum delay of the messages that member 'from' sent
-- to member 'to' at or after the time 'since'.
local function ways(cluster, from, to, since)
  local sent, shortest, longest = {}, math.huge, 0
  for _, record in ipairs(cluster:records "^sim%.") do
    local fields = record.fields
    if record.kind == "sim.sent" and record.member == from
       and fields.to == to and record.time >= since then
      sent[fields.message] = record.time
    elseif record.kind == "sim.arrived" and sent[fields.message] then
      local took = record.time - sent[fields.message]
      shortest, longest = math.min(shortest, took), math.max(longest, took)
    end
  end
  return shortest, longest
end

local function bands(cluster, name)
  local found = {}
  for _, band in ipairs(trace_fault.bands {
    records = cluster:records(), nodes = 3, now = cluster:now() }) do
    if band.name == name then
      found[#found + 1] = band
    end
  end
  return found
end

describe("sim: a slow link #long", function ()
  it("delays one direction of one pair, until it is mended", function ()
    local cluster, leader = new()
    local other = cluster:others(leader)
    cluster:slow_link(leader, other[1], 40 * MS)
    local began = cluster:now()
    cluster:run_for(500 * MS)
    assert.equal(41 * MS, (ways(cluster, leader, other[1], began)))
    assert.equal(MS, select(2, ways(cluster, other[1], leader, began)))
    assert.equal(MS, select(2, ways(cluster, leader, other[2], began)))
    cluster:slow_link(leader, other[1], 0)
    cluster:run_for(100 * MS)
    began = cluster:now()
    cluster:run_for(500 * MS)
    assert.equal(MS, select(2, ways(cluster, leader, other[1], began)))
    local band = bands(cluster, "slow link")[1]
    assert.equal(("%d>%d +40 ms"):format(leader, other[1]), band.text)
    assert.equal(600 * MS - 500 * MS, cluster:now() - band.to - 500 * MS)
    cluster:close()
  end)

  it("of clients delays their requests", function ()
    local cluster, leader = new()
    local client = cluster:client()
    assert(client:propose { "set", "x", 1 })
    assert(client:wait().ok)
    cluster:slow_link(0, leader, 70 * MS)
    local began = cluster:now()
    assert(client:propose { "set", "x", 2 })
    assert(client:wait().ok)
    assert.is_true(cluster:now() - began >= 70 * MS)
    cluster:close()
  end)
end)

describe("sim: the tail of delays #long", function ()
  it("is long, keeps order, and halves in frequency as delays double",
      function ()
    local counts, shortest = { 0, 0, 0 }, math.huge
    local cluster = sim.new { seed = 1, members = 3, tail = 1000, clients = 0,
                            tail_us = 1000 * MS, keep_traces = 400000,
                            delay_min_us = 0, delay_max_us = 0,
                            idle_after_us = 60 * 1000 * MS }
    cluster:begin()
    cluster:run_for(60 * 1000 * MS)
    local sent, last, lasts = {}, {}, 0
    for _, record in ipairs(cluster:records "^sim%.") do
      local fields = record.fields
      if record.kind == "sim.sent" then
        sent[fields.message] = record.time
      elseif record.kind == "sim.arrived" then
        local way = fields.from .. ">" .. record.member
        assert.is_true(fields.message > (last[way] or 0))
        last[way], lasts = fields.message, lasts + 1
        local took = record.time - sent[fields.message]
        shortest = math.min(shortest, took)
        for i, least in ipairs { 5, 10, 20 } do
          counts[i] = counts[i] + (took >= least * MS and 1 or 0)
        end
      end
    end
    cluster:close()
    assert.is_true(lasts > 1000 and shortest >= 1)
    assert.is_true(counts[1] > counts[2] and counts[2] > counts[3])
    assert.is_true(counts[3] > 0)
  end)
end)

describe("sim: a reset of clients' connections #long", function ()
  it("ends them all, and calls are made again", function ()
    local cluster, leader = new()
    local client = cluster:client()
    assert(client:propose { "set", "x", 1 })
    assert(client:wait().ok)
    assert(client:propose { "set", "x", 2 })
    cluster:reset(0, leader)
    assert(client:wait().ok)
    assert.equal(1, cluster:result().client_resets)
    assert.same({ leader }, bands(cluster, "reset")[1].targets)
    cluster:close()
  end)
end)

describe("sim: drift #long", function ()
  -- Counts the leader's messages during 10 s in which its clock drifts by
  -- 'ppm'.
  local function beats(ppm)
    local cluster, leader = new { heartbeat_us = 50 * MS }
    cluster:run_for(1000 * MS)
    cluster:drift(leader, ppm)
    local began, count = cluster:now(), 0
    cluster:run_for(10 * 1000 * MS)
    for _, record in ipairs(cluster:records "^sim%.sent") do
      if record.member == leader and record.time >= began then
        count = count + 1
      end
    end
    local band = bands(cluster, "drift")[1]
    cluster:close()
    return count, band
  end

  it("makes a member's time-outs shorter or longer, by 5 % at most",
  function ()
    local right, fast, slow = beats(0), beats(50000), beats(-50000)
    assert.is_true(fast > right * 1.03 and fast < right * 1.07)
    assert.is_true(slow < right * 0.97 and slow > right * 0.93)
    assert.equal("-5.0 %", select(2, beats(-50000)).text)
  end)

  it("is named in the error for a bad number, as is jump", function ()
    local cluster, leader = new()
    for _, action in ipairs { "drift", "jump" } do
      assert.error_matches(function ()
        cluster[action](cluster, leader, 0.5)
      end, action .. ": expected an integer")
    end
    cluster:close()
  end)

  it("affects neither the wall clock nor the times of records", function ()
    local cluster, leader = new()
    cluster:drift(leader, 50000)
    cluster:run_for(20 * 1000 * MS)
    local last = 0
    for _, record in ipairs(cluster:records()) do
      assert.is_true(record.time >= last and record.time <= cluster:now())
      last = record.time
    end
    cluster:close()
  end)

  it("differs per member, and ends in the quiet phase", function ()
    for seed = 1, 10 do
      local result = sim.run { seed = seed, members = 5, drift = 1,
        fault_us = 200 * MS, fault_length_us = 5000 * MS }
      assert.is_true(result.ok, result.violation and result.violation.text)
      assert.is_true(result.drifts > 5)
    end
  end)
end)

describe("sim: a directory entry that was not synced #long", function ()
  it("is lost with power, and nothing that was acknowledged with it",
  function ()
    local names = 0
    for seed = 1, 40 do
      local result = sim.run { seed = seed, lost_entry = 1,
        fault_us = 100 * MS, fault_length_us = 200 * MS,
        limits = { segment_bytes = 8192, batch_bytes = 1024 } }
      assert.is_true(result.ok, result.violation and result.violation.text)
      assert.equal(0, result.sectors_lost)
      names = names + result.names_lost
      if names > 10 and not helper.full then
        break
      end
    end
    assert.is_true(names > 10, "lost: " .. names)
  end)
end)

describe("sim: damage at rest #long", function ()
  -- Returns a schedule with sixty writes, after which member 2 loses power, has
  -- a file damaged, and restarts.
  local function damaged(how, file, place)
    local rows = { { at = "2500ms", "crash", 2 },
                   { at = "2600ms", "rot", 2, how, file = file,
                     place = place },
                   { at = "2700ms", "start", 2 } }
    for i = 1, 60 do
      rows[#rows + 1] = { at = 500 * MS + i * 30 * MS, "invoke", 1, "write",
                          { "set", "x", i } }
    end
    table.sort(rows, function (a, b)
      local function time(row)
        return type(row.at) == "number" and row.at
          or tonumber((row.at:gsub("ms", ""))) * MS
      end
      return time(a) < time(b)
    end)
    return { members = 3, seed = 1, schedule = rows, sim_options = {
      duration_us = 3000 * MS, clients = 0, keep_traces = 100000,
      limits = { segment_bytes = 8192, batch_bytes = 1024 } } }
  end

  it("of any kind in any segment stops the member, naming the file", function ()
    for how, places in pairs {
      flip = { 0, 777, 4096 * 8 + 5, 3000 * 8, 6000 * 8 },
      short = { 0, 1, 511, 4000, 8191 }, gone = { 0 } } do
      for file = how == "gone" and 1 or 0, 2 do
        for _, place in ipairs(places) do
          local result = sim.replay(damaged(how, file, place))
          assert(result.ok, result.violation and result.violation.text)
          assert.equal(1, result.rots, how .. file)
          assert.equal(1, result.rots_refused, how .. file .. " " .. place)
        end
      end
    end
  end)
end)

describe("sim: rot #long", function ()
  it("damages the synced disk of a killed member", function ()
    local cluster = sim.new { seed = 1 }
    finally(function () cluster:close() end)
    cluster:start_all()
    assert.is_true(cluster:settle())
    cluster:kill(2)
    assert.is_true(cluster:rot(2, "flip", { file = 0, place = 77 }))
  end)
end)
