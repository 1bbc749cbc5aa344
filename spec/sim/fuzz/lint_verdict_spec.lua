-- SPDX-License-Identifier: MIT
--
-- What lint's last line and its spec claim.

local lint = require "raft.lint"
local sim_command = require "spec.support.sim_command"

-- The first command raises a Lua error, on which the bug depends.
local SUM = [[
require "raft.no_rollback"
local M, seen = {}, 0
M.__index = M
function M.new() return setmetatable({ sum = 0 }, M) end
function M.commands(random) return random(2) == 1 and 1 or {} end
function M:apply(n)
  if type(n) == "table" then self.is_armed = true end
  self.sum = self.sum + n
  %s
  return self.sum
end
function M:snapshot() return { self.sum, self.is_armed } end
function M:restore(image) self.sum, self.is_armed = image[1], image[2] end
return M]]

describe("lint #slow", function()
  local command

  before_each(function() command = sim_command.open() end)
  after_each(function() command:close() end)

  local function passes(spec)
    local function call(_, body) body() end
    local compile = rawget(_G, "loadstring") or load
    return pcall(assert(compile("local describe, it = ...\n" .. spec)), call,
      call)
  end

  for name, bug in pairs {
    variable = "if self.is_armed then seen = seen + 1; return seen end",
    loop = "while self.is_armed do end",
  } do
    it("makes a spec that passes a Lua error before a " .. name, function()
      local path = command:write("m.lua", SUM:format(bug))
      local spec = lint.run { machine = path, commands = 20 }.finding.spec
      assert.is_false(passes(spec))
      command:write("m.lua", SUM:format "")
      assert(passes(spec))
    end)
  end

  it("does not say fine if the time ends before a crash", function()
    local _, out = command:shell "luaraft lint raft.kv --limit-time 1us"
    assert.matches(": nothing found, but no crash was tried, after", out)
  end)
end)
