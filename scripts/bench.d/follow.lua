-- SPDX-License-Identifier: MIT
--
-- follow.lua [COMMANDS] - measures the cost and delay of followed queries.
--
-- Three members serve queries of ten records each. All are followed at the
-- leader, which is the worst case for commands. Rounds with and without them
-- alternate, with 64 commands in flight. One command in 100 changes an answer.
-- A delay lasts from the sending of a command to the arrival of that answer.
--
-- Goals: 1,000 queries leave 0.7 of the throughput, with delays below a second.
-- Ten queries have delays below 20 ms. An idle cluster reruns nothing.

local arguments = require("lib.arguments")
local load = require("lib.load")
local raft = require("raft")

local COMMANDS = arguments.count(arg[2] or 50000, "commands")
local BOARDS, ROUNDS, IN_FLIGHT = 1000, 5, 64
local now = raft.core.now

local cluster = load.cluster { dir = arg[1],
  machine = "scripts/bench.d/lib/boards.lua" }
local leader = cluster.addresses[cluster:wait_leader()]
local client = assert(raft.client { leader, timeout = "60s" })
local unseen = {} -- by board: when its oldest undelivered change was sent

-- Returns the commands per second. Nobody follows board 0.
local function run(boards)
  local started, sent, answered = now(), 0, 0
  local function send()
    sent = sent + 1
    local board, stamp = sent % 100 == 1 and math.random(boards) or 0, now()
    unseen[board] = unseen[board] or stamp
    client:propose({ "stamp", board, stamp }, function(ok, message)
      assert(ok, message)
      answered = answered + 1
      if sent < COMMANDS then
        send()
      end
    end)
  end
  unseen = {}
  for _ = 1, IN_FLIGHT do
    send()
  end
  while answered < sent do
    client:step("10ms")
  end
  return sent / (now() - started) * 1e6
end

-- Follows boards, and adds the delay of each change to 'delays'.
local function follow(boards, delays)
  local calls, answers = {}, 0
  unseen = {}
  for board = 1, boards do
    calls[board] = client:follow({ "cards", board }, function(cards)
      answers = answers + 1
      if unseen[board] and cards[1].stamp >= unseen[board] then
        delays[#delays + 1] = (now() - unseen[board]) / 1000
        unseen[board] = nil
      end
    end)
  end
  cluster:wait("the first answers", function() return answers >= boards end,
    function() client:step("10ms") end)
  return calls
end

local function reruns_after(pause)
  client:sleep(pause)
  return select(2, assert(client:status(1))).follow_reruns or 0
end

local adds = {}
for board = 0, BOARDS do
  adds[#adds + 1] = { "add", board }
end
load.send(client, adds, IN_FLIGHT)

print("queries  commands/s  share  p50 ms  p99 ms  max ms  idle reruns")
for _, boards in ipairs { 10, BOARDS } do
  local rates, shares, delays, idle = {}, {}, {}, 0
  for round = 1, ROUNDS do
    local alone = run(boards)
    local calls = follow(boards, delays)
    rates[round] = run(boards)
    shares[round] = rates[round] / alone
    unseen[0] = nil
    cluster:wait("the last changes", function() return not next(unseen) end,
      function() client:step("10ms") end)
    if round == ROUNDS then
      local settled = reruns_after("2s")
      idle = reruns_after("1s") - settled
    end
    for _, call in ipairs(calls) do
      call:cancel()
    end
    client:run()
  end
  print(("%7d %11.0f %6.2f %7.1f %7.1f %7.1f %12d"):format(boards,
    load.percentile(rates, 0.5), load.percentile(shares, 0.5),
    load.percentile(delays, 0.5), load.percentile(delays, 0.99),
    load.percentile(delays, 1), idle))
end
client:close()
cluster:stop()
