-- SPDX-License-Identifier: MIT
--
-- By default, a worker of Celery acknowledges a job before it runs the job. If
-- the worker is killed, the job is lost. Celery documents this default:
-- https://docs.celeryq.dev/en/stable/glossary.html#term-early-acknowledgment

local shop = require "shop"

return shop "default"
