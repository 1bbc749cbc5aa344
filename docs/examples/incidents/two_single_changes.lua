-- SPDX-License-Identifier: MIT
-- A leader is cut off while it adds a voter, and its successor at once removes
-- one. The majorities of those two configurations need not overlap, so the
-- successor must first commit an entry of its own term.
-- This follows a kind of failure, and has no source.
-- It fails with the known bug change_before_noop (see luaraft bugs).
local raft = require "raft"

return raft.scenario { members = 4,
  sim_options = { spares = 1 }, run = function(cluster)
    local first = cluster:await_leader()
    local rest = cluster:others(first, 5)
    cluster:set_members({ 1, 2, 3, 4 }, { 5 })
    cluster:settle()
    cluster:partition({ first, 5 }, rest)
    cluster:set_members({ 1, 2, 3, 4, 5 }, {}, { wait = false })
    local second = cluster:await_moment "leader"
    cluster:set_members(rest)
    assert(#cluster:status(first).voters == 5)
    cluster:settle()
    assert(#cluster:status(second).voters == 3)
  end }
