-- SPDX-License-Identifier: MIT
--
-- timers.lua - raft.services with a command that sets many idle timers at once.

local Timers = require("raft.service").new((require "raft.services"))

function Timers.command:idle(first, last)
  local tomorrow = self:time "1d"
  for key = first, last do
    self:at(tomorrow, "idle", key)
  end
end

function Timers.timer.idle() end

return Timers
