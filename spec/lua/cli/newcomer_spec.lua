-- SPDX-License-Identifier: MIT
--
-- newcomer_spec.lua - what the tools make of a first service, and of its paths.

local bare = require "raft.machine.bare"
local lint = require "raft.lint"
local raft = require "raft"
local sim_command = require "spec.support.sim_command"

local SERVICE = [[
local args = require "raft.arguments"
local S = require("raft.service").new()
function S.command:go() return true end
%s
return S]]

describe("a first service", function()
  local dir

  before_each(function()
    dir = sim_command.open()
  end)

  after_each(function()
    dir:close()
  end)

  local function write(line, name)
    return dir:write(name or "s.lua", SERVICE:format(line))
  end

  local function load_error(path)
    local machine, message = bare.open { machine = path }
    assert.is_nil(machine)
    return message
  end

  it("gets a hint if it defines a command in S.commands", function()
    assert.matches("s.lua:4: .*; define a command as S.command:NAME",
      load_error(write "function S.commands:book() end"))
  end)

  it("gets a hint if its instance cannot reach apply", function()
    for _, new in ipairs { "function M.new() return setmetatable({}, M) end",
      "M.__index = M function M:new() return setmetatable({}, self) end" } do
      local text = "local M = { apply = type } " .. new .. " return M"
      assert.matches("M.__index = M, and let M.new (not M:new)",
        load_error(dir:write("m.lua", text)), 1, true)
    end
  end)

  it("gets no remark for having no queries", function()
    local report = assert(lint.run { machine = write "", commands = 60 })
    assert.is_true(report.ok)
    for _, remark in ipairs(report.remarks) do
      assert.not_matches("was answered", remark.text)
    end
  end)

  it("is refused by its encoding if that is UTF-16", function()
    for _, bytes in ipairs { "\255\254-\0-\0", "\254\255\0-\0-" } do
      local expected = "part.lua: expected UTF%-8, got UTF%-16"
      assert.matches(expected, load_error(dir:write("part.lua", bytes)))
      assert.matches(expected, load_error(write 'require "part"'))
    end
  end)

  it("shows valid UTF-8 in a refusal, and escapes other bytes", function()
    local unit = raft.unit(
      write 'args.command(S, "go", { n = args.integer() })')
    for sent, shown in pairs {
      ["köln €한😀"] = "köln €한😀", ["k\246ln"] = "k\\xF6ln",
      ["\226\130"] = "\\xE2\\x82", ["\194\155"] = "\\xC2\\x9B",
      ["\224\128\128"] = "\\xE0\\x80\\x80", ['"\128'] = "\\x22\\x80",
      ["\237\160\128"] = "\\xED\\xA0\\x80",
      ["\244\144\128\128"] = "\\xF4\\x90\\x80\\x80",
    } do
      local _, message = unit:propose { "go", sent }
      assert.matches('got "' .. shown .. '"', message, 1, true)
    end
  end)

  it("has its null arguments named in a warning", function()
    write [[function S.command:go(_) error "oops" end
      function S.commands() return { "go", { { labels = raft.null } } } end]]
    local _, out, err = dir:shell "luaraft lint s.lua --commands 5"
    assert.matches("labels=raft.null", out .. err, 1, true)
  end)

  it("finds modules in a directory with ? and ; in its name", function()
    local rocks = "a?;b/lua_modules/share/lua/" .. _VERSION:match "%d%.%d"
    dir:shell("mkdir -p '" .. rocks .. "'")
    dir:write(rocks .. "/rock.lua", "return 1")
    dir:write("a?;b/part.lua", "return 1")
    write('require "part" require "rock"', "a?;b/s.lua")
    dir:write("a?;b/run.lua", [[return require("raft").scenario {
      machine = "s", members = require "part",
      run = function(cluster) cluster:client():propose { "go" } end }]])
    local code, out, err = dir:sim "'a?;b/run.lua'"
    assert.equal(0, code, out .. err)
  end)

  it("has no .. in its path for LCOV, except after a link", function()
    dir:shell "mkdir -p p/a/b; ln -s p/a/b link"
    write("", "p/s.lua")
    dir:write("p/a/b/run.lua", [[return require("raft").scenario {
      machine = "../../s.lua", members = 1,
      run = function(cluster) cluster:client():propose { "go" } end }]])
    dir:sim "p/a/b/run.lua --lcov out"
    assert.equal("p/s.lua", dir:read("out"):match "SF:(%C*)")
    dir:sim "link/run.lua --lcov out"
    assert.equal("link/../../s.lua", dir:read("out"):match "SF:(%C*)")
  end)
end)
