-- SPDX-License-Identifier: MIT
--
-- Benchmarks run through all their phases. No time is checked.

local Cluster = require "spec.real.cluster"

describe("scripts/bench snapshots #once #full", function ()
  local function assert_complete(words)
    local code, out = Cluster.sh("scripts/bench snapshots " .. words)
    assert.equal(0, code, out)
    local with, without = out:match "^(.*)the same without snapshots(.*)$"
    for _, phase in ipairs { "written, 64 at a time", "saved",
                             "sent and installed", "saved routinely, 64" } do
      assert.matches("\n  " .. phase .. " +[%d.]+ +%d+ +[%d.]+\n", with)
    end
    assert.matches("\n  changed, 64 at a time +[%d.]+ +%d+ +[%d.]+\n", without)
    assert.matches("longest sync of each member's log: [%d.]+,", without)
  end

  it("prints the longest wait with and without snapshots", function ()
    assert_complete "100 100000"
  end)

  it("takes a size of segments", function ()
    assert_complete "100 100000 compact 2"
  end)
end)

describe("scripts/bench sim #once #full", function ()
  it("prints the events per second of a dense scenario", function ()
    local code, out = Cluster.sh "scripts/bench sim"
    assert.equal(0, code, out)
    local operations = out:match "\n  dense +%d+ +%d+ +%d+ +([%d.]+)\n"
    assert.is_true(tonumber(operations) > 20, out) -- per simulated second
    assert.matches("everything.lua +[%d.]+ +[%d.]+ s\n  template +%d", out)
  end)
end)

describe("scripts/bench counts #once #full", function ()
  it("prints a count beside the recorded one", function ()
    local code, out = Cluster.sh "scripts/bench counts kv"
    assert.equal(0, code, out)
    local file = assert(io.open "scripts/bench.d/counts/recorded.txt")
    local recorded = file:read "*a":match "kv (%d+)"
    file:close()
    assert.matches("\nkv +a put of raft.kv +[1-9]%d+ +" .. recorded .. " ", out)
  end)
end)

describe("scripts/bench pgbench #once #full", function ()
  it("prints both throughputs, and the version of PostgreSQL", function ()
    local code, out = Cluster.sh "scripts/bench pgbench"
    assert.equal(0, code, out)
    assert.matches("PostgreSQL [%d.]+\n", out)
    assert.matches("with add +[1-9][%d.]+ +[1-9][%d.]+ ", out)
    assert.matches("then update +[1-9][%d.]+ +[1-9][%d.]+ ", out)
  end)
end)

describe("scripts/bench nats #once #full", function ()
  it("prints three ratios, and says that NATS does not sync", function ()
    local code, out = Cluster.sh "scripts/bench nats unsynced 1"
    assert.equal(0, code, out)
    assert.matches("NATS [%d.]+ does not sync before it answers", out)
    for _, name in ipairs { "raft.kv", "store", "queue" } do
      assert.matches(name .. " per second[^\n]* [1-9][%d.]+ +[1-9][%d.]+ ", out)
    end
  end)
end)

describe("scripts/bench records #once #full", function ()
  it("gets the same answers from Tarantool in each row", function ()
    local code, out = Cluster.sh "scripts/bench records 5000"
    assert.equal(0, code, out)
    assert.equal(9, select(2, out:gsub(" to %S+%)\n", "")), out)
    assert.matches("a restart, ms +[1-9][%d.]+ +[1-9]", out)
    assert.matches("and 5 words, us +[1-9]", out)
  end)
end)

describe("scripts/bench rollback #once #full", function ()
  it("prints the cost of each handler with and without it", function ()
    local code, out = Cluster.sh "scripts/bench rollback 1"
    assert.equal(0, code, out)
    assert.equal(5, select(2, out:gsub("%a +[%d.]+ +[%d.]+ +[%d.]+\n", "")))
  end)
end)

describe("scripts/bench services #once #full", function ()
  it("prints the cost of each command at two sizes", function ()
    local code, out = Cluster.sh "scripts/bench services costs 1000"
    assert.equal(0, code, out)
    local usual, large = out:match " 1000 keys(.*) 10000 keys(.*)$"
    for _, name in ipairs { "set", "put", "permit", "acquire" } do
      assert.matches("\n  " .. name .. " +[%d.]+ +[%d.]+\n", usual)
    end
    assert.matches("\n  set +[%d.]+ +[%d.]+\n  put ", large)
  end)
end)

describe("scripts/bench overload #once #full", function ()
  it("prints a row for each kind of call, system and load", function ()
    local code, out = Cluster.sh "scripts/bench overload 1"
    assert.equal(0, code, out)
    for _, row in ipairs { "queries +luaraft", "queries +etcd",
                           "commands +luaraft", "commands +etcd" } do
      for _, factor in ipairs { "1%.3", "3", "10" } do
        assert.matches("\n" .. row .. " +" .. factor
          .. " +[1-9]%d* +%d+ +%d+ %% [over %d.]+ s", out)
      end
    end
  end)
end)

describe("scripts/bench overload with clients #once #full", function ()
  it("prints the rows that its words select", function ()
    local code, out = Cluster.sh(
      "scripts/bench overload 1 clients batch ten cancel 1.5x")
    assert.equal(0, code, out)
    local rows, row = {}, "\n(%a+) +batch +ten +cancel +1%.5x +[1-9]%d* +%d+,"
    for name in out:gmatch(row) do
      rows[#rows + 1] = name
    end
    assert.same({ "javascript", "asyncio" }, rows)
    assert.equal(2, (Cluster.sh "scripts/bench overload 1 clients eleven"))
  end)
end)
