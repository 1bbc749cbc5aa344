-- SPDX-License-Identifier: MIT
--
-- Tests what differs on macOS. scripts/platforms/exercise runs the commands.

local core = require "raft.core"
local fake = require "spec.support.fake_raft"
local shell = require "raft.internal.support.shell"
local system = require "raft.internal.support.system"

local function grep(pattern, paths)
  return (select(2, shell.finish("grep -rlE -e %s " .. paths .. " | sort",
    pattern)))
end

describe("the operating system", function()
  local real = core.system

  before_each(fake.forget)
  after_each(function() core.system = real end)

  it("decides whether the host or the port is random", function()
    core.system = "linux"
    local host, port = system.draw_address(7100)
    assert.are_not.equal("127.0.0.1", host)
    assert.equal(7100, port)
    core.system = "macos"
    host, port = system.draw_address(7100)
    assert.equal("127.0.0.1", host)
    assert.is_true(port >= 10000 and port < 30000)
  end)

  it("is called untested by serve, if it is macOS", function()
    core.system = "macos"
    assert.same({ 0, "", "luaraft serve: warning: luaraft is untested on macOS;"
      .. " use it here only for learning and development\n"
      .. "luaraft serve: listening at h:1\n" },
      { fake.run("serve", "raft.kv", "--dir", "d") })
    assert.matches('^{"kind":"serve.untested","text":"[^\n]*"}\n{"address"',
      (select(3, fake.run("serve", "raft.kv", "--dir", "d", "--log", "json"))))
  end)

  it("must be Linux for luaraft lock", function()
    core.system = "macos"
    local code, _, err = fake.run("lock", "--to", "127.0.0.1:1", "job", "true")
    assert.equal(1, code)
    assert.matches("^luaraft lock: needs Linux", err)
  end)

  it("is known to one module #once", function()
    assert.equal("lua/raft/internal/support/system.lua",
      grep([[core\.system|uname|Darwin|jit\.os]], "lua"))
  end)

  -- The portable build has a /proc too, so the exercise would miss a new use.
  it("needs no /proc, except for what refuses or does without #once", function()
    local known = { "chaos/hosts", "chaos/external/", "chaos/supervisor/",
      "cli/client/lock/", "cli/project/dev/editing",
      "cli/project/dev/foreground", "client/pure/luasocket",
      "cli/test/runner/busted/handler" } -- macOS has a /dev/fd of its own
    local rest = grep([[/proc/|"/proc"|"/dev/(std|fd)]], "lua") .. "\n"
    for _, prefix in ipairs(known) do
      rest = rest:gsub("lua/raft/internal/" .. prefix .. "[^\n]*\n", "")
    end
    assert.equal("", rest)
  end)

  it("needs only 127.0.0.1 for the README and the guides #once", function()
    assert.equal("", grep([[127\.([1-9]|0\.[1-9]|0\.0\.([^1]|1[0-9]))]],
      "README.md docs/*.md"))
  end)
end)
