-- SPDX-License-Identifier: MIT
--
-- Tests the level that a driver claims for its transactions, and rollbacks.

local Cluster = require "spec.real.cluster"
local Runs = require "spec.real.chaos_runs"
local chaos = require "raft.chaos"
local check = require "raft.check"
local enough = require "spec.real.enough"
local raft = require "raft"

local unpack = rawget(table, "unpack") or rawget(_G, "unpack")

describe("a driver with transactions #once", function()
  local runs

  before_each(function()
    runs = Runs.new()
  end)

  after_each(function()
    runs:close()
  end)

  local function service(call, isolation)
    return { name = "mine", call = call, isolation = isolation,
      start = function()
        return { "sleep", "1000" }
      end,
      ready = function()
        return true
      end }
  end

  it("reports a rollback, which is not tried again", function()
    local calls, seen = 0, nil
    local result = chaos.run(raft.scenario { members = 1,
      driver = service(function(conn)
        calls = calls + 1
        conn:rollback "a conflict"
      end),
      run = function(cluster)
        seen = { cluster:client():try("propose", { "txn", {} }) }
      end }, { dir = runs.dir })
    assert.is_true(result.ok)
    assert.same({ 1, "a conflict", "rollback" }, { calls, seen[2], seen[3] })
  end)

  -- Returns the 'call' of a database in this process. It rolls every third
  -- transaction that appends back. With the flaw "leak", it applies that
  -- nevertheless; with "loss", it acknowledges that without applying it.
  local function database(flaw)
    local lists, count = {}, 0
    return function(conn, command)
      local reads, after, has_append = {}, {}, false
      for _, step in ipairs(command[2]) do
        local list = { unpack(after[step[2]] or lists[step[2]] or {}) }
        if step[1] == "r" then
          reads[#reads + 1] = list
        else
          list[#list + 1], after[step[2]], has_append = step[3], list, true
        end
      end
      count = count + 1
      local is_hit = has_append and count % 3 == 0
      if not is_hit or flaw == "leak" then
        for key, list in pairs(after) do
          lists[key] = list
        end
      end
      if is_hit and flaw ~= "loss" then
        conn:rollback()
      end
      return reads
    end
  end

  local function run(made, concurrency, workload)
    workload = workload or raft.workload.list_append
    return enough.run({ calls = 300 }, raft.scenario { members = 1,
      driver = made, concurrency = concurrency,
      workload = workload { pause = "2ms", timeout = "30s",
        converge = "100ms" },
    }, { dir = runs.dir })
  end

  it("passes at its level, with rollbacks as failures", function()
    local result = run(service(database(), "strict-serializable"))
    assert.is_true(result.ok, tostring(result))
    assert.matches(" [1-9]%d* failed, 0 unknown", tostring(result))
  end)

  it("is asked again for a final read that it rolls back", function()
    local call, is_due = database(), false
    local result = run(service(function(conn, command)
      is_due = not is_due
      if is_due then
        conn:rollback()
      end
      return call(conn, command)
    end, "serializable"))
    assert.is_true(result.ok, tostring(result))
  end)

  it("fails if a rollback has an effect", function()
    assert.matches("not read%-committed: G1a",
      run(service(database "leak", "read-committed")).violation.text)
  end)

  it("fails at the weakest level if it loses an append", function()
    local result = run(service(database "loss", "read-uncommitted"))
    assert.matches("not read%-uncommitted: lost%-append", result.violation.text)
    assert.equal(1, #result.detail.counterexample.operations)
  end)

  it("has no verdict if it claims nothing", function()
    local result = run(service(database "leak"))
    assert.is_nil(result.violation)
    assert.matches("not judged.*the strongest level that held is"
      .. " read%-uncommitted; the next one forbids G1a", result.unknown)
  end)

  local it_postgres = Cluster.sh("command -v initdb"
    .. " || ls /usr/lib/postgresql/*/bin/initdb") == 0 and it or pending

  it_postgres("#full keeps the level that it claims on PostgreSQL", function()
    local result = run({ "postgres",
      options = { isolation = "repeatable read" } }, 10)
    assert.is_true(result.ok, tostring(result))
    assert.equal("snapshot-isolation", result.detail.isolation)
    assert.matches(" [1-9]%d* failed", tostring(result))
  end)

  for _, row in ipairs {
    { "read committed", keeps = "read-committed",
      breaks = "snapshot-isolation" },
    { "repeatable read", keeps = "snapshot-isolation",
      breaks = "serializable" },
    { "serializable", keeps = "serializable" },
  } do
    it_postgres("#full keeps its level on PostgreSQL's registers: " .. row[1],
        function()
      local function is_broken(history)
        return check.transactions(history, { isolation = row.breaks }).valid
          == false
      end
      local result = enough.run({ calls = 300,
        history = row.breaks and is_broken }, raft.scenario { members = 1,
        driver = { "postgres", options = { isolation = row[1] } },
        workload = raft.workload.rw_register { pause = "2ms", timeout = "30s" },
      }, { dir = runs.dir })
      assert.is_true(result.ok, tostring(result))
      assert.equal(row.keeps, result.detail.isolation)
      if row.breaks then
        assert.is_true(is_broken(result.history))
      else
        assert.matches(" [1-9]%d* failed", tostring(result))
      end
    end)
  end

  local it_etcd = Cluster.sh "command -v etcd" == 0 and it or pending

  it_etcd("#full is strictly serializable on etcd's registers", function()
    local result = run("etcd", 5, raft.workload.rw_register)
    assert.is_true(result.ok, tostring(result))
    assert.equal("strict-serializable", result.detail.isolation)
  end)
end)
