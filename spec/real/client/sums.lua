-- SPDX-License-Identifier: MIT
--
-- sums.lua - locks, the store, and a command that shows if it is applied twice.

local S = require("raft.service").new(require "raft.services.lock",
  (require "raft.services.store"))

function S.command:add(key, amount)
  self[key] = (self[key] or 0) + amount
  return self[key]
end

return S
