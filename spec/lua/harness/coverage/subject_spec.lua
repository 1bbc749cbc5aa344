-- SPDX-License-Identifier: MIT
--
-- subject_spec.lua - the tools load and measure services of unusual shapes.

local Commands = require "raft.internal.fuzz.generate.commands"
local bare = require "raft.machine.bare"
local cli_coverage = require "raft.internal.cli.test.coverage"
local coverage = require "raft.coverage"
local limits = require "raft.internal.support.user_code.limits"
local lint = require "raft.lint"
local raft = require "raft"
local rewrite = require "raft.machine.atomic.rewrite"
local sim_subjects = require "raft.internal.cli.test.sim.subjects"
local whole_file = require "spec.support.whole_file"

local directory

local function write(name, text)
  local path = directory .. "/" .. name
  os.execute("mkdir -p " .. path:match "^.*/")
  return whole_file.write(path, text)
end

local function service(body, name)
  return write(name or "main.lua",
    'local S = require("raft.service").new()\n' .. body .. "\nreturn S\n")
end

local function summary_of(...)
  local all = {}
  for _, path in ipairs { ... } do
    local handle = assert(bare.open { machine = path, lines = true })
    local results = handle:apply { { index = 1, command = { "go" } } }
    assert.equal("ok", results[1].status)
    coverage.add(all, handle:lines())
    handle:close()
  end
  return coverage.summary(all)
end

describe("a service under test", function()
  before_each(function()
    directory = os.tmpname()
    os.remove(directory)
  end)
  after_each(function() os.execute("rm -rf " .. directory) end)

  it("may be a package", function()
    local old = package.path
    finally(function() package.path = old end)
    package.path = ("%s/?.lua;%s/?/init.lua;"):format(directory, directory)
      .. old
    write("shop/price.lua", "return 5")
    for name, file in pairs { shop = "init", ["shop.main"] = "main" } do
      service('local n = require "shop.price"\n'
        .. "function S.command:go() return n end", "shop/" .. file .. ".lua")
      assert.same({ true, 5 }, { raft.unit(name):propose { "go" } })
      assert.same({ "go" }, (Commands.new(name, { seed = 1 }):next()))
    end
  end)

  it("keeps its generator with 500 handlers in 20,000 lines", function()
    local parts = { 'function S.commands() return { "mine" } end' }
    for i = 1, 500 do
      parts[i + 1] = ("function S.command:c%d() end"):format(i)
    end
    local commands = Commands.new(service(table.concat(parts, ("\n"):rep(40))),
      { seed = 1 })
    assert.same({ "mine" }, (commands:next()))
    commands:close()
  end)

  it("is read without using up a scenario's instructions", function()
    local path = service(("S.n = 1\n"):rep(2000))
    assert(limits.resume({ instructions = 50000, bytes = 2 ^ 30, patience = 1 },
      nil, coroutine.create(Commands.new), path, { seed = 1 }))
  end)

  it("is refused with the name of the limit if it is too large #all", function()
    local path = service("function S.command:go() end --" .. ("x"):rep(1e6))
    assert.matches("entry_bytes", select(2, pcall(raft.unit, path)))
    assert.matches("entry_bytes",
      lint.run { machine = path, commands = 1 }.finding.text)
    assert.matches("entry_bytes",
      select(2, sim_subjects.of { files = { path } }))
  end)

  it("gets a remark for a declaration in another order", function()
    local path = service [[local args = require "raft.arguments"
      args.command(S, "pay", { from = args.string() }, { to = args.string() })
      args.command(S, "lend", { from = args.string() }, { to = args.string() })
      function S.command:pay(to, from) end
      function S.command:lend(from, other) end]]
    assert.same({ "pay declares (from, to), but its handler takes (to, from);"
      .. " arguments are passed by position" },
      Commands.new(path, { seed = 1 }).handlers:misordered())
  end)

  it("misses the body of an empty loop on the line of its end", function()
    for items, missed in pairs { [""] = { { 4, 4 } }, ["1"] = {} } do
      for _, after in ipairs { "", "return 0\n" } do
        assert.same(missed, summary_of(service("function S.command:go()\n"
          .. "for _, n in ipairs {" .. items .. "} do\nself.n = n end\n"
          .. after .. "end")).files[1].missed)
      end
    end
  end)

  it("misses no long string", function()
    assert.equal(100, summary_of(
      service "function S.command:go()\nreturn [[\na\n]]\nend").percent)
  end)

  it("misses no nested generator, and no installed library", function()
    write("lua_modules/share/lua/" .. _VERSION:sub(5) .. "/rock.lua",
      "return function()\nreturn 1\nend")
    write("checks.lua",
      "return function(S)\nfunction S.commands()\nreturn 1\nend\nend")
    assert.equal(100, summary_of(service(
      'require "rock"\nrequire "checks"(S)\nfunction S.command:go() end'))
      .percent)
  end)

  it("is counted apart from its copy, but once under two paths", function()
    local text = "function S.command:go() end"
    assert.equal(2, #summary_of(service(text, "a/main.lua"),
      service(text, "b/main.lua"), directory .. "/b/../a/main.lua").files)
  end)

  it("has the line of unknown syntax named", function()
    local text = "local n = 1\nn += 1\n"
    local summary = coverage.summary { { name = "fee.lua", source = text,
      path = write("fee.lua", text), hits = { [4] = 1 } } }
    assert.matches("fee.lua:2", coverage.text(summary))
    assert.matches("fee.lua:2",
      cli_coverage.shortfall({ min_coverage = 0 }, summary))
    assert.matches(":2: ", select(2, rewrite.file(text, 6)))
    assert.has_error(function() rewrite.file(text, 5) end,
      "luaraft does not know this syntax")
  end)
end)
