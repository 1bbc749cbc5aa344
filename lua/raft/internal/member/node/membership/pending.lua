-- SPDX-License-Identifier: MIT
--
-- pending.lua - stands in for the handle of a joiner that has no directory yet.
-- bindings/node/node.c describes the methods.

local core = require "raft.core"

local pending = {}

local function nothing() end

---@param listen string
---@return raft.core.Node
function pending.new(listen)
  local phase = "open"
  local function refuse()
    return nil, "the member has not joined",
      phase == "open" and "busy" or "closed"
  end
  return {
    close = nothing, signals = nothing, take = nothing,
    order = refuse, status = refuse,
    address = function () return listen end,
    fd = function () return nil end,
    phase = function () return phase end,
    stop = function () phase = "ended" end,
    wait = function (_, us) core.poll({}, {}, us or 0) end,
  }
end

--- Returns whether a node has its real handle. Only that has a descriptor.
---@param node raft.Node
---@return boolean
function pending.has_started(node)
  return node:fd() ~= nil
end

return pending
