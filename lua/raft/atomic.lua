-- SPDX-License-Identifier: MIT
--
-- atomic.lua - what plain Lua gets for raft.atomic. In a state machine, the
-- sandbox provides this module and each raft.semantics_N, and reads no file.

error("raft.service, raft.atomic and their libraries load only inside a state"
  .. ' machine. To test a file, use raft.unit "FILE"', 0)
