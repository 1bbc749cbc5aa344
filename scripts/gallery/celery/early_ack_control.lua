-- SPDX-License-Identifier: MIT
--
-- The control of early_ack.lua, which passes: workers acknowledge late.
--
-- It omits the cells that disturb the worker's link to Redis, since they can
-- fail in either mode. A worker pops a job, and only then records the job as
-- unacknowledged. So the job is lost if Redis' answer is lost (worker>store),
-- or is still in flight when the worker ends (worker). After a crash of Redis,
-- a worker of Celery 5.2 may take no more jobs.

local shop = require "shop"

return shop("safe", { "web", "web>store stop", "web>store kill",
  "web>store reset", "worker>pay" })
