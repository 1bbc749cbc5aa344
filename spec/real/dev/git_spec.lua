-- SPDX-License-Identifier: MIT
--
-- git add takes neither private keys nor the data of members.

local Cluster = require "spec.real.cluster"
local Runner = require "spec.real.dev.runner"
local command_line = require "spec.support.command_line"
local core = require "raft.core"
local input = require "raft.internal.support.input"
local raft = require "raft"
local shell = require "raft.internal.support.shell"

describe("git #slow", function ()
  local host, top = Cluster.host(), nil

  local function run(words)
    local code, _, err = command_line.run(words)
    assert.equal(0, code, err)
  end

  local function taken()
    return select(2, assert(shell.finish([[cd %s; git init -q 2> /dev/null
      git ls-files --others --exclude-per-directory=.gitignore]], top)))
  end

  local function init(dir)
    assert(raft.init { id = 1, dir = dir, members = { host .. ":7101" } })
  end

  before_each(function () top = Cluster.folder() end)
  after_each(function () shell.run("rm -rf -- %s", top) end)

  it("takes only sources from a project in a fresh clone", function ()
    Runner.save(top .. "/README.md", "mine")
    Runner.save(top .. "/.gitignore", "*.o")
    run { "new", top }
    init(top .. "/any name")
    shell.run("cd %s; touch a.o a.key a.backup snapshot-%016d log-2.lua"
      .. " log-moved; mkdir lua_modules; touch lua_modules/a.lua", top, 7)
    assert.equal(".busted .gitignore .luarc.json README.md"
      .. " log-2.lua scenarios/failover.lua seats.lua spec/seats_spec.lua",
      (taken():gsub("\n", " ")))
    assert.equal("mine", input.read(top .. "/README.md"))
  end)

  it("takes no keys from any project, unless the user wants it", function ()
    local one, two = top .. "/one", top .. "/two"
    run { "cert", "authority", "--name", "a", "--tls", one }
    run { "cert", "authority", "--name", "b", "--tls", two, "--from", one }
    assert.not_matches("%.key", taken())
    Runner.save(one .. "/.gitignore", "")
    run { "cert", "client", "ann", "--role", "admin", "--tls", one }
    assert.matches("ann%.key", taken())
  end)

  it("takes nothing of a member that has started in a repository", function ()
    local dir = top .. "/a/b"
    local function start()
      assert(raft.node { dir = dir, machine = "raft.kv" }):close()
    end
    init(dir)
    start()
    assert.is_nil(core.file_look(dir .. "/.gitignore"))
    assert.matches("log%-0", taken())
    start()
    assert.equal("", taken())
    shell.run("rm %s/*", dir)
    init(dir)
  end)

  it("takes nothing of a project's member from before git init", function ()
    local dir = top .. "/live/1"
    run { "new", top }
    init(dir)
    assert(raft.node { dir = dir, machine = "raft.kv" }):close()
    assert(core.file_look(dir .. "/results"))
    Runner.save(top .. "/results", "mine")
    assert.not_matches("live/", taken())
    assert.matches("\nresults\n", taken())
  end)

  it("takes no restored or recovered state before its start", function ()
    local dir, file = top .. "/old", top .. "/old/a.backup"
    assert.equal("", taken())
    init(dir)
    local node = assert(raft.node { dir = dir, machine = "raft.kv" })
    finally(function () node:close() end)
    run { "propose", "--to", node:address(), "--timeout", "3min",
      '["set", "a", 1]' }
    assert(raft.backup.save { dir = dir, file = file })
    assert(raft.backup.restore { file = file, dir = top .. "/restored", id = 1,
      members = { host .. ":7102", host .. ":7103" } })
    assert(raft.recover { dir = top .. "/restored", into = top .. "/recovered",
      lost = { 2 }, accept_loss = true })
    assert.equal("", taken())
  end)

  it("takes nothing that dev keeps #long", function ()
    assert.equal(0, (Runner.start(top, { "raft.kv", "--keep", "x" },
      'echo | "$@"'):wait()))
    assert.equal("", taken())
  end)
end)
