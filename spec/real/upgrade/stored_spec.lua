-- SPDX-License-Identifier: MIT
--
-- Tests what a member stores about machine versions: session limits, the
-- version history, snapshots before and after the first version, and files that
-- a machine writes itself.

local Cluster = require "spec.real.cluster"
local ledger = require "spec.real.upgrade.ledger"
local old_logs = require "spec.real.old_logs"
local raft = require "raft"
local workshop = require "spec.support.workshop"

-- This machine keeps a sum in its own file, 'path'. Its migrate multiplies the
-- sum by 10, and then hangs while the file path .. ".hang" exists.
local OWN_FILE = [[
local M = {}
M.__index = M
function M.new(path)
  local read = loadfile(path) or function () return 0, 0, 1 end
  return setmetatable({ path = path, read() }, M)
end
function M:store(sum, entry)
  self[1], self[2], self[3] = sum, entry.index or 0, entry.version or 1
  local file = assert(io.open(self.path .. ".new", "w"))
  file:write("return ", table.concat(self, ", "))
  file:close()
  assert(os.rename(self.path .. ".new", self.path))
  return sum
end
function M:opened() return self[2], self[3] end
function M:apply(n, entry) return self:store(self[1] + n, entry) end
function M:snapshot() return self[1] end
function M:digest() return self[1] end
function M:restore(sum) self:store(sum, {}) end
function M:migrate(_, _, entry)
  self:store(self[1] * 10, entry)
  while loadfile(self.path .. ".hang") do end
end
return M
]]

