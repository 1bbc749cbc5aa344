/* SPDX-License-Identifier: MIT
**
** rate.c - lets specs test core/replica/snapshot/rate_limit.c.
**
** rate_after_sync (limit, bytes, took_us) writes 'bytes' at time 0, under a
** limit in bytes per second. The disk was fast until now, but its sync of these
** bytes takes 'took_us'. Returns the time at which writing may continue. */

#include "bindings/compat.h"

#include "replica/snapshot/rate_limit.h"

void raft_probe_rate (lua_State *L);

static int rate_after_sync (lua_State *L) {
  struct replica_rate_limit rate
    = { .limit = (uint64_t)luaL_checkinteger (L, 1) };
  raft_time took_us = (raft_time)luaL_checkinteger (L, 3);
  replica_rate_on_sync (&rate, 0, 0, true);
  replica_rate_spend (&rate, 0, (size_t)luaL_checkinteger (L, 2));
  replica_rate_on_sync (&rate, took_us, took_us, true);
  lua_pushinteger (L, (lua_Integer)replica_rate_next (&rate));
  return 1;
}

void raft_probe_rate (lua_State *L) {
  lua_pushcfunction (L, rate_after_sync);
  lua_setfield (L, -2, "rate_after_sync");
}
