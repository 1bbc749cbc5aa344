-- SPDX-License-Identifier: MIT
--
-- impossible.lua - known bugs that have no patch, because luaraft's design
-- rules them out. The keys are their numbers in the output of scripts/mutants.

local ONE_RECORD = "one record both installs a snapshot and empties the log"

return {
  [6] = {
    seen = "hashicorp#661",
    does = "a crash separates the writes of term and vote",
    reason = "the current term and the vote are written in one record",
  },
  [9] = {
    seen = "cowsql@4d9a9fc3",
    does = "a member campaigns while its entries are still being written",
    reason = "a candidate sends vote requests only after all earlier writes"
      .. " are durable",
  },
  [22] = {
    seen = "openraft@cecb5de8",
    does = "acknowledgements count after the follower has lost its log",
    reason = "acknowledged entries are durable, and a member whose directory"
      .. " lost them is refused (see 'wiped_accepted')",
  },
  [33] = {
    seen = "openraft@2af491fb",
    does = "writes that complete out of order leave the durable index behind",
    reason = "writes are performed in order and have increasing numbers",
  },
  [37] = {
    seen = "openraft@674e78aa",
    does = "conflicting entries survive a crash while a snapshot is installed",
    reason = ONE_RECORD,
  },
  [39] = {
    seen = "canonical@ed7dbd2",
    does = "a log file begins at index 1 after a snapshot was installed",
    reason = ONE_RECORD,
  },
  [41] = {
    seen = "RedisRaft#42",
    does = "the log's header is off by one after a snapshot was installed",
    reason = ONE_RECORD,
  },
  [44] = {
    seen = "etcd#18055",
    does = "two snapshots in quick succession crash a follower",
    reason = "a second snapshot at the same time is refused",
  },
}
