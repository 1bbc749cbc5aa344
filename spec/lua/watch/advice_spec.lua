-- SPDX-License-Identifier: MIT
--
-- advice_spec.lua - reports about code that was not written for the sandbox
-- name a fix, and the file that is at fault.

local bare = require "raft.machine.bare"
local raft = require "raft"
local sim_command = require "spec.support.sim_command"
local watched = require "spec.lua.watch.watched"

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
        require "raft.atomic"
        local ids = require "ids"
        function S.command.draw() ids.draw() end]]), { strict = true })
      assert.error_matches(function() unit:propose { "draw" } end,
        name .. " has changed[^\n]* belongs to ids.lua")
    end)
  end
end)
