-- SPDX-License-Identifier: MIT
--
-- Tests what operators can do with a member that takes interim snapshots.

local Cluster = require "spec.real.cluster"
local command_line = require "spec.support.command_line"
local connection = require "raft.internal.member.admin.connection"
local core = require "raft.core"
local log_replay = require "raft.internal.member.log_replay"
local raft = require "raft"
local dry_run = require "raft.internal.member.upgrade.trial.dry_run"
local remote_log = require "raft.internal.member.admin.remote_log"
local request = require "raft.internal.member.admin.request"
local workshop = require "spec.support.workshop"

local COUNTER = [[
local M = {}
M.__index = M
function M.new() return setmetatable({ count = 0 }, M) end
function M:apply()
  for _ = 1, 100000 do end
  self.count = self.count + 1
  return self.count
end
function M:snapshot() return self.count end
function M:restore(count) self.count = count end
%s
return M
]]

local FILL = "local t = {} for i = 1, 200 do t[i] = ('x'):rep(1e5) .. i end"

describe("a member with interim snapshots #slow", function ()
  local folder, dir, address, given, node, client, count

  local function open()
    node = assert(raft.node(given))
    client = assert(raft.client { address, timeout = "60s" })
  end

  local function close()
    client:close()
    node:close()
  end

  local function serve(method, sandbox)
    folder, address = Cluster.folder(), Cluster.host() .. ":7101"
    dir = folder .. "/data"
    given = { dir = dir, sandbox = sandbox, memory = "8MiB",
      machine = workshop.write(COUNTER:format(method or ""),
        folder .. "/counter.lua"),
      limits = { snapshot_work = "1us", retained_entries = 2,
        segment_bytes = "16KiB", batch_bytes = "4KiB", entry_bytes = "2KiB" } }
    assert(raft.init { id = 1, dir = dir, members = { address },
      limits = given.limits })
    open()
  end

  local function need(...)
    return (select(2, assert(...)))
  end

  local function status()
    return need(request.at(dir, nil, "status", {}, 60 * 1000 * 1000))
  end

  local function propose(times)
    for _ = 1, times do
      count = need(client:propose(("x"):rep(1000)))
    end
  end

  -- Proposes until there are two more snapshots, so that older ones are gone.
  local function work()
    local wanted = status().snapshots_taken + 2
    repeat
      propose(1)
      assert(count < 100000, "no snapshot was taken")
    until status().snapshots_taken >= wanted
  end

  local function snapshot()
    return need(raft.admin(dir):snapshot()).index
  end

  after_each(function ()
    close()
    Cluster.sh("rm -r " .. folder)
  end)

  it("keeps the past since its regular snapshot, across a restart", function ()
    serve()
    propose(40)
    local regular = snapshot()
    work()
    close()
    Cluster.sh(("cp %s/snapshot-0* %s"):format(dir, folder))
    open()
    work()
    close()
    -- As after a crash before the replaced snapshot was deleted.
    Cluster.sh(("cp %s/snapshot-0* %s"):format(folder, dir))
    open()
    work()
    assert.equal(40, need(raft.state.read { dir = dir, at = regular }).value)
    assert.equal(count, need(raft.state.read { dir = dir }).value)
    local copy = remote_log.open(connection.new(dir), folder, status())
    assert.equal(regular, copy:starts(status())[1])
    copy.survey:close()
  end)

  it("shortens its log right after a start from one", function ()
    serve()
    propose(60)
    work()
    close()
    given.limits.retained_entries = count - 30
    open()
    propose(1)
    snapshot()
    work()
    assert.is_true(need(raft.state.read { dir = dir }).oldest > 0)
  end)

  it("does not take a snapshot away from a replay", function ()
    serve()
    propose(1)
    for _ = 1, 60000 do
      if status().snapshots_taken > 0 then
        break
      end
      core.poll({}, {}, 1000)
    end
    local early, late = need(raft.inspect(dir)), need(raft.inspect(dir))
    local gone = late.snapshots[#late.snapshots].index
    local start = table.remove(log_replay.starts(early))
    work()
    assert.is_string((select(2, log_replay.snapshot(early, start))))
    assert.is_true(table.remove(log_replay.starts(late)) < gone)
  end)

  it("refuses no operator's snapshot because of one", function ()
    serve()
    propose(1)
    local index = snapshot()
    assert.equal(index - 2, status().log_base)
    assert.equal(2, status().snapshots_taken)
  end)

  it("takes none if the machine stores its own state", function ()
    serve("function M:opened() return 0 end", false)
    propose(20)
    snapshot()
    assert.equal(1, status().snapshots_taken)
  end)

  for semantics, interims in pairs { [4] = 0, [5] = 1 } do
    it(("takes %d by default after 5 s under semantics %d #once"):format(
      interims, semantics), function ()
      serve(("require 'raft.semantics_%d' function M:apply()"
        .. " os.execute 'sleep 5.1' return 1 end"):format(semantics), false)
      close()
      given.limits.snapshot_work = nil
      open()
      propose(1)
      snapshot()
      assert.equal(interims + 1, status().snapshots_taken)
    end)
  end

  it("keeps a restored one as its regular snapshot", function ()
    serve()
    work()
    close()
    local index = table.remove(need(raft.inspect(dir)).snapshots).index
    local file = ("%s/snapshot-%016.0f"):format(dir, index)
    dir = folder .. "/new"
    given.dir = dir
    assert(raft.backup.restore { file = file, dir = dir, id = 1,
      members = { address }, limits = given.limits })
    open()
    work()
    assert.equal(index, need(raft.state.read { dir = dir }).oldest)
  end)

  for name, mistake in pairs { fails = "error 'no'", overflows = FILL } do
    local opt_out = mistake == FILL and workshop.NO_ROLLBACK or "" -- no credit
    it("starts from its log if restore() " .. name, function ()
      serve(opt_out
        .. ("function M:restore() self.count = -9 %s end"):format(mistake))
      work()
      close()
      open()
      assert.equal(count + 1, need(client:propose "x"))
    end)

    for _, base in ipairs { "the log", "a regular one" } do
      it(("replays from %s if restore() %s"):format(base, name), function ()
        serve(opt_out .. ([[
          function M:restore(n) self.count = n if n > 40 then %s end end
          function M:query() %s end]]):format(mistake, FILL))
        propose(40)
        if base ~= "the log" then
          snapshot()
        end
        work()
        assert.equal("apply_failed", (select(3, client:query "q")))
        assert.equal(count + 1, need(client:propose "x"))
        local found = need(raft.state.read { dir = dir, memory = "8MiB" })
        assert.equal(count + 1, found.value)
        local new = { commands = 1, memory = 8 * 2 ^ 20,
          machine = workshop.write(COUNTER:format "", folder .. "/new.lua") }
        assert.equal(0, need(dry_run.run(dir, new)).differing)
      end)
    end
  end

  it("goes on without them if snapshot() fills the memory", function ()
    serve(("function M:snapshot() %s end"):format(FILL))
    propose(10)
    assert.same({ 10, 1 }, { count, status().snapshots_failed })
    assert.matches("needs more than its limit", status().snapshot_error)
  end)

  it("keeps none that is known to change the state", function ()
    serve [[
      function M:apply()
        for _ = 1, 100000 do end
        self.box = self.box or setmetatable({}, { __index = { size = 7 } })
        return self.box.size
      end
      function M:snapshot() return { self.box } end
      function M:restore(saved) self.box = saved[1] end]]
    repeat
      propose(1)
      local now = status()
    until now.snapshots_taken + now.snapshots_failed > 0
    close()
    open()
    assert.equal(7, need(client:propose "x"))
    assert.is_number(snapshot())
  end)

  it("has its replays shown on stderr, if they are long", function ()
    serve()
    close()
    given.limits.snapshot_work = "1h"
    open()
    propose(30)
    local now, ahead = core.now, 0
    finally(function () core.now = now end)
    function core.now()
      ahead = ahead + 500 * 1000
      return now() + ahead
    end
    local code, out, err = command_line.run({ "state", "--dir", dir }, raft)
    assert.same({ 0, "30\n" }, { code, out })
    assert.matches("^luaraft state: at entry %d+ of %d+\n", err)
    code, out, err = command_line.run({ "upgrade", given.machine, "--dir", dir,
      "--dry-run", "--json" }, raft)
    assert.same({ 0, "{" }, { code, out:sub(1, 1) })
    assert.matches("^luaraft upgrade: at entry %d+ of %d+\n", err)
  end)
end)
