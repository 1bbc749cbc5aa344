-- SPDX-License-Identifier: MIT
--
-- semantics_5.lua - tells plain Lua that it cannot load a service's libraries.

require "raft.atomic"
