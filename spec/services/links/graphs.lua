-- SPDX-License-Identifier: MIT
--
-- graphs.lua - machines around spec/fixture/links/whole.lua.

local input = require "raft.internal.support.input"
local steps = require "spec.services.links.steps"

local graphs = {}

local MAINS = {
  service = [[
    local S, whole = require("raft.service").new(), require "whole"
    S.init, S.command.change = whole.init, whole.change
    S.query.describe = whole.describe
    return S]],
  ["plain machine"] = [[
    local M, whole = {}, require "whole"
    M.__index = M
    function M.new()
      local self = setmetatable({}, M)
      whole.init(self)
      return self
    end
    function M:apply(call) return whole.change(self, call[2], call[3]) end
    function M:query() return whole.describe(self) end
    return M]],
}

--- Returns a rig of a "service" or a "plain machine".
function graphs.open(kind)
  return steps.open_files { main = MAINS[kind],
    whole = assert(input.read "spec/fixture/links/whole.lua") }
end

return graphs
