-- SPDX-License-Identifier: MIT
--
-- Members rewrite new code for raft.atomic while commands go on.

local Cluster = require "spec.real.cluster"
local input = require "raft.internal.support.input"
local workshop = require "spec.support.workshop"

local MACHINE = [[require "raft.atomic"
local M = {}
M.__index = M
function M.new() return setmetatable({}, M) end
function M:apply() return %q end
function M:snapshot() return {} end
function M:restore() end
return M]]
-- Stands in for the rewriter. Unless it runs in a forked child, it notes each
-- call for the new code, and waits while the file $GATE exists.
local GATED = [[
local dir, real = %q, dofile "lua/raft/machine/atomic/rewrite.lua"
local input, source = require "raft.internal.support.input", real.source
function real.source(text, semantics)
  if text:find "second" and not input.read "/proc/self/comm":find "snap" then
    local file = io.open(dir .. "/calls", "a") file:write "x" file:close()
    while input.read(os.getenv "GATE") do os.execute "sleep 0.02" end
  end
  return source(text, semantics)
end
return real]]

describe("the new code of an atomic machine #slow", function()
  local cluster, client, dir

  local function machine(word)
    return workshop.write(MACHINE:format(word), dir .. "/" .. word .. ".lua")
  end

  before_each(function()
    local member = {}
    cluster = Cluster.new { steady = true, member = member }
    dir, client = cluster.dir, cluster:client()
    member.machine = machine "first"
  end)

  after_each(function()
    os.remove(dir .. "/gate")
    os.remove(dir .. "/late")
    client:close()
    cluster:close()
  end)

  -- Returns in the pause of an upgrade, while member 3 is still rewriting.
  local function begin_upgrade()
    Cluster.sh(("mkdir -p %s/raft/machine/atomic"):format(dir))
    workshop.write(GATED:format(dir), dir .. "/raft/machine/atomic/rewrite.lua")
    for id, gate in ipairs { "/gate", "/gate", "/late" } do
      cluster.environment = ('LUA_PATH="%s/?.lua;$LUA_PATH" GATE=%s ')
        :format(dir, workshop.write("", dir .. gate))
      cluster:start(id)
    end
    cluster:ready()
    assert(client:propose "before")
    Cluster.sh(("(%s upgrade %s --dir %s --no-backup > /dev/null 2>&1 &)")
      :format(Cluster.COMMAND, machine "second", cluster:dir_of(1)))
    cluster:wait("all members to begin", function()
      return input.read(dir .. "/calls") == "xxx"
    end)
    assert.same({ true, "first" }, { client:propose "meanwhile" })
    os.remove(dir .. "/gate")
    cluster:wait("the pause", function() return cluster:status(3).upgrade end)
  end

  it("is rewritten once by each member, before the pause", function()
    begin_upgrade()
    os.remove(dir .. "/late")
    cluster:wait("the upgrade", function()
      return select(2, assert(client:propose "after")) == "second"
    end)
    cluster:settle()
    assert.equal("xxx", input.read(dir .. "/calls"))
  end)

  it("does not keep a member from stopping #once", function()
    begin_upgrade()
    cluster:kill(3, "TERM")
    assert.equal(0, cluster:exit_code(3))
  end)
end)
