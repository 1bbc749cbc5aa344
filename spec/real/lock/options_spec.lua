-- SPDX-License-Identifier: MIT
--
-- luaraft lock --count and --every, and luaraft locks.

local Cluster = require "spec.real.cluster"
local Rig = require "spec.real.lock.rig"
local json = require "raft.internal.support.json"
local raft = require "raft"
local shell = require "raft.internal.support.shell"

describe("luaraft lock", function ()
  local rig

  local function run(command)
    return rig:status(rig:spawn(command))
  end

  local function await_rows(prefix, count)
    rig:wait("rows of the list", function ()
      local _, page = assert(rig.client:query { "locks", prefix })
      return #page.rows == count
    end)
  end

  lazy_setup(function () rig = Rig.new() end)
  after_each(function () rig:clear() end)
  lazy_teardown(function () rig:close() end)

  it("runs --count commands at once, as luaraft locks shows", function ()
    local children = {}
    for i = 1, 3 do
      children[i] = rig:spawn(("exec luaraft lock two --count 2 --owner h%d"
        .. " -- sh -c 'echo > %d.is; read x'"):format(i, i))
      await_rows("two", i)
    end
    assert.equal("exit 0", run "luaraft locks tw > list.is")
    local rows = {}
    for line in rig:read "list.is":gmatch "[^\n]+" do
      local _, row = assert(json.decode(line))
      rows[#rows + 1] = row.owner .. " " .. row.state
    end
    assert.same({ "h1 holds", "h2 holds", "h3 waits" }, rows)
    assert.equal("", rig:read "3.is")
    children[2]:write "\n"
    rig:line "3"
    rig:rob "two"
    assert.equal("exit 75", rig:status(children[1]))
    children[3]:write "\n"
    assert.equal("exit 0", rig:status(children[3]))
  end)

  it("runs once in a period, even if the command fails", function ()
    local every = "luaraft lock cron --every 36500d "
    local first = rig:spawn(every
      .. "-- sh -c 'echo $LUARAFT_LOCK_PERIOD > 1.is; read x; exit 9'")
    assert.equal("0", rig:line "1")
    assert.equal("exit 76", run(every .. "-- true"))
    first:write "\n"
    assert.equal("exit 9", rig:status(first))
    assert.equal("exit 0", run(every .. "--skip-code 0 -- false"))
    assert.equal("", rig:read "out")
    rig:type(every .. "-- true; echo $? > 2.is")
    rig:sees 'skipped: "[^"]*" has claimed this period of "cron" at 2'
    assert.equal("76", rig:line "2")
  end)

  it("gives a period back if the command was not started", function ()
    local every = "exec luaraft lock busy --every 36500d "
    assert(rig.client:propose { "acquire", "busy", "ann", "1h" })
    assert.equal("exit 1", run(every .. "--wait 0s -- true"))
    local waiter = rig:spawn(every .. "-- true")
    await_rows("busy", 3)
    shell.run("kill %d", waiter:pid())
    assert.equal("exit 143", rig:status(waiter))
    rig:rob "busy"
    assert.equal("exit 0", run(every .. "-- true"))
  end)

  it("lists all pages", function ()
    for i = 1, 3 do
      assert(rig.client:propose { "acquire", "long" .. i .. ("x"):rep(150000),
        "ann", "1h" })
    end
    assert.equal("exit 0", run "luaraft locks long | grep -c holds > count.is")
    assert.equal("3", rig:line "count")
  end)

  it("refuses wrong options #once", function ()
    for _, words in ipairs { "--count 0", "--every 0s", "--skip-code 0" } do
      assert.equal("exit 2", run("luaraft lock a " .. words .. " -- true"))
    end
  end)
end)

describe("luaraft lock --every #once", function ()
  it("gives a period back if a signal leaves the claim in doubt", function ()
    local rig = Rig.new()
    finally(function () rig:clear() rig:close() end)
    rig:write("slow.lua", [[
      local S = require("raft.service").new((require "raft.services"))
      function S.ready.claim_period() return false, "lock/a" end
      function S.command:forget_period(name, ...) self.forgotten = name end
      function S.query:forgotten() return self.forgotten end
      return S]])
    assert(raft.admin(rig.cluster:dir_of(1)):upgrade { backup = false,
      machine = rig.cluster.dir .. "/slow.lua" })
    local child = rig:spawn "exec luaraft lock a --every 1h -- true"
    rig:wait("the claim", function ()
      return select(2, assert(rig.client:query { "locks" })).rows[1]
    end)
    shell.run("kill %d", child:pid())
    assert.equal("exit 143", rig:status(child))
    assert.same({ true, "a" }, { rig.client:query { "forgotten" } })
  end)
end)

describe("luaraft lock with a service that lacks them #once", function ()
  it("refuses --count, --every and the list", function ()
    local cluster = Cluster.new { count = 1,
      member = { machine = "docs/examples/locks.lua" } }
    finally(function () cluster:close() end)
    cluster:start(1)
    cluster:leader()
    for _, words in ipairs { "lock a --count 2 true", "lock a --every 1h true",
      "locks" } do
      local code, text = Cluster.sh(("%s %s --to %s"):format(Cluster.COMMAND,
        words, cluster.addresses[1]))
      assert.equal(1, code)
      assert.matches("(unsupported)", text, 1, true)
    end
  end)
end)
