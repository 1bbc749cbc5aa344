---@meta raft.atomic
-- SPDX-License-Identifier: MIT
--
-- atomic.lua - tells a user's editor what require "raft.atomic" returns.
-- raft/machine/atomic.lua makes that module for each machine.

-- luacheck: no unused

---@class raft.atomic
local atomic = {}

--- At the top of a file, sets how many steps each call of this version may
--- take. Without that, the limit is 10,000,000.
---
--- In a handler, allows this call at most 'steps' more steps. That never raises
--- the limit.
---@param steps integer from 1 to 1,000,000,000
function atomic.limit(steps) end

--- At the top of a file, lowers the limit on the results of `string.gsub`,
--- `string.format`, `string.pack`, `string.rep` and `table.concat` in handlers,
--- and from semantics 10 on of `..` and of a match's captures.
--- A longer one is the error `resulting string too large`.
---@param bytes integer? from 1 MiB to 64 MiB; default 64 MiB
function atomic.limit_strings(bytes) end

--- Returns how many steps the running handler has taken so far.
---@return integer steps
function atomic.steps() end

return atomic
