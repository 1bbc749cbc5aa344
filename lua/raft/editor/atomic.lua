---@meta raft.atomic
-- SPDX-License-Identifier: MIT
--
-- atomic.lua - tells a user's editor what require "raft.atomic" returns. That
-- module has no file: raft/machine/atomic.lua makes it for each machine.

---@type raft.atomic
local atomic = {}

return atomic
