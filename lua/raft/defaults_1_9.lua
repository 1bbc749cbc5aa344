-- SPDX-License-Identifier: MIT
--
-- defaults_1_9.lua - gives a machine what version 1.9 recommends: rollback, a
-- limit on strings, and the newest sandbox. A service gets this module from
-- service.new { defaults = "1.9" }, and a plain machine requires it.
--
-- Its meaning is frozen. A version stores this text, so members of 1.8 run it
-- too. They take it for a user's module, so it must return no table, which they
-- would name among the constants (machine/links/graph.lua).

local atomic = require "raft.atomic"
require "raft.semantics_8" -- before limit_strings, which older ones lack
atomic.limit_strings()
