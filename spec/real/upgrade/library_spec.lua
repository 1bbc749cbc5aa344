-- SPDX-License-Identifier: MIT
--
-- Tests that a version keeps its service library when luaraft gets another.

local Cluster = require "spec.real.cluster"
local files = require "raft.machine.files"
local raft = require "raft"
local whole_file = require "spec.support.whole_file"

local write = whole_file.write

local MINE = [[
local service = require "raft.service"
local Mine = service.new()
function Mine.query:origin()
  return { library = service.is_other or false, file = %q }
end
return Mine
]]

describe("a stored service library #once", function ()
  local cluster

  -- Starts the member with a luaraft in which 'module' is a file that contains
  -- the installed text as a function 'installed', followed by 'ending'.
  local function start_with_other(module, ending, options)
    local root = cluster.dir .. "/other"
    Cluster.sh(("mkdir -p %s/raft"):format(root))
    write(("%s/%s.lua"):format(root, (module:gsub("%.", "/"))),
      "local function installed(...)\n"
      .. files.installed(module, package.path) .. "\nend\n" .. ending)
    cluster.environment = ("LUA_PATH=\"%s/?.lua;$LUA_PATH\" "):format(root)
    cluster:kill(1)
    cluster:start(1, nil, options)
    cluster.environment = ""
    cluster:ready()
  end

  local function ask(question)
    local client = cluster:client()
    local _, answer = assert(client:query(question))
    client:close()
    return answer
  end

  local MARKED = "local s = installed(...); s.is_other = true; return s"

  it("is named if nothing else differs", function ()
    local path = cluster.dir .. "/mine.lua"
    write(path, MINE:format "first")
    start_with_other("raft.service", MARKED, { machine = path })
    ask { "origin" }
    cluster:kill(1)
    cluster:start(1, nil, { machine = path })
    cluster:await_log(1, "mine.lua is unchanged, but version 1")
  end)

  before_each(function () cluster = Cluster.new { count = 1 } end)
  after_each(function () cluster:close() end)

  it("stays when --repair replaces the user's file", function ()
    local path = cluster.dir .. "/mine.lua"
    write(path, MINE:format "broken")
    cluster:start(1, nil, { machine = path })
    cluster:ready()
    write(path, MINE:format "repaired")
    start_with_other("raft.service", MARKED, { machine = path, repair = 1 })
    assert.same({ library = false, file = "repaired" }, ask { "origin" })
  end)

  it("stays under --repair if it is the machine itself", function ()
    cluster:start(1, nil, { machine = "raft.services" })
    cluster:ready()
    start_with_other("raft.services", "error 'the installed text runs'",
      { machine = "raft.services", repair = 1 })
    assert.equal(0, ask { "holder", "a" }.token)
  end)

  it("shows in status --long until an upgrade replaces it", function ()
    local function is_mentioned()
      local _, out = cluster:luaraft("status --long --to %s",
        cluster.addresses[1])
      return out:find "luaraft upgrade would bring" ~= nil
    end
    start_with_other("raft.service", MARKED, { machine = "raft.services" })
    assert.is_true(is_mentioned())
    assert(raft.admin(cluster:dir_of(1)):upgrade { machine = "raft.services" })
    assert.is_false(is_mentioned())
  end)
end)
