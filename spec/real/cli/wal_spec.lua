-- SPDX-License-Identifier: MIT
--
-- Tests luaraft wal on the directory of a running member, on a compacted log,
-- and on a damaged log.

local Cluster = require "spec.real.cluster"
local json = require "raft.internal.support.json"
local raft = require "raft"

local LUA = rawget(_G, "jit") and "luajit" or "lua" .. _VERSION:match "%d.%d"
local LIMITS = { segment_bytes = "16KiB", batch_bytes = "8KiB",
  entry_bytes = "4KiB", append_bytes = "4KiB", snapshot_bytes = "24KiB",
  retained_entries = 2 }

describe("luaraft wal #once", function ()
  local cluster, at

  local function luaraft(format, ...)
    return Cluster.sh(LUA .. " scripts/luaraft wal --dir "
      .. format:format(...))
  end

  local function flip(path, offset)
    local file = assert(io.open(path, "r+b"))
    file:seek("set", offset)
    local byte = file:read(1):byte()
    file:seek("set", offset)
    file:write(string.char((byte + 1) % 256))
    file:close()
  end

  -- Takes a snapshot, so that the next few entries trigger no automatic one.
  local function snapshot()
    cluster:wait("a snapshot of the whole log", function ()
      raft.admin(at):snapshot()
      local status = cluster:status(1)
      return status.snapshot_index == status.last
    end)
  end

  lazy_setup(function ()
    cluster = Cluster.new { count = 1, member = { machine = "raft.kv",
      limits = LIMITS } }
    at = cluster:dir_of(1)
    cluster:start_all()
    cluster:ready()
    local client = cluster:client()
    for i = 1, 150 do
      assert(client:propose { "set", "x" .. i % 5, ("v"):rep(600) })
    end
    cluster:close_last(client)
    snapshot()
  end)

  lazy_teardown(function ()
    cluster:close()
  end)

  it("reads a directory in use, and names the process", function ()
    local code, text = luaraft("%s", at)
    assert.equal(0, code, text)
    assert.truthy(text:find("in use by process " .. cluster.pids[1], 1, true),
      text)
    assert.truthy(text:find "snapshot%-%d+ +1%-%d+ ", text)
    code, text = luaraft("%s verify", at)
    assert.equal(0, code, text)
    assert.truthy(text:find "with [1-9]%d* blocks: all intact\n$", text)
  end)

  it("reads while the log is being written, without false alarm", function ()
    local client = cluster:client()
    local pending = 0
    for _ = 1, 40 do
      for i = 1, 5 do
        pending = pending + 1
        client:propose({ "set", "y" .. i, ("w"):rep(900) }, function ()
          pending = pending - 1
        end)
      end
      local ok, found = raft.inspect(at, { blocks = true })
      assert.is_true(ok)
      assert.same({}, found.problems)
      client:step "1ms"
    end
    while pending > 0 do
      client:step "100ms"
    end
    cluster:close_last(client)
  end)

  it("shows that a compacted log begins after its snapshot", function ()
    snapshot()
    local client = cluster:client()
    for _ = 1, 2 do
      assert(client:propose { "set", "y1", ("w"):rep(900) })
    end
    cluster:close_last(client)
    local ok, found = raft.inspect(at)
    assert.is_true(ok)
    assert.is_true(found.log.base > 1)
    assert.is_true(found.snapshots[#found.snapshots].index >= found.log.base)
    local code, text = luaraft("%s dump --from %.0f --to %.0f", at,
      found.log.last - 2, found.log.last - 1) -- the last entry closes a session
    assert.equal(0, code)
    local indexes = {}
    for line in text:gmatch "[^\n]+" do
      local good, entry = json.decode(line)
      assert.is_true(good)
      assert.same({ "set", ("w"):rep(900) }, { entry.value[1],
        entry.value[3] })
      indexes[#indexes + 1] = entry.index
    end
    assert.same({ found.log.last - 2, found.log.last - 1 }, indexes, text)
  end)

  it("lists the current entries after segments were removed", function ()
    local ok, found = raft.inspect(at)
    assert.is_true(ok)
    local oldest = at .. "/" .. found.segments[1].name
    local client = cluster:client()
    cluster:wait("the oldest segment to go", function ()
      assert(client:propose { "set", "z", ("w"):rep(900) })
      local file = io.open(oldest)
      return not file or file:close() and nil
    end)
    snapshot()
    assert(client:propose { "set", "z", 1 })
    cluster:close_last(client)
    local last = select(2, raft.inspect(at)).log.last
    local values = {}
    -- Closing the client ends its session, which appends one more entry. So the
    -- last command is at index last - 1.
    assert(found:each({ from = last - 1 }, function (entry)
      values[#values + 1] = entry.kind == "command" and entry.value[2] or nil
    end))
    assert.equal("z", values[#values])
  end)

  it("reports a damaged snapshot with file and offset", function ()
    cluster:kill(1, "TERM") -- no file may change while it is copied
    cluster:wait_end(1)
    local copy = cluster.dir .. "/copy"
    os.execute(("cp -r %s %s"):format(at, copy))
    local ok, found = raft.inspect(copy)
    assert.is_true(ok)
    assert.is_nil(found.holder)
    local name = found.snapshots[1].name
    flip(copy .. "/" .. name, 512 + 100)
    local code, text = luaraft("%s list", copy)
    assert.equal(0, code, "a list does not read the blocks: " .. text)
    code, text = luaraft("%s verify", copy)
    assert.equal(1, code)
    assert.truthy(text:find(name .. ": the block at offset 512 is damaged", 1,
      true), text)
    -- Without the snapshot, the entries that were removed from the start of the
    -- log are lost.
    os.execute(("rm %s/snapshot-*"):format(copy))
    code, text = luaraft("%s", copy)
    assert.equal(1, code)
    assert.truthy(text:find("and no snapshot covers the entries before it", 1,
      true), text)
  end)

  it("reports a snapshot from another directory", function ()
    local copy = cluster.dir .. "/foreign"
    local other = Cluster.folder()
    os.execute(("cp -r %s %s"):format(at, copy))
    assert(raft.init { id = 1, dir = other .. "/d", members = { "a:1" } })
    os.execute(("cp %s/d/log-* %s; rm %s/log-00000000[1-9]*; rm -r %s"):format(
      other, copy, copy, other))
    local ok, found = raft.inspect(copy)
    assert.is_true(ok)
    local text = {}
    for i, one in ipairs(found.problems) do
      text[i] = one.message
    end
    assert.truthy(table.concat(text, "\n"):find("made elsewhere", 1, true))
  end)
end)
