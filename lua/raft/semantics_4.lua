-- SPDX-License-Identifier: MIT
--
-- semantics_4.lua - tells plain Lua that it cannot load a service's libraries.

require "raft.atomic"
