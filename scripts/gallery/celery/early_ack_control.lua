-- SPDX-License-Identifier: MIT
--
-- The control of early_ack.lua, which passes: workers acknowledge late.
--
-- It omits the row worker>store, which fails in either mode. A worker pops a
-- job from Redis, and only then records the job as unacknowledged. So the job
-- is lost if Redis' answer is lost. It also omits crashes of Redis, after which
-- a worker of Celery 5.2 may take no more jobs.

local shop = require "shop"

return shop("safe", { "web", "web>store stop", "web>store kill",
  "web>store reset", "worker", "worker>pay" })
