-- SPDX-License-Identifier: MIT
--
-- A majority starts a new cluster with every feature of this release, and
-- applies no command before the machine's code is in the log.

local Cluster = require "spec.real.cluster"
local old_logs = require "spec.real.old_logs"
local raft = require "raft"
local workshop = require "spec.support.workshop"

local NEWEST = require("raft.machine.semantics").NEWEST

local ACCOUNT = [[
  local M = {}
  M.__index = M
  local FEE = %d
  function M.new() return setmetatable({ n = 0 }, M) end
  function M:apply(amount) self.n = self.n + amount - FEE return self.n end
  function M:query() return self.n end
  function M:snapshot() return { n = self.n } end
  function M:restore(image) self.n = image.n end
  return M]]

-- The product wraps around if a snapshot turns the float into an integer.
local SHARE = [[
  local S = require("raft.service").new()
  function S:init() self.size = 0 end
  function S.command:set(total, parts) self.size = total / parts end
  function S.query:is_positive() return self.size * 3000 > 0 end
  return S]]

describe("the first start of a cluster #once", function ()
  local cluster, client

  local function create(count)
    cluster = Cluster.new { count = count }
    client = cluster:client()
  end

  local function write(source)
    return workshop.write(source, cluster.dir .. "/machine.lua")
  end

  local function restart_two(source)
    cluster.member.machine = write(source)
    for id = 1, 2 do
      cluster:kill(id)
    end
    for id = 1, 2 do
      cluster:start(id)
    end
  end

  local function serve(words)
    return cluster:luaraft("serve --dir %s %s", cluster:dir_of(1), words)
  end

  after_each(function ()
    client:close()
    cluster:close()
  end)

  it("logs the code although a member is absent", function ()
    create(3)
    restart_two(ACCOUNT:format(0))
    assert.same({ true, 100 }, { client:propose(100) })
    restart_two(ACCOUNT:format(10))
    assert.same({ true, 100 }, { client:query "balance" })
  end)

  it("gives a service the newest rules although a member is absent", function ()
    create(3)
    restart_two(SHARE)
    assert(client:propose { "set", 8000000000000000, 2 })
    local _, early = cluster:ready()
    for id = 1, 2 do
      assert(raft.admin(cluster:dir_of(id)):snapshot())
    end
    restart_two(SHARE)
    assert.same({ true, true }, { client:query { "is_positive" } })
    cluster:start(3)
    local _, late = cluster:ready()
    assert.same({ NEWEST, late.features_agreed },
      { early.machine_semantics, early.features_agreed })
  end)

  it("refuses --hold-features, and succeeds without", function ()
    create(1)
    local code, _, err = serve "raft.kv --hold-features"
    assert.equal(1, code)
    assert.matches("start without --hold-features", err, 1, true)
    cluster:start(1, nil, { machine = "raft.kv" })
    assert(client:propose { "set", "a", 1 })
  end)

  it("refuses --format", function ()
    create(1)
    for format = 1, 2 do
      local code, _, err = serve("raft.kv --format " .. format)
      assert.equal(2, code)
      assert.matches("unknown option '--format'", err, 1, true)
    end
  end)

  describe("with a machine that is too large for the log", function ()
    local PADDING = "\n--" .. ("x"):rep(20000)
    local SMALL = { entry_bytes = 16384 }

    it("is refused, and succeeds with a higher limit", function ()
      create(1)
      cluster.member.machine = write(ACCOUNT:format(0) .. PADDING)
      cluster:start(1, nil, { limits = SMALL })
      assert.equal(1, cluster:exit_code(1))
      assert.matches("entry_bytes allows %d+: raise that limit",
        cluster:log_of(1))
      cluster:start(1)
      assert.same({ true, 1 }, { client:propose(1) })
    end)

    it("is over for a used cluster, which keeps serving", function ()
      create(1)
      old_logs.install(cluster, "halved_tank")
      local source = require("raft.internal.support.input").read(old_logs.TANK)
      cluster:start(1, nil, { machine = write(source .. PADDING),
        machine_options = { level = 1 }, limits = SMALL })
      assert.matches("^was 500", (select(2, client:propose "halve")))
      assert.matches("entry_bytes", cluster:status(1).machine_version_pending)
    end)
  end)
end)
