-- SPDX-License-Identifier: MIT
--
-- luaraft dev with piped lines, and with files that it cannot use at first.

local Cluster = require "spec.real.cluster"
local Runner = require "spec.real.dev.runner"
local command_line = require "spec.support.command_line"
local input = require "raft.internal.support.input"
local shell = require "raft.internal.support.shell"

local MACHINE = [[
local S = require("raft.service").new()
function S.query:echo(text) return text end
function S.query:count(...) return select("#", ...) end
function S.command:no() self:refuse("no", "no") end
function S.command:remind() self:after("1h", "ring", "a") end
function S.command:forget() self:cancel("ring", "a") end
function S.timer:ring() end
return S
]]

describe("luaraft dev #long", function ()
  local dir, file, dev

  local function pipe(lines, flags)
    Runner.save(dir .. "/lines", lines)
    dev = Runner.start(dir, flags, 'exec "$@" < lines')
    return dev:wait()
  end

  before_each(function ()
    dir = Cluster.folder()
    file = dir .. "/s.lua"
    Runner.save(file, MACHINE)
  end)

  after_each(function ()
    dev.child:close()
    shell.run("rm -rf -- %s 2> /dev/null", dir)
  end)

  it("answers as its page shows", function ()
    local shown = assert(input.read "docs/reference/dev.md")
      :match "```\n(.-)```"
    command_line.run { "new", dir }
    local _, out = pipe(shown:gsub("> (.-\n).-\n", "%1"), { "seats.lua" })
    assert.matches(shown, out, 1, true)
  end)

  it("warns of further words, and skips a byte order mark", function ()
    local code, out = pipe "\239\187\191echo Ann Lee\nwrong\n"
    assert.matches('warning: echo has no parameter for "Lee".-\nrefused', out)
    assert.equal(0, code)
  end)

  it("fails under --strict after an error, but not a refusal", function ()
    assert.equal(0, pipe("echo a\ncount 1 2\nno\n", { "--strict" }))
    assert.equal(1, pipe("wrong\necho a\n", { "--strict" }))
  end)

  it("prints a broken invariant, while that is cheap", function ()
    Runner.edit(file, "return S", [[
      function S:init() self.n = 0 end
      function S.command:add(by) self.n = self.n + by return self.n end
      function S.command:fill() self.text = ("x"):rep(20000000) end
      local invariant = require("raft.service").invariant
      invariant(S, "small", function (self) return self.n < 5 end)
      invariant(S, "rises", function (self)
        local n = self.n
        return function () return self.n >= n end
      end)
      return S]])
    local code, out = pipe("add 2\nadd -1\nadd 1\nadd 7\nfill\nadd 1\n",
      { "--strict" })
    assert.matches('\n2\n> add %-1\n1\ninvariant: s.lua:%d+: "rises" is broken'
      .. '[^\n]*\n> add 1\n2\n> add 7\n9\ninvariant: [^\n]*"small"', out)
    assert.matches("invariants are no longer checked", out)
    assert.not_matches("\n10\ninvariant", out)
    assert.equal(0, code)
  end)

  it("says once that the state cannot be saved, and why", function ()
    Runner.edit(file, "return S", [[require "raft.no_rollback"
      function S.command:loop() self.a = {} self.a.b = self.a end
      function S.command:keep() self.a = { f = print } end
      function S.command:clear() self.a = nil end
      return S]])
    local code, out = pipe("remind\nloop\nremind\nclear\nkeep\n:reset\nloop\n",
      { "--strict" })
    local said = "\nnull\nthe state cannot be saved: [^\n]*"
    assert.matches("> loop" .. said .. "a%.b: a table that contains itself.*"
      .. "> keep" .. said .. "a%.f: a function.*> loop" .. said, out)
    assert.equal(3, select(2, out:gsub("cannot be saved", "")), out)
    assert.equal(0, code)
  end)

  it("tries to save a large state only once no line waits", function ()
    Runner.edit(file, "return S", [[require "raft.no_rollback"
      function S.command:fill()
        self.list = { print }
        for i = 2, 300000 do self.list[i] = i end
      end
      return S]])
    local _, out = pipe "fill\nremind\n"
    assert.matches("> remind\nnull\nthe state cannot be saved", out)
  end)

  it("gives up on a snapshot whose pieces do not end", function ()
    Runner.edit(file, "return S", [[
      local piece = ("x"):rep(65536)
      function S.snapshot() return function () return piece end end
      return S]])
    local code, out = pipe("remind\necho a\n", { "--strict" })
    assert.matches('no longer checked.*\n"a"', out)
    assert.equal(0, code)
  end)

  it("adds advice to an error in init, which stops the members", function ()
    Runner.edit(file, "return S", "function S.init() os.time() end return S")
    assert.matches("has stopped: [^\n]*docs/libraries.md", (select(2, pipe "")))
  end)

  it("adds advice to the sandbox's errors", function ()
    Runner.edit(file, "return S", [[
      function S.command.now() return os.time() end
      function S.command:soon() self:after(0, "ring") end
      function S.timer.ring() Class = {} end
      return S]])
    dev = Runner.start(dir)
    assert.matches("self:time()", dev:type "now", 1, true)
    dev.child:write "soon\n"
    dev:expect "error: [^\n]*'Class'[^\n]*docs/libraries.md"
  end)

  it("checks invariants on one copy of the machine, until a reset", function ()
    Runner.edit(file, "return S", [[require "raft.no_rollback"
      local checks = 0
      function S:init() self.n = 0 end
      function S.command:add() self.n = self.n + 1 end
      require("raft.service").invariant(S, "counts", function (self)
        checks = checks + 1
        return self.n < 4, ("n=%d, %s"):format(self.n,
          checks >= self.n and "one copy" or "a new copy")
      end)
      return S]])
    local lines = ("add\n"):rep(4)
    local _, out = pipe(lines .. "kill\nadd\n:reset\n" .. lines)
    assert.matches("n=4, one copy.*n=5, one copy.*:reset.*n=4, one copy", out)
    assert.equal(3, select(2, out:gsub("invariant: ", "")), out)
  end)

  it("tries a refused file again when it is saved again", function ()
    dev = Runner.start(dir)
    dev:type "remind"
    Runner.edit(file, "function S.timer:ring() end", "")
    dev:expect "version 1 goes on"
    dev:type "forget"
    shell.run("touch -d tomorrow %s", file)
    dev:type "echo a"
    assert.equal(1, dev:count "version 2 runs")
    assert.equal(1, dev:count "goes on")
  end)

  it("follows a file that was missing at its start", function ()
    pipe("no\n", { "--keep", "data" })
    os.remove(file)
    dev = Runner.start(dir, { "s.lua", "--keep", "data" })
    dev:expect "cannot read"
    Runner.save(file, MACHINE .. "-- new")
    dev:type "echo a"
    assert.equal(1, dev:count "version 2 runs")
  end)
end)
