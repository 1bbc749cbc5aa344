-- SPDX-License-Identifier: MIT
--
-- The last used block of a real member's log goes bad. The member must stop,
-- and each way on that its message names must work.

local Cluster = require "spec.real.cluster"
local input = require "raft.internal.support.input"
local raft = require "raft"

local LOST = "the log lacks applied entry %d+, and ends at %d+: replace the"
  .. " member, run luaraft recover, or remove the file results to accept"

describe("a log that has lost applied entries", function ()
  local cluster, dir

  local function call(method, ...)
    local client = cluster:client()
    local ok, result = client[method](client, { ... })
    client:close()
    assert(ok, result)
    return result
  end

  local function stop(id)
    cluster:kill(id, "TERM")
    cluster:wait_end(id)
  end

  -- Leaves member 1 stopped, with "kept" in its log, but without "lost".
  local function begin(count)
    cluster = Cluster.new { count = count, member = { machine = "raft.kv",
      limits = { segment_bytes = 65536 } } }
    dir = cluster:dir_of(1)
    cluster:start_all()
    cluster:ready()
    call("propose", "set", "k", "kept")
    call("propose", "set", "k", "lost")
    cluster:settle()
    stop(1)
    assert.equal(0, (cluster:luaraft("wal verify --dir %s", dir)))
    local path = dir .. "/log-0000000001"
    local bytes = assert(input.read(path))
    local from = math.floor(bytes:find("lost", 1, true) / 512) * 512
    local file = assert(io.open(path, "r+b"))
    file:seek("set", from)
    file:write(("?"):rep(#bytes - from))
    file:close()
    -- After this exit code, the units for systemd do not restart a member.
    local code, _, err = cluster:luaraft("serve raft.kv --dir %s", dir)
    assert.equal(6, code, err)
    assert.matches(LOST, err)
  end

  after_each(function ()
    cluster:close()
  end)

  it("fails wal verify, until the operator accepts the loss", function ()
    begin(1)
    local code, out, err = cluster:luaraft("wal verify --dir %s", dir)
    assert.equal(1, code)
    assert.matches("1 damaged", out)
    assert.matches(LOST .. " the loss %(rolled_back%)", err)
    -- The operator must be able to see what is left.
    assert.equal(0, (cluster:luaraft("wal dump --dir %s", dir)))
    assert.matches("kept", (select(2, cluster:luaraft("state --dir %s", dir))))
    assert(os.remove(dir .. "/results"))
    assert.equal(0, (cluster:luaraft("wal verify --dir %s", dir)))
    cluster:start(1)
    assert.equal("kept", call("query", "get", "k"))
  end)

  it("is recovered as advised, although its member is the only one", function ()
    begin(1)
    local _, advice = cluster:luaraft("recover --dir %s", dir)
    assert.matches("its log has lost applied entries, up to %d+", advice)
    local code, _, err = cluster:luaraft("%s",
      advice:match "\n  luaraft (recover [^\n]+)")
    assert.equal(0, code, err)
    assert(os.rename(dir, dir .. ".old"))
    assert(os.rename(dir .. ".new", dir))
    cluster:start(1)
    assert.equal("kept", call("query", "get", "k"))
  end)

  it("is no part of a majority, and the others have its entries", function ()
    begin(3)
    assert.equal("lost", call("query", "get", "k"))
    stop(2)
    stop(3)
    local dirs = { dir, cluster:dir_of(2) }
    local _, found = assert(raft.recover { dir = dirs })
    assert.same({ false, 2 }, { found.majority, found.best.member })
    dirs[3] = cluster:dir_of(3)
    assert.is_true(select(2, assert(raft.recover { dir = dirs })).majority)
  end)
end)
