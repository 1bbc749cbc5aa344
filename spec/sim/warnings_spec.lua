-- SPDX-License-Identifier: MIT
--
-- warnings_spec.lua - warnings and invariants in scenarios, sim and lint.

local input = require "raft.internal.support.input"
local json = require "raft.internal.support.json"
local sim_command = require "spec.support.sim_command"

local SHOP = [[
local service = require "raft.service"
local Shop = service.new()
function Shop:init() self.stock = 3 end
function Shop.command:buy(count)
  if count > self.stock then self:refuse "sold_out" end
  self.stock = self.stock - count
end
function Shop.command:quote() local price = self.prices.seat return price end
return Shop
]]

local function scenario(commands, options)
  return ([[return require "raft".scenario { machine = "shop.lua", %s
    run = function (cluster)
      local client = cluster:client()
      for _, command in ipairs { %s } do client:try("propose", command) end
      for id = 1, 3 do cluster:crash(id) cluster:restart(id) end
    end }]]):format(options or "", commands)
end

local TYPO
  = '{ "buy", 9 }, { "buy", 1 }, { "quote" }, { "quote" }, { "buy", 1 }'
local MENDED = SHOP:gsub("self.prices.seat", "5")
local ERROR = "shop.lua:8: Lua error in the command quote: [^\n]*prices[^\n]*"

