-- SPDX-License-Identifier: MIT
--
-- busy.lua - the machine of scripts/bench overload. Each command and each query
-- computes for about 10 ms.

local Busy = require("raft.service").new()

local function compute()
  local value = 1
  for _ = 1, 250000 do
    value = value * 75 % 65537
  end
  return value
end

Busy.command.write, Busy.query.read = compute, compute

return Busy
