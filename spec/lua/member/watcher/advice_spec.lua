-- SPDX-License-Identifier: MIT
--
-- advice_spec.lua - reports about code that was not written for the sandbox
-- name a fix, and the file that is at fault.

local bare = require "raft.machine.bare"
local raft = require "raft"
local sim_command = require "spec.support.sim_command"
local warnings = require "raft.internal.member.watcher.warnings"
local watched = require "spec.lua.member.watcher.watched"

local service = watched.service

describe("the advice", function()
  local folder

  before_each(function() folder = sim_command.open() end)
  after_each(function() folder:close() end)

  for _, row in ipairs {
    { "os.time()", frozen = "the time is entry.time", says = "self:time()" },
    { "function table.extend() end", says = "docs/libraries.md",
      frozen = "state belongs into the machine" },
    { "rawset(_G, 'Class', {})", says = "docs/libraries.md",
      frozen = "state belongs into the machine" },
  } do
    it("is in the warning, but not in the answer: " .. row[1], function()
      local machine = watched.open(service(
        "function S.command.run() " .. row[1] .. " end"))
      assert.equal(row.frozen, machine:propose "run".value:sub(-#row.frozen))
      assert.matches(row.says, machine:warnings()[1].text, 1, true)
    end)

    it("is given while a file loads, and in init: " .. row[1], function()
      for _, body in ipairs { row[1], "function S.init() " .. row[1] .. " end" }
      do
        local _, message = bare.open { sandbox = true,
          machine = folder:write("s.lua", service(body)) }
        assert.matches(row.says, message, 1, true)
      end
    end)
  end

  for body, says in pairs {
    ["math.randomseed(1)"] = "needs no seed",
    ["function S.init() math.random() end"] = "in a command or a timer",
  } do
    it("is given for " .. body, function()
      local _, message = bare.open { sandbox = true,
        machine = folder:write("s.lua", service(body)) }
      assert.matches(says, message, 1, true)
    end)
  end

  for body, is_advised in pairs {
    ["function S.command.run() assert(false, 'full') end"] = true,
    ["function S.command.run() error 'full' end"] = true,
    ["function S.command:run() return self.a.b end"] = false,
    ["function S.command.run() os.time() end"] = false,
  } do
    it("suggests a refusal only for an intended error: " .. body, function()
      local machine = watched.open(service(body))
      machine:propose "run"
      local text = warnings.text(machine:warnings())
      assert.matches("Lua error", text)
      assert.equal(is_advised, text:find "refuse instead" ~= nil, text)
    end)
  end

  it("is given by lint for a global of another host", function()
    folder:write("s.lua", service "function S.command.run() syslog() end")
    local _, out = folder:shell "luaraft lint s.lua --commands 1"
    assert.matches("syslog is not declared[^\n]*docs/libraries.md", out)
  end)

  it("is given once by serve", function()
    folder:write("s.lua", service "Class = {}")
    folder:shell "luaraft init --id 1 --dir data --members 1=127.83.7.1:7101"
    local _, _, err = folder:shell "luaraft serve s.lua --dir data"
    assert.equal(1, select(2, err:gsub("docs/libraries.md", "")), err)
  end)

  for name, source in pairs {
    last = "local last = 0 return { draw = function() last = last + 1 end }",
    ["ids.last"] = "local M = { last = 0 }"
      .. " function M.draw() M.last = M.last + 1 end return M",
    ["ids.used.count"] = "local M = { used = { count = 0 } }"
      .. " function M.draw() M.used.count = 1 end return M",
  } do
    it("names the module that has the variable " .. name, function()
      folder:write("ids.lua", source)
      local unit = raft.unit(folder:write("s.lua", service [[
        local ids = require "ids"
        function S.snapshot() return {} end
        function S.restore() end
        function S.command.draw() ids.draw() end]]), { strict = true })
      assert.error_matches(function() unit:propose { "draw" } end,
        name .. " has changed[^\n]* belongs to ids.lua")
    end)
  end
end)