describe("the directory of a member", function ()
  local cluster, client, dir

  local function open(given)
    cluster = Cluster.new(given)
    client, dir = cluster:client { timeout = "60s" }, cluster:dir_of(1)
  end

  local function close()
    client:close()
    cluster:close()
  end

  before_each(function ()
    open { count = 1, member = { heartbeat = "5ms", election_timeout = "20ms",
      election_spread = "1ms" } }
  end)

  after_each(close)

  local function stop()
    cluster:kill(1)
    cluster:wait_end(1)
  end

  local function start(given)
    ledger.restart_single(cluster, given)
  end

  local function propose(command)
    return (select(2, assert(client:propose(command))))
  end

  local function encode(value)
    return (select(2, assert(raft.core.encode(value))))
  end

  local function ask(method, params)
    return raft.core.ask(dir, method, encode(params), 60e6)
  end

  local function snapshot_path(index)
    return ("%s/snapshot-%016d"):format(dir, index)
  end

  local function await_snapshot(number)
    ledger.await(cluster, number)
    local index = cluster:status(1).machine_version_index
    cluster:wait("a snapshot", function ()
      return (cluster:status(1) or {}).snapshot_index == index
    end)
    return snapshot_path(index)
  end

  it("has the session limits of the version, not of the member", function ()
    local path = ledger.write(cluster, 1)
    local function sessions_after(more)
      cluster:leader()
      for _ = 1, more do
        assert(ask("open_session", {}))
      end
      return cluster:status(1).sessions
    end
    start { machine = path, limits = { sessions = 4 } }
    assert.equal(4, sessions_after(5))
    start { machine = path, limits = { sessions = 9 } }
    assert.equal(4, sessions_after(1))
    cluster:wait("a warning", function ()
      return cluster:log_of(1):find "limit sessions is 4 by version 1, not 9"
    end)
    assert(ledger.upgrade(cluster, { machine = path,
      limits = { sessions = 2 } }))
    assert.equal(2, sessions_after(0))
    await_snapshot(2)
    start { machine = path }
    assert.equal(2, sessions_after(3))
  end)

  it("restores more sessions than the member's own limit", function ()
    local path = ledger.write(cluster, 1)
    start { machine = path, limits = { sessions = 1 } }
    ledger.await(cluster, 1)
    assert(ledger.upgrade(cluster, { machine = path,
      limits = { sessions = 3 } }))
    for _ = 1, 3 do
      assert(ask("open_session", {}))
    end
    assert(ledger.upgrade(cluster, { machine = ledger.write(cluster, 3) }))
    await_snapshot(3)
    assert.equal(3, cluster:status(1).sessions)
    start { machine = path, limits = { sessions = 1 } }
    cluster:ready()
    assert.equal(3, cluster:status(1).sessions)
  end)

  it("keeps results above the member's entry_bytes", function ()
    local given = { limits = { entry_bytes = "4KiB" },
      machine = workshop.write(workshop.around "return ('x'):rep(5000)",
        dir .. ".lua") }
    start(given)
    ledger.await(cluster, 1)
    local request = { "a", assert(ask("open_session", {})), 1, 1 }
    assert.equal(5000, #assert(ask("propose", request)))
    assert.equal(5000, #assert(ask("propose", request)))
  end)

  it("gets no entry for an invalid upgrade", function ()
    start { machine = ledger.write(cluster, 1) }
    propose "a"
    local last, code = cluster:status(1).last, encode { name = "x" }
    for _, case in ipairs {
      { "invalid", 7 }, { "invalid", { replaces = 1 } },
      { "invalid", { code = code .. "x" } },
      { "invalid", { code = code, timeout_us = 0 } },
      { "invalid", { code = code, limits = { reads = 1 } } },
      { "invalid", { code = code, force = true } },
      { "conflict", { code = code, replaces = 2 } },
      { "too_large", { code = encode { name = ("x"):rep(2 ^ 20 - 100) } } },
      { "unsupported", { code = encode { name = "x", semantics = 99 } } },
    } do
      assert.equal(case[1], select(3, ask("upgrade", { case[2] })))
    end
    assert.equal(last, cluster:status(1).last)
  end)

  it("keeps the latest 1024 earlier versions #full", function ()
    start { machine = ledger.write(cluster, 1) }
    propose "a"
    for number = 2, 1030 do
      assert(ledger.upgrade(cluster,
        { machine = ledger.write(cluster, number) }))
    end
    local earlier = assert(ask("version", {})).earlier
    assert.same({ 1024, 6, 1029 },
      { #earlier, earlier[1].number, earlier[1024].number })
  end)

  it("passes its versions on to a recovered cluster", function ()
    close()
    open { count = 2 }
    cluster.member.machine = ledger.write(cluster, 1)
    cluster:start_all()
    ledger.await(cluster, 1)
    propose "a"
    assert(ledger.upgrade(cluster, { machine = ledger.write(cluster, 2) }))
    await_snapshot(2)
    local before = assert(ask("version", {}))
    stop()
    cluster:kill(2)
    cluster:wait_end(2)
    assert(os.rename(dir, dir .. ".old"))
    assert(raft.recover { dir = dir .. ".old", into = dir, lost = { 2 },
      accept_loss = true })
    start { machine = ledger.write(cluster, 3) }
    client:close()
    client = cluster:client { timeout = "60s" }
    local answer = propose "b"
    assert.same({ 2, 2 }, { answer[2], answer[4] })
    assert.same(before, (ask("version", {})))
  end)

  it("never starts from a snapshot older than version 1", function ()
    local path = ledger.write(cluster, 1)
    old_logs.install(cluster, "ledger")
    local old = snapshot_path(9)
    assert.equal(0, Cluster.sh(("cp %s %s.copy"):format(old, dir)))
    start { machine = path }
    local new = await_snapshot(1)
    cluster:wait("the older one to be removed", function ()
      return Cluster.sh("test -e " .. old) ~= 0
    end)
    stop()
    assert(os.rename(dir .. ".copy", old))
    workshop.write("damaged", new)
    start { machine = ledger.write(cluster, 2) }
    assert.equal(1, propose("b")[2])
    cluster:wait("a warning", function ()
      return cluster:log_of(1):find "older than version 1"
    end)
  end)

  it("decides whether converted files of a machine count", function ()
    local path = cluster.dir .. "/sum"
    local member = { sandbox = false, machine_options = path,
      machine = workshop.write(OWN_FILE, cluster.dir .. "/one.lua") }
    local second = workshop.write(OWN_FILE .. "\n", cluster.dir .. "/two.lua")
    start(member)
    assert.equal(1, propose(1))
    -- Kill the member after migrate has changed the file, but before the
    -- upgrade is accepted or refused.
    workshop.write("", path .. ".hang")
    local command = assert(io.popen(("%s upgrade %s --dir %s 2>&1"):format(
      Cluster.COMMAND, second, dir)))
    cluster:wait("the conversion", function () return dofile(path) == 10 end)
    stop()
    command:read "*a"
    command:close()
    os.remove(path .. ".hang")
    start(member)
    assert.equal(2, propose(1))
    -- Kill the member after a successful upgrade and one command. Delete the
    -- snapshot that it took at the upgrade, and restart the member.
    assert(ledger.upgrade(cluster, { machine = second }))
    local snapshot = await_snapshot(2)
    assert.equal(21, propose(1))
    stop()
    assert(os.remove(snapshot))
    start(member)
    assert.equal(22, propose(1))
    assert.equal(2, select(3, dofile(path)))
  end)
end)
