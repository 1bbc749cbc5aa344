-- SPDX-License-Identifier: MIT
--
-- The control of early_ack.lua, which passes: workers acknowledge late.
--
-- It omits the row worker>store, which fails in either mode. A worker pops a
-- job from Redis, and only then records the job as unacknowledged. So the job
-- is lost if Redis' answer is lost.

local shop = require "shop"

return shop("safe", { "web", "web>store", "worker", "worker>pay" })
