-- SPDX-License-Identifier: MIT
--
-- old_module.lua - loads a renamed module by its old name.

local moved = require "raft.compat.moved"

---@param name string a key of raft.compat.moved
---@return any module
return function(name)
  local new = moved[name]
  if new:find "%.js$" then
    local stage = require "raft.report.stage"
    return require("raft.support.input").installed(stage.DIRECTORY .. "../",
      { new })
  end
  return (require(new))
end
