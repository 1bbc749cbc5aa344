-- SPDX-License-Identifier: MIT
--
-- luaraft dev, in a project of luaraft new.

local Cluster = require "spec.real.cluster"
local Project = require "spec.lua.machine.libraries.project"
local Runner = require "spec.real.dev.runner"
local command_line = require "spec.support.command_line"
local core = require "raft.core"
local input = require "raft.internal.support.input"
local shell = require "raft.internal.support.shell"

-- It loads faster than the project's service.
local SMALL = [[
local Seats = require("raft.service").new()
function Seats:init() self.owners = {} end
function Seats.command:book(seat, name) self.owners[seat] = name end
function Seats.query:owner(seat) return self.owners[seat] end
return Seats
]]

describe("luaraft dev #long", function ()
  local dir, seats, started

  before_each(function ()
    dir, started = Cluster.folder(), {}
    seats = dir .. "/seats.lua"
    assert.equal(0, (command_line.run { "new", dir }))
  end)

  after_each(function ()
    for _, dev in ipairs(started) do
      dev.child:close()
    end
    shell.run("rm -rf -- %s 2> /dev/null", dir)
  end)

  local function start(flags, how)
    started[#started + 1] = Runner.start(dir, flags, how)
    return started[#started]
  end

  local function add(code)
    Runner.edit(seats, "return Seats\n", code .. "\nreturn Seats\n")
  end

  local function is_clean(dev)
    return #dev:processes() == 0 and #core.file_list(dir .. "/tmp") == 2
  end

  it("follows saves, mistakes and undos, and keeps the state", function ()
    local dev = start()
    assert.equal("true", dev:type "book A3 ann")
    assert.equal("refused (taken): A3 is taken", dev:type "book A3 bob")
    add 'local extra = require "extra"'
    dev:expect "error: [^\n]*extra[^\n]*\nversion 1 goes on"
    Runner.save(dir .. "/extra.lua", "return { word =")
    dev:expect "error: [^\n]*extra.lua:1:"
    assert.equal('"ann"', dev:type "owner A3")
    Runner.save(dir .. "/extra.lua", "return { word = 'one' }")
    dev:expect "version 2 runs"
    add "function Seats.query:word() return { extra.word, self.added } end"
    Runner.edit(seats, "self.owners = {}", "self.added, self.owners = 7, {}")
    dev.child:write "word\n" -- its echo may come before or after the reload
    dev:expect 'runs, with the state kept.-\n%["one",7%]\n'
    Runner.edit(dir .. "/extra.lua", "one", "two")
    dev:expect "runs, with the state kept"
    assert.equal('["two",7]', dev:type "word")
    Runner.edit(dir .. "/extra.lua", "two", "one")
    dev:expect "runs, with the state kept"
    assert.equal('["one",7]', dev:type "word")
    assert.equal('"ann"', dev:type "state owners.A3")
    Runner.edit(seats, "= 7, {}", "= 8, {}")
    dev:expect "warning: the new init would make"
    assert.matches("did you mean :reset?", dev:type "reset", 1, true)
    dev:type ":reset"
    assert.equal('["one",8]', dev:type "word")
    assert.equal("null", dev:type "owner A3")
  end)

  it("runs the manual's Penlight through a killed leader", function ()
    Project.new(dir):install "pl"
    Runner.save(seats, input.read("docs/libraries.md"):match "```lua\n(.-)```")
    local dev = start()
    assert.equal('"rice tea"', dev:type 'add "tea, rice"')
    assert.matches("killed", dev:type ":kill leader")
    assert.equal('"milk rice tea"', dev:type "add milk")
    assert.equal(0, dev:count "with the state kept")
    Runner.edit(dir .. "/" .. Project.SHARE .. "pl/List.lua",
      "\nreturn List\n", "\nList.join = List.len\nreturn List\n")
    dev:expect "version 2 runs"
    assert.equal("4", dev:type "add salt")
  end)

  it("refuses a migrate that would convert at every save", function ()
    Runner.save(seats, SMALL)
    local dev = start()
    dev:type "book A3 ann"
    add [[function Seats:migrate(image, from)
      self:restore(image)
      if true then self.owners.A3 = self.owners.A3 .. "!" end
    end]]
    dev:expect "error: migrate runs at every save"
    Runner.edit(seats, "if true", "if not from.version")
    add "Seats.version = 2"
    dev:expect "version 2 runs"
    add "-- a comment"
    dev:expect "version 3 runs"
    assert.equal('"ann!"', dev:type "owner A3")
  end)

  it("shows output once, and upgrades while members are down", function ()
    add [[
      function Seats.command:say(text) print(text) print(text) end
      function Seats.command:slip() return self.missing.field end
      function Seats.command:later() self:after("1ms", "ring", 1) end
      function Seats.timer:ring() error "in the timer" end
      function Seats.query:kill() return "mine" end]]
    local dev = start()
    assert.equal('"mine"', dev:type "kill")
    assert.matches("^error: seats.lua:%d+: attempt", dev:type "slip")
    dev:type "say before"
    assert.matches("is killed; 2 of 3", dev:type ":kill 1")
    dev:type "say meanwhile"
    dev:type "later"
    Runner.await(function () return dev:count "in the timer" > 0 end)
    assert.equal("3 of 3 members run", dev:type "start")
    dev:type ":kill"
    assert.equal(1, dev:count "in the timer")
    -- An upgrade runs the timer again, whose error could follow a typed line.
    add "function Seats.timer:ring() end function Seats.query:one() end"
    dev:expect "version 2 runs"
    dev:type ":kill"
    add "function Seats.query:two() return 2 end"
    dev:expect "version 2 stays until a majority runs"
    assert.matches("no majority", dev:type "one")
    dev:type "start"
    dev:expect "version 3 runs"
    assert.equal("2", dev:type "two")
    assert.same({ 2, 2, 1 }, { dev:count "print: before",
      dev:count "print: meanwhile", dev:count "attempt to index" }, dev.out)
  end)

  it("names the line of an endless loop, and the way out", function ()
    Runner.save(seats, 'require "raft.no_rollback" ' .. SMALL)
    add "function Seats.command:spin() while true do end end"
    local dev = start { "--keep", "data" }
    dev:type "book A3 ann"
    dev.child:write "spin\n"
    dev:expect "has stopped: seats.lua:%d+: [^\n]*a loop without end"
    dev:expect "erase the state"
    dev.child:write "quit\n"
    dev:wait()
    local code, out = start { "--keep", "data" }:wait()
    assert.equal(1, code, out)
    assert.matches("without its state, remove data", out)
  end)

  it("goes on while a command waits, and ends with its input", function ()
    Runner.save(dir .. "/lines", 'take mail 1min\nput mail {"to": "a b"}')
    local dev = start({ "raft.services" }, 'exec "$@" < lines')
    local code, out = dev:wait()
    assert.equal(0, code, out)
    assert.matches('waiting.*> put.*take mail 1min: [^\n]*"to":"a b"', out)
    assert.is_true(is_clean(dev))
  end)

  it("runs raft.kv and a plain machine at the same time", function ()
    local tally = core.file_link "/proc/self/cwd" .. "/docs/examples/tally.lua"
    local kv, plain = start { "raft.kv" }, start { tally }
    assert.equal("null", kv:type [=[set 'a b' [1, "] x"]]=])
    assert.equal('[1,"] x"]', kv:type 'get "a b"')
    assert.equal("7", kv:type "add 007 7")
    assert.equal('["007","a b"]', kv:type "keys")
    assert.equal("10", plain:type "10")
    assert.equal("10", plain:type "? null")
  end)

  it("keeps the state, also if the file and a port have changed", function ()
    Runner.save(seats, SMALL)
    local dev = start { "--keep", "data" }
    local port = dev:expect "LUARAFT_TO=127.0.0.1:(%d+)"
    dev:type "book A3 ann"
    assert.matches("in use", select(2, start { "--keep", "data" }:wait()))
    assert.matches("expected an empty directory",
      select(2, start { "--keep", "spec" }:wait()))
    dev.child:write "quit\n"
    assert.equal(0, (dev:wait()))
    local taken = assert(core.web_listen("127.0.0.1", port))
    finally(function () taken:close() end)
    add "function Seats.query:new() return self.owners end"
    dev = start { "--keep", "data" }
    assert.not_equal(port, dev:expect "LUARAFT_TO=127.0.0.1:(%d+)")
    dev:expect "version 2 runs"
    assert.equal('{"A3":"ann"}', dev:type "new")
    assert.equal(0, dev:count "warning", dev.out)
  end)

  for _, signal in ipairs { "INT", "TERM", "HUP", "KILL" } do
    it("runs without input until " .. signal .. ", and leaves nothing",
      function ()
      local dev = start({ "raft.kv" }, 'exec "$@" < /dev/null')
      local to = dev:expect "LUARAFT_TO=(%S+)\n"
      local url = dev:expect "live page: (%S+)\n"
      assert.equal(0, (command_line.run { "propose", "--to", to,
        '["set", "A1", "ann"]' }))
      local _, page = shell.finish("curl -s --noproxy '*' %s", url .. "cluster")
      assert.matches('"role":"leader"', page)
      assert.is_true(#dev:processes() >= 3)
      dev.child:signal(signal)
      dev:wait()
      Runner.await(function () return is_clean(dev) end)
    end)
  end
end)
