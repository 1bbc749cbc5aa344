-- SPDX-License-Identifier: MIT
--
-- library_texts.lua - replaces comments of the service libraries, by function.
--
-- Clusters store the sources of a library with their comments. So a better text
-- goes here, where it does not make a new library.

return {
  ["self:at"] = [[
Like self:after, but at a time of the leader's wall clock. Do not use it for
leases. The timer may notice a jump of that clock only after a minute.

A query may be answered when the time has come, but the timer has not run
yet. So let queries compare the time with self:time.]],
  ["self:check_timers"] = [[
Refuses the command unless 'count' further timers fit within the limit. A
service without rollback calls this before it changes anything.]],
  ["self:token"] = [[
Returns a [fencing token](docs/services/lock.md#fencing-tokens): a number above
all that this counter has returned. It is at least the time in milliseconds, so
it normally still grows
[after a restore](docs/services/lock.md#locks-and-tokens-after-a-restore).]],
  ["self:time"] = [[
Returns the time of the entry, or in a query that of the last entry. In
'migrate', it returns the time of the upgrade.]],
  ["self:wake"] = "Reruns the queries and guards that wait for a topic.",
  ["self:wait"] = [[
In a query: asks to run it again when the topic is woken. The query must still
return an answer, which is sent when the client's wait has ended.]],
  ["service.invariant"] = [[
States something that is true of the state after every entry. Call it at the top
of a file. The [invariant](docs/debugging.md#invariants) holds if 'check'
returns true or nothing. It is broken if 'check' returns nil.]],
  ["service.whole"] = [[
Returns an integer from 0 to 2^52 - 1. Refuses any other value as 'invalid',
also a negative number.]],
  ["service.option"] = [[
Returns a copy of one machine option of the active version, or of all.]],
  ["service.map"] = [[
Returns a compact map that is part of the state, but is no field of 'self'. The
first call with a name makes the map. Make it in 'init', since a query or a
guard cannot.]],
  ["service.check_room"] = [[
Refuses the command with 'full' unless an account may grow by 'bytes'. For an
example, see service.account.]],
  ["service.account"] = [[
Gives a part an [account](docs/reference/services.md#count-your-own-data), in
which its handlers count the bytes that they store.]],
  ["service.compact"] = [[
Returns a [compact map](docs/reference/machines.md#compact-maps), for very many
keys.]],
  ["selection:count"] = [[
Counts the records. That takes logarithmic time, unless the index is
computed.]],
}
