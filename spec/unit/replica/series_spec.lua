-- SPDX-License-Identifier: MIT
--
-- Tests series of idempotency keys, and the method "forget".
--
-- The test machine answers "big" with 3000 bytes, and other commands with the
-- number of commands so far.

local harness = require "spec.support.harness"
local helper = require "spec.support.helper"
local old_log = require "spec.support.old_log"

local A, B = "luaraft-series-a.", "luaraft-series-b."

local function status(cluster, id)
  return harness.client(cluster, id or 1, 99):ask("status", {}).result
end

local function restart(cluster, from_snapshot)
  if from_snapshot then
    cluster:snapshot(1)
    cluster:run(1e6)
    assert.equal(cluster:status(1).applied, status(cluster).snapshot_index)
  end
  cluster:crash(1)
  cluster:start(1)
  cluster:run(3e6)
end

local function new(limits)
  local cluster = harness.new { limits = limits }
  return cluster, harness.client(cluster, 1, 1, "ann")
end

local function outcome(client, key, command)
  local answer = client:ask("propose", { command or "x", { key = key } })
  return answer.code or answer.result
end

describe("replica: a key of a series", function ()
  it("replaces its predecessor, which is never applied again", function ()
    local cluster, ann = new()
    assert.equal(3000, #outcome(ann, A .. 1, "big"))
    for round = 1, 3 do
      assert.equal(2, outcome(ann, A .. "10.ticket"))
      assert.equal("result_lost", outcome(ann, A .. 1, "big"))
      assert.equal("result_lost", outcome(ann, A .. 9))
      assert.equal("conflict", outcome(ann, A .. 10))
      assert.equal("conflict", outcome(ann, A .. "10.ticket", "y"))
      assert.same({ 1, 190 },
        { status(cluster).keys, status(cluster).key_bytes })
      restart(cluster, round == 2)
    end
    assert.equal(2, #cluster:applied(1))
  end)

  it("must have exactly the form of one", function ()
    local cluster, ann = new()
    local keys = { A .. 5, "order.2", "order.1", A .. 0, A, A .. "1x", A .. -1,
      A .. ("9"):rep(16), "luaraft-series-a", "luaraft-series", A .. "x.9",
      "Luaraft-series-a.2", "Luaraft-series-a.1" }
    for _ = 1, 2 do
      for i, key in ipairs(keys) do
        assert.equal(i, outcome(ann, key), key)
      end
      restart(cluster, true)
    end
    outcome(ann, A .. ("9"):rep(15))
    assert.matches("at most once",
      ann:ask("propose", { "x", { key = A .. 6 } }).message)
  end)

  it("is accepted while new keys are refused", function ()
    local _, ann = new { key_bytes = 300 }
    assert.same({ 1, 2 }, { outcome(ann, A .. 1), outcome(ann, "own") })
    assert.equal("overloaded", outcome(ann, B .. 1))
    for number = 3, 20 do
      assert.equal(number, outcome(ann, A .. number))
    end
  end)

  it("lasts from its last command on, and then frees all", function ()
    local cluster, ann = new { key_expire_us = 10e6 }
    outcome(ann, A .. 1)
    outcome(ann, "own")
    cluster:run(6e6)
    outcome(ann, A .. 2)
    cluster:run(6e6)
    assert.equal("result_lost", outcome(ann, A .. 1))
    assert.equal(1, status(cluster).keys)
    cluster:run(6e6)
    ann:ask("propose", { "x" })
    assert.same({ 0, 0 }, { status(cluster).keys, status(cluster).key_bytes })
    assert.equal(5, outcome(ann, B .. 1))
    restart(cluster, true)
    assert.equal(5, outcome(ann, B .. 1))
  end)

  it("is an ordinary key before the agreement on series", function ()
    local cluster = old_log.begin(old_log.KEY_SERIES)
    local function leader()
      return harness.client(cluster, harness.leader(cluster, 3))
    end
    assert.same({ 1, 2, 1 }, { outcome(leader(), A .. 1),
      outcome(leader(), A .. 2), outcome(leader(), A .. 1) })
    assert.equal("unsupported", leader():ask("forget", { A .. 2 }).code)
    old_log.update(cluster)
    restart(cluster, true)
    assert.same({ 2, 3, 4, 2, "result_lost" }, { outcome(leader(), A .. 2),
      outcome(leader(), A .. 3), outcome(leader(), A .. 4),
      outcome(leader(), A .. 2), outcome(leader(), A .. 3) })
    cluster:run(1e6)
    for id = 1, 3 do
      assert.same({ 3, 4 }, { status(cluster, id).keys, #cluster:applied(id) })
    end
  end)

  it("counts once whichever allocation fails", function ()
    for nth = 1, 25 do
      local cluster, ann = new()
      outcome(ann, A .. 1, "big")
      cluster:fail_memory(1, nth)
      ann:send_quietly("forget", { A .. 1 })
      ann:send_quietly("propose", { "big", { key = A .. 2 } })
      cluster:run(1e6)
      cluster:fail_memory(1, 0)
      if cluster:state(1) ~= "up" then
        restart(cluster)
      end
      outcome(ann, A .. 2, "big")
      assert.equal("result_lost", outcome(ann, A .. 1, "big"))
      assert.equal(2, #cluster:applied(1))
    end
  end)

  it("agrees with a table of highest numbers, in any batches", function ()
    helper.check(40, function (random)
      local cluster, ann = new()
      local clients = { ann, harness.client(cluster, 1, 2, "bob") }
      local latest, count, series_count = {}, 0, 0
      local function expect(name, number)
        local known = latest[name]
        if not known then
          series_count = series_count + 1
        elseif number < known.number then
          return "result_lost"
        elseif number == known.number then
          return known.result
        end
        count = count + 1
        latest[name] = { number = number, result = count }
        return count
      end
      for round = 1, 8 do
        local client, expected, got = random:pick(clients), {}, {}
        for _ = 1, random:integer(1, 8) do
          local series = random:pick { A, B, "luaraft-series-." }
          local number = round + random:integer(0, 3)
          local id = client:send("propose", { "x", { key = series .. number } })
          expected[id] = expect(client.name .. series, number)
        end
        cluster:settle()
        for _, answer in ipairs(harness.answers(cluster)) do
          got[answer.id] = answer.code or answer.result
        end
        assert.same(expected, got)
        if random:integer(1, 3) == 3 then
          restart(cluster, random:integer(1, 2) == 2)
        end
        assert.equal(series_count, status(cluster).keys)
      end
    end)
  end)
end)

describe("replica: forget", function ()
  for _, key in ipairs { A .. 1, "own" } do
    it("frees the result of " .. key .. ", and keeps the key", function ()
      local cluster, ann = new()
      outcome(ann, key, "big")
      assert.is_true(ann:ask("forget", { key }).result)
      for round = 1, 3 do
        assert.equal("result_lost", outcome(ann, key, "big"))
        assert.equal(160 + #"ann" + #key, status(cluster).key_bytes)
        restart(cluster, round == 2)
      end
      assert.equal(1, #cluster:applied(1))
    end)
  end

  it("frees a result once, and gives its memory back", function ()
    local cluster, ann = new()
    outcome(ann, A .. 2, "big")
    local _, before = cluster:memory(1)
    ann:ask("forget", { A .. 2 })
    assert.is_true(select(2, cluster:memory(1)) < before - 2000)
    local last = status(cluster).last
    ann:ask("forget", { A .. 2 })
    assert.equal(last, status(cluster).last)
    outcome(ann, A .. 3)
    assert.equal(160 + #"ann" + #(A .. 3) + 1, status(cluster).key_bytes)
  end)

  it("logs nothing for another client's key, or another number", function ()
    local cluster, ann = new()
    outcome(ann, A .. 2)
    local last = status(cluster).last
    harness.client(cluster, 1, 2, "bob"):ask("forget", { A .. 2 })
    for _, key in ipairs { A .. 1, A .. 3, "none", "" } do
      assert.is_true(ann:ask("forget", { key }).result)
    end
    assert.equal(last, status(cluster).last)
    assert.equal(1, outcome(ann, A .. 2))
  end)

  it("spares a successor that reaches the log first", function ()
    local cluster, ann = new()
    outcome(ann, A .. 1)
    ann:send("propose", { "x", { key = A .. 2 } })
    ann:send("forget", { A .. 1 })
    cluster:settle()
    assert.equal(2, outcome(ann, A .. 2))
  end)

  it("needs a key, and the leader", function ()
    local cluster = harness.new { members = 3 }
    local follower = harness.client(cluster, harness.leader(cluster, 3) % 3 + 1)
    assert.equal("not_leader", follower:ask("forget", { "k" }).code)
    for _, params in ipairs { {}, { 7 }, { "a", "b" } } do
      assert.equal("malformed", follower:ask("forget", params).code)
    end
  end)
end)