describe("a machine's warnings", function ()
  local folder

  before_each(function ()
    folder = sim_command.open()
    folder:write("shop.lua", SHOP)
    folder:write("s.lua", scenario(TYPO))
  end)

  after_each(function ()
    folder:close()
  end)

  local function load(source)
    return require("raft.scenario").load(folder:write("own.lua", source))
  end

  it("count an entry once, although members replay it", function ()
    local result = load(scenario(TYPO)):run()
    local warning = result.warning_details[1]
    assert.same({ true, 1, 3, 2 }, { result.ok, #result.warning_details,
      result.commands_failed, result.commands_raised })
    assert.same({ "error", "shop.lua", 8, 2 },
      { warning.kind, warning.file, warning.line, warning.count })
    assert.same({ warning.text }, result.warnings)
    assert.matches("\n  warning: " .. ERROR, tostring(result))
  end)

  it("fail a scenario that expects fewer", function ()
    local result = load(scenario(TYPO, "expect = { warnings = 0 },")):run()
    assert.same({ false, "warning" }, { result.ok, result.violation.name })
    assert.is_true(load(scenario(TYPO, "expect = { warnings = 1 },")):run().ok)
  end)

  it("are summed over seeds and jobs #once", function ()
    local code, out, err = folder:sim "s.lua --seeds 1..4 --jobs 2"
    assert.equal(0, code)
    assert.matches("commands: 20 applied, 4 refused, 8 with a Lua error\n"
      .. "lines: 8 of 8 ran %(100%%%), 1 with an unmeasured branch\n"
      .. "4 seeds ran; failures: none; warnings: 2\n$", out)
    assert.matches("^warning: " .. ERROR .. " %(8 times%)\n  first: seed 1, "
      .. 'entry %d+, {"quote"}\nwarning: shop.lua:8: the command quote never'
      .. " succeeded: ", err)
    local _, line = json.decode((select(2, folder:sim "s.lua --json")))
    assert.same({ 3, 1, 2, 2, "never_succeeded" }, { line.commands_failed,
      line.commands_refused, line.commands_raised, line.warnings[1].count,
      line.warnings[2].kind })
  end)

  it("fail --strict, and shrink to a file that fails alike #once", function ()
    folder:write("shop.lua", (SHOP:gsub("self:refuse", "self:after(1, 't') %0")
      :gsub("return Shop", "function Shop.timer.t() end %0")))
    folder:write("s.lua", scenario '{ "quote" }, { "buy", 9 }, { "buy", 1 }')
    local code, out = folder:sim "s.lua --seeds 1..4 --jobs 2 --strict"
    assert.equal(1, code)
    assert.matches("^s.lua: seed 1: warning: " .. ERROR
      .. "\nluaraft sim s.lua %-%-seed 1 %-%-strict\n", out)
    code, out = folder:sim "s-1-small.lua --no-shrink"
    assert.equal(1, code)
    assert.matches("^[^\n]*: warning: " .. ERROR, out)
    folder:write("shop.lua", MENDED)
    assert.equal(0, (folder:sim "s-1-small.lua"))
  end)

  it("name a handler only if it has succeeded with no seed #once", function ()
    folder:write("s.lua", -- the number is 22 with seed 3 only
      scenario '{ "buy", cluster:random(100) == 22 and 1 or 9 }')
    assert.equal(0, (folder:sim "s.lua --seeds 1..3 --jobs 3 --strict"))
    local code, out = folder:sim "s.lua --seeds 1..2 --strict"
    assert.equal(1, code)
    assert.matches("^s.lua: seeds 1..2: warning: shop.lua:4: the command buy"
      .. " never succeeded: refused%(sold_out%): sold_out %(2 times%)\n"
      .. "luaraft sim s.lua %-%-seeds 1..2 %-%-strict\n", out)
    assert.error_matches(function ()
      load(scenario '{ "buy", 9 }'):check { seeds = "1..2", strict = true }
    end, "seeds 1..2: warning: shop.lua:4: the command buy never succeeded")
  end)

  it("are printed once by scenario:check #once", function ()
    folder:write("t.lua", [[
      require "raft".scenario.load "s.lua":check { seeds = "1..3" }]])
    local code, _, err = folder:shell(folder:words():match "%S+" .. " t.lua")
    assert.equal(0, code, err)
    assert.matches("^warning: " .. ERROR .. " %(6 times%)\n", err)
  end)

  it("are in lint's report #once", function ()
    folder:write("shop.lua", (SHOP:gsub("return Shop", [[
      function Shop.commands() return { "buy", 0 } end %0]])))
    local code, out = folder:shell "luaraft lint shop.lua --commands 20"
    assert.equal(0, code)
    assert.matches("warning: shop.lua:8: the command quote never succeeded: it"
      .. " was never called; add it to the generator, function S.commands\n"
      .. "lines: 7 of 8 ran %(87.5%%%), 1 with an unmeasured branch;"
      .. " never: shop.lua:8\n"
      .. "shop.lua: nothing found, but not every handler was"
      .. " tested, after .*; warnings: 1\n$", out)
    code, out = folder:shell "luaraft lint shop.lua --commands 20 --strict"
    assert.equal(1, code)
    assert.matches("again: luaraft lint shop.lua [^\n]* %-%-strict\n", out)
  end)

  it("are as the manual shows them #once", function ()
    local page = assert(input.read "docs/debugging.md")
    local shop = assert(input.read "docs/examples/shop.lua")
    assert.truthy(page:find(shop:match "service%.invariant.-\nend%)", 1, true))
    assert.truthy(page:find(shop:match "function Shop%.commands.-\nend", 1,
      true))
    folder:write("shop.lua", (shop:gsub("[^\n]*self:cancel.-\n", "")))
    local _, out, err = folder:shell "luaraft lint shop.lua"
    local shown = assert(input.read "docs/reference/testing.md")
      :match "\n%$ luaraft lint shop.lua\n(.-)```"
    for line in shown:gmatch "[^\n]+" do
      -- Indexes change with the simulator.
      local pattern = line:gsub("%p", "%%%0"):gsub("entry %d+", "entry %%d+")
      assert.matches(pattern, out .. err)
    end
  end)

  it("are joined by a broken invariant, which fails #once", function ()
    folder:write("shop.lua", (MENDED:gsub("return Shop", [[
      service.invariant(Shop, "reserve", function (self)
        return self.stock > 1, self.stock .. " left"
      end) %0]])))
    local broken = 'invariant: shop.lua:9: "reserve" is broken after entry %d+,'
      .. ' {"buy", %d}: %d left'
    local code, out = folder:sim "s.lua"
    assert.equal(1, code)
    assert.matches("^s.lua: seed 1: " .. broken, out)
    assert.matches(broken, (select(2, folder:sim "s-1-small.lua --no-shrink")))
    code, out = folder:shell "luaraft lint shop.lua"
    assert.equal(1, code)
    assert.matches(broken, out)
  end)
end)
