-- SPDX-License-Identifier: MIT
--
-- Real libraries give the same results inside and outside the sandbox.

local Project = require "spec.lua.machine.libraries.project"
local helper = require "spec.support.helper"
local lint = require "spec.support.brief_lint"
local raft = require "raft"

-- Each is a module, whose function changes a state and returns an answer.
local USES = {}

USES.pl = [[
local List, Set = require "pl.List", require "pl.Set"
local class, pretty = require "pl.class", require "pl.pretty"
local stringx, tablex = require "pl.stringx", require "pl.tablex"
local Sum = class()
function Sum:_init() self.total = 0 end
function Sum:add(n) self.total = self.total + n return self.total end
local Twice = class(Sum)
function Twice:add(n) return Sum.add(self, 2 * n) end
return { run = function(state, item)
  state.words, state.sum = state.words or List(), state.sum or Twice()
  state.words:extend(stringx.split(stringx.strip(item.text))):sort()
  return { tostring(state.words:map(string.upper):slice(1, 9)),
    state.sum:add(item.count), state.sum:is_a(Sum), Set.len(Set(state.words)),
    tablex.deepcompare(tablex.deepcopy(item), item), tablex.size(item),
    pretty.write(item.list, "") }
end }]]

USES["dkjson.lua"] = [[
local json = require "dkjson"
return { run = function(state, item)
  local before = json.decode(state.text or "0")
  state.text = json.encode(item, { keyorder = { "text", "list", "count" } })
  return { state.text, before }
end }]]

USES["inspect.lua"] = [[
local inspect = require "inspect"
return { run = function(state, item)
  local before = state.item
  state.item = item
  return inspect { before, item, again = item, [9] = true }
end }]]

USES["MessagePack.lua"] = [[
local pack = require "MessagePack"
return { run = function(state, item)
  local before = pack.unpack(state.bytes or "\0")
  state.bytes = pack.pack { item.text, item.list, item.count + 0.25 }
  return { state.bytes, before }
end }]]

local SERVICE = [[
local service, use = require "raft.service", require "use"
local S = service.new()
function S:init() self.held = {} end
function S.command:run(item, fails)
  local answer = use.run(self.held, item)
  if fails then self:refuse("no", "too late") end
  return answer
end
function S.commands(random)
  return { "run", { text = "", count = random(9), list = { 1 } },
    random(3) == 1 }
end
return S]]

local function new_item(random)
  local words = random:list(1, 4, function()
    return random:pick { "tea", " rice ", '"q"', "é", "a\tb" }
  end)
  return { text = table.concat(words, " "), count = random:integer(-9e4, 9e4),
    list = random:list(1, 20, function() return random:integer(-300, 9e4) end) }
end

for _, name in ipairs { "pl", "dkjson.lua", "inspect.lua", "MessagePack.lua" }
do
  describe("Debian's " .. name .. " #slow", function()
    local project, path
    lazy_setup(function()
      project = Project.new()
      project:install(name)
      project:put("use.lua", USES[name])
      path = project:put("main.lua", SERVICE)
    end)
    lazy_teardown(function() project:remove() end)

    if name == "MessagePack.lua" and Project.LUA == "5.1" then
      it("is refused where it reads bytecode", function()
        assert.error_matches(function() raft.unit(path) end, "string.dump")
      end)
      return
    elseif name == "pl" and Project.LUA == "5.5" then
      it("is refused as in Lua, where it sets a loop's variable", function()
        local tablex = project.dir .. "/" .. Project.SHARE .. "pl/tablex.lua"
        local is_loaded, unit = pcall(raft.unit, path)
        assert.equal(loadfile(tablex) ~= nil, is_loaded)
        if is_loaded then -- a later Penlight
          unit:close()
        end
      end)
      return
    end

    it("answers as in Lua, across rollbacks and restores", function()
      local search = package.path
      finally(function() package.path = search end)
      package.path = project.dir .. "/" .. Project.SHARE .. "?.lua;" .. search
      local outside, state = dofile(project.dir .. "/use.lua"), {}
      local unit, random = raft.unit(path, { strict = true }), helper.random(1)
      for round = 1, 12 do
        local item = new_item(random)
        assert.same({ true, outside.run(state, item) },
          { unit:propose { "run", item } })
        assert.equal("no", (select(3,
          unit:propose { "run", new_item(random), true })))
        if round % 4 == 0 then
          unit:restart()
        end
      end
      unit:close()
    end)

    it("passes a strict lint #long", function()
      local report = lint.run { machine = path, strict = true, commands = 30,
        time = "5min" }
      assert.same({ true, {} }, { report.ok, report.warnings, report.finding })
    end)
  end)
end

describe("a string lambda of Penlight #slow", function()
  it("fails its command, unless the file has filled the cache", function()
    if Project.LUA == "5.5" then
      return -- which cannot compile this Penlight
    end
    local project = Project.new()
    finally(function() project:remove() end)
    project:install "pl"
    local unit = raft.unit(project:put("main.lua", [[
      local S, List = require("raft.service").new(), require "pl.List"
      List {}:map "|x| x + 1"
      function S.command:map(lambda) return List { 1 }:map(lambda)[1] end
      return S]]), { allow = { "error" } })
    assert.matches("fill a cache of functions at load",
      (select(2, unit:propose { "map", "|x| x + 2" })))
    unit:restart()
    assert.same({ true, 2 }, { unit:propose { "map", "|x| x + 1" } })
    unit:close()
  end)
end)
