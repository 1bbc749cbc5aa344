-- SPDX-License-Identifier: MIT
--
-- revision_4.lua - the name under which atomic.lua finds parts.read_only.

return { read_only = require("raft.machine.sandbox.parts").read_only }
