-- SPDX-License-Identifier: MIT
--
-- print in a machine, and the tracebacks of its errors, as a member writes them
-- to its trace.

local raft = require "raft"
local workshop = require "spec.support.workshop"

local SERVICE = [[
local service = require "raft.service"
local S = service.new()
local function price(item)
  local cents = item.cents
  return cents
end
function S:init() self.count = 0 print "init" end
function S.command:say(a, b) self.count = self.count + 1 print(a, b) end
function S.command:run(text) assert(load(text))(require "raft.ordered") end
function S.command:buy() local cents = price(nil) return cents end
function S.command:deny() self:refuse("no", "shop.lua:1: no") end
function S.command:later(kind) self:after("1s", kind) end
function S.timer:ring() print "ring" end
function S.timer:typo() local cents = price(nil) return cents end
function S.query:ask() print "asked" return self.count end
return S
]]

local LOUD = [[
local M = {}
M.__index = M
function M.new() return setmetatable({}, M) end
function M.apply() for i = 1, 900 do print(i) end end
M.query = M.apply
return M
]]

-- Runs 'script' on one member. Returns the records of its machine as text, and
-- the result of the run.
local function output_of(script, source)
  local path = workshop.write(source or SERVICE)
  finally(function() os.remove(path) end)
  local lines = {}
  local result = raft.scenario { members = 1, machine = path,
    run = function(cluster)
      script(cluster:client(), cluster)
      for _, line in ipairs(cluster:events "machine%.") do
        lines[#lines + 1] = line:match "machine%..*"
          :gsub(path:match "[^/]*$", "FILE")
      end
    end }:run { seed = 1 }
  assert(result.ok, result.violation and result.violation.text)
  return lines, result
end

local function texts_of(script, source)
  local texts = {}
  for i, line in ipairs((output_of(script, source))) do
    texts[i] = line:match 'text="(.*)"$' or line
  end
  return texts
end

local function text_of(code)
  return texts_of(function(client)
    client:propose { "run", "local ordered = ... " .. code }
  end)[1]
end

describe("print", function()
  it("works in commands, timers and questions", function()
    assert.same({ "a 1", "ring", "asked" }, texts_of(function(client, cluster)
      client:propose { "say", "a", 1 }
      client:propose { "later", "ring" }
      cluster:sleep "2s"
      client:query { "ask" }
    end))
  end)

  it("works in a plain machine, and names the entry", function()
    local index
    local lines = output_of(function(client)
      index = client:propose "x"
    end, workshop.around "print(command) return entry.index")
    assert.same({ ('machine.print index=%d text="x"'):format(index) }, lines)
  end)

  it("shows tables, and calls no metamethod", function()
    assert.equal("{1, 'b', [5]=true, ['a b']={}, c={d=0.5}} nil null function"
      .. " {k=2}", text_of [[
      local loud = { __tostring = error, __index = error, __pairs = error }
      print(setmetatable({ 1, "b", [5] = true, ["a b"] = {}, c = { d = .5 } },
        loud), nil, raft.null, print, ordered.compact { k = 2 })]])
  end)

  it("cuts cycles, large tables and long texts", function()
    assert.equal("{{{{{...}}}}}", text_of "local t = {} t[1] = t print(t)")
    assert.matches("^{1, 2, .*, 64, %.%.%.}$", text_of [[
      local t = {} for i = 1, 10000 do t[i] = i end print(t)]])
    local text = text_of [[print(("\195\169"):rep(100000))]]
    assert.equal(("\195\169"):rep(496) .. "...", text)
  end)

  it("cannot forge a line or steer a terminal", function()
    assert.equal('<0A>x<0D><1B>[2J<00><C2><9B><E2><80><A8><FF>\\"\195\169',
      text_of [[print "\nx\r\27[2J\0\194\155\226\128\168\255\"\195\169"]])
  end)

  it("is quiet while a restart replays the log", function()
    assert.same({ "before", "after" }, texts_of(function(client, cluster)
      client:propose { "run", "print 'before'" }
      cluster:crash(1)
      cluster:restart(1)
      client:propose { "run", "print 'after'" }
    end))
  end)

  it("has a rate limit, and says how many lines it dropped", function()
    local texts = texts_of(function(client, cluster)
      client:propose { "run", "for i = 1, 1500 do print(i) end" }
      cluster:sleep "2s"
      client:propose { "run", "for i = 1, 300 do print 'more' end" }
    end)
    assert.equal("1000", texts[1000])
    assert.equal("machine.print_dropped lines=500", texts[1001])
    assert.equal("more", texts[1201])
    assert.matches("^machine.print_dropped lines=%d%d%d?$", texts[#texts])
  end)

  it("shares that limit with questions that run beside commands", function()
    local texts = texts_of(function(_, cluster)
      for i = 1, 20 do
        local verb = i % 2 == 0 and "propose" or "query"
        cluster:client():start(verb, "x")
      end
      cluster:sleep "1s"
    end, LOUD)
    assert.is_true(#texts > 1000 and #texts < 1100, #texts)
  end)

  it("reports dropped lines at most once a second", function()
    local texts = texts_of(function(client)
      for _ = 1, 4 do
        client:propose "x"
      end
    end, LOUD)
    local _, reports = table.concat(texts):gsub("print_dropped", "")
    assert.equal(1, reports)
  end)

  it("does not count against the limit on instructions", function()
    local path = workshop.write(workshop.around [[
      local list = {}
      for i = 1, 50 do list[i] = i end
      for _ = 1, command do print(list) end]])
    finally(function() os.remove(path) end)
    local function run(lines)
      return raft.scenario { members = 1, machine = path, instructions = 100000,
        run = function(cluster) cluster:client():propose(lines) end }:run {}
    end
    assert.is_true(run(300).ok)
    assert.is_false(run(1e6).ok)
  end)

  it("does not change the course of a simulated run", function()
    local function course_of(body) -- the hash would cover the code in the log
      local _, result = output_of(function(client)
        client:propose "x"
      end, workshop.around(body))
      return { result.events, result.now }
    end
    assert.same(course_of "", course_of "print(command)")
  end)
end)

describe("a Lua error in a machine", function()
  it("is logged with its traceback, once for each place", function()
    local answer
    local texts = texts_of(function(client)
      client:try("propose", { "buy" })
      answer = select(2, client:try("propose", { "buy" }))
    end)
    assert.equal(1, #texts)
    assert.matches("^FILE:4: attempt to index .*; at FILE:4, from FILE:10$",
      texts[1])
    assert.matches("attempt to index", answer)
    assert.not_matches("from", answer)
  end)

  it("is logged if table.sort cannot compare two values", function()
    local texts = texts_of(function(client)
      client:try("propose", { "run", "table.sort { {}, {} }" })
    end)
    assert.matches(":1: attempt to compare two table values; at ", texts[1])
  end)

  it("is logged if a timer raises it", function()
    local texts = texts_of(function(client, cluster)
      client:propose { "later", "typo" }
      cluster:sleep "2s"
    end)
    assert.equal(1, #texts)
    assert.matches("; at FILE:4, from FILE:14$", texts[1])
  end)

  it("is not logged if it is a refusal, or the machine catches it", function()
    assert.same({}, texts_of(function(client)
      client:try("propose", { "deny" })
      client:propose { "run", "pcall(function() error 'mine' end)" }
    end))
  end)
end)
