-- SPDX-License-Identifier: MIT
--
-- replicate.lua - the pages of the Lua functions for members, clients and
-- machines. outline.lua describes the form.

local library_texts = require "scripts.lib.reference.lua.library_texts"

local function fields(class, heading)
  return { heading = heading or "Fields of " .. class, class = class,
    level = 3 }
end

local function object(heading, class, text, only)
  return { heading = heading, class = class, text = text, only = only or "" }
end

local function methods(heading, class, text, implied)
  return { heading = heading, class = class, text = text, only = "",
    implied = implied, is_table = true }
end

-- ---- members and clients ----------------------------------------------------

local raft = {
  name = "raft", title = "The module raft",
  summary = 'What `require "raft"` returns, and the other modules.',
  { heading = "Fields of raft", class = "raft", is_index = true,
    text = '`require "raft"` returns a table with these fields.' },
  fields "raft.ErrorCode",
  { "init", "raft.is_empty" },
  { heading = "Modules that a machine may require", text = [[
- [`raft.service`](service.md) makes a state machine of named handlers.
- `raft.services` has all
  [built-in services](docs/built-in.md).
- [`raft.arguments`](arguments.md) declares what handlers take.
- [`raft.callers`](callers.md) controls access to calls and events.
- [`raft.leases`](leases.md) lets clients hold leases.
- [`raft.records`](records.md) keeps records with indexes.
- [`raft.atomic`](atomic.md) changes the limits of a call.
- [`raft.ordered`](ordered.md) has compact maps, and iterates in a fixed order.
- `raft.kv` is a
  [key-value store](docs/reference/machines.md#built-in-machines).

The following modules have no functions. A machine requires one for its effect.

- `raft.no_rollback` lets a machine
  [do without rollback](docs/reference/atomic.md#do-without-rollback).
- `raft.compact_migrate` lets 'migrate' get
  [compact maps](docs/reference/upgrades.md#large-compact-maps) in place of
  plain tables.
- `raft.records.words_1` and `raft.records.words_2` choose a
  [rule for words](docs/reference/records.md#words).
- `raft.ticks` asks for
  [ticks and waiting queries](docs/reference/machines.md#ticks).]] },
  { heading = "Names of machines", text = [[
These names are for the option 'machine', and not for 'require'.

- raft.machines.set, raft.machines.queue, raft.machines.bank,
  raft.machines.lists and raft.machines.rooms are
  [machines for tests](docs/reference/nemeses.md#workloads).
- raft.machine.kv_1, raft.machine.kv_2, raft.machine.kv_3 and
  raft.machine.kv_4 are
  [stored sources](docs/reference/machines.md#raftkv) of raft.kv.]],
  },
  { heading = "Modules that need their own require", text = [[
raft.cli and raft.machine are not fields of 'raft'. Load them by name, as in
`require "raft.cli"`. Each has one public function, which follows below. Several
[modules for tests](README.md) are loaded in the same way.]] },
  { "cli", "cli.run", as = "raft.cli.run", params = 1 },
  { "machine/files", "files.find", as = "raft.machine.find" },
}

local node = {
  name = "node", title = "Members in Lua",
  summary = "`raft.init`, `raft.join` and `raft.node` make and run a member.",
  text = [[
These functions make a member's directory, and run the member inside your own
program. For an introduction, see docs/embed.md.]],
  { "node", "node.init", as = "raft.init" },
  { "internal/member/admin/join", "join.join", as = "raft.join" },
  { "node", "node.start", as = "raft.node" },
  fields("raft.node.Record", "Fields of a log record"),
  object("Methods of a node", "raft.Node", "raft.node returns it."),
  { "node", "Node:", as = "node:" },
}

local CALLS = {
  command = 'the command, such as { "set", "x", 1 }',
  query = 'the query, such as { "get", "x" }',
  result = "the machine's answer",
}

local client = {
  name = "client", title = "The Lua client", common = CALLS,
  summary = "`raft.client`: commands, queries, locks, leases and watches.",
  text = [[
A client finds the leader, and retries until a call's timeout. It has no thread:
its loop runs only inside client:step, client:run and calls that wait.

Where a method takes options and then a function, you may leave out the options,
as in client:propose(command, callback).]],
  { "client", "client.new", as = "raft.client" },
  { heading = "Options of raft.client", class = "raft.client.Options",
    level = 3, is_options = true },
  object("Methods of a client", "raft.Client",
    "raft.client and node:client return it."),
  { "client", "Client:propose", as = "client:propose" },
  fields("raft.client.More", "Third result of client:propose"),
  { "client", "Client:", as = "client:",
    only = "query status send_propose send_query send_status" },
  { "internal/client/common/lock", "lock.acquire", as = "client:lock" },
  { "internal/client/common/store", "store.", as = "client:" },
  { "internal/client/common/watch", "watch.start", as = "client:watch" },
  { "internal/client/common/watch", "watch.follow", as = "client:follow" },
  { "internal/client/common/timers", "timers.list",
    as = "client:failed_timers" },
  fields("raft.client.FailedTimer", "Fields of a failed timer"),
  { "internal/client/common/timers", "timers.retry",
    as = "client:retry_timers" },
  { "internal/client/common/timers", "timers.drop", as = "client:drop_timers" },
  { "internal/client/common/timers", "timers.tasks", as = "client:list_tasks" },
  fields("raft.client.Progress", "Fields of a task"),
  { "client", "Client:", as = "client:",
    only = "go sleep run step fd timeout outstanding close" },
  object("A call", "raft.Call",
    "A call is a request, a watch or a mirror that the client has begun."),
  { "internal/client/common/calls", "Call:", as = "call:" },
  object("A lock", "raft.Lock", "client:lock returns it.", "name token"),
  { "internal/client/common/lock", "Lock:", as = "lock:" },
  object("A lease", "raft.Lease", "client:lease returns it.", "id"),
  { "internal/client/common/lease", "Lease:", as = "lease:" },
  object("A job", "raft.Job", "client:take returns it.", "id value attempt"),
  { "internal/client/common/job", "Job:", as = "job:" },
  object("A mirror", "raft.Mirror", "client:mirror returns this kind of call."),
  { "internal/client/common/freshness", "Mirror:", as = "mirror:" },
}

local plain = {
  name = "plain", title = "The client in pure Lua", common = CALLS,
  summary = "`raft.plain`, for OpenResty and LuaSocket.",
  text = [[
`require "raft.plain"` needs no C module. Its calls have the options, results
and error codes of raft.client, but take no callback. raft.plain.null and
raft.plain.map stand for raft.null and raft.map. For an introduction, see
docs/clients/lua.md.]],
  { "plain", "plain.new", as = "raft.plain" },
  methods("Methods of a plain client", "raft.plain.Client", [[
'plain' stands for a client that raft.plain has returned. A call is
[a call of a plain client](#a-call-of-a-plain-client).]], "raft.plain.Call"),
  { "plain", "Client:", as = "plain:" },
  methods("A call of a plain client", "raft.plain.Call", [[
plain:prepare, plain:watch and plain:mirror return a call. It runs only inside
its method 'wait'. Other coroutines can cancel it.]]),
  { "plain", "Call:", as = "plain_call:" },
  object("A mirror of a plain client", "raft.plain.Mirror",
    "This call also has mirror:age and mirror:sync."),
}

local AS_IN_DRY_RUN = [[losses module_doubles dropped_options dropped_events
dropped_timers full kept_fields left_fields lowered_version repeated_migration
shared_differences shared_unchecked]]

local admin = {
  name = "admin", title = "Administration in Lua",
  summary = "`raft.admin` changes the members, the leader and the code.",
  text = "For an introduction, see docs/membership.md and docs/upgrade.md.",
  { "admin", "admin.open", as = "raft.admin" },
  object("Methods of an admin", "raft.Admin", "raft.admin returns it."),
  { "admin", "Admin:members", as = "admin:members" },
  fields "raft.admin.Member",
  fields "raft.admin.CatchUp",
  { "admin", "Admin:", as = "admin:", without = "members" },
  fields("raft.admin.Erased", "Result of admin:erase_history"),
  fields("raft.admin.Unerased", "A member that is not erased"),
  { heading = "Result of admin:upgrade", class = "raft.admin.Upgraded",
    level = 3, without = AS_IN_DRY_RUN, text = "The result may also have these"
      .. " fields of [a dry run](#result-of-a-dry-run): "
      .. AS_IN_DRY_RUN:gsub("%S+", "'%0'"):gsub("%s+", ", ") },
  fields("raft.upgrade.Report", "Result of a dry run"),
  fields("raft.upgrade.Objection", "A finding that refuses an upgrade"),
}

local backup = {
  name = "backup", title = "Backups and recovery in Lua",
  summary = "`raft.backup`, `raft.recover` and `raft.move`.",
  text = "For an introduction, see docs/backup.md.",
  { "backup", "backup.", as = "raft.backup.", only = "save verify restore" },
  { "recover", "recover.recover", as = "raft.recover" },
  { "internal/member/node/moved", "moved.move", as = "raft.move" },
}

local cert = {
  name = "cert", title = "Certificates in Lua",
  summary = "`raft.cert` makes and revokes certificates for TLS.",
  text = [[
These functions do what `luaraft cert` does. They never overwrite a key. For an
introduction, see docs/secure.md.]],
  { "cert", "cert.", as = "raft.cert." },
}

local state = {
  name = "state", title = "Reading states and logs in Lua",
  summary = "`raft.state` reads a machine's state, and `raft.inspect` a log.",
  text = [[
raft.state does what [`luaraft state`](docs/reference/state.md) does.
raft.inspect does what `luaraft wal` does.]],
  { "state", "state.", as = "raft.state." },
  { "inspect", "inspect.open", as = "raft.inspect" },
  fields "raft.inspect.Log",
  fields "raft.inspect.Segment",
  fields "raft.inspect.Snapshot",
  { "inspect", "Directory:", as = "directory:" },
}

-- ---- machines ---------------------------------------------------------------

-- The log stores the texts of these libraries, so they do not repeat these.
local SERVICES = {
  account = "the name of an account, see service.account",
  key = "tells the timers of one kind apart",
  kind = "the name of a handler in S.timer",
  noun = 'names the value in the refusal, such as "count"',
  part = "a service, as service.new returns it",
  self = "the 'self' of a handler",
  topic = "the name of a topic",
  value = "the value to check",
}

local service = {
  name = "service", title = "Functions of raft.service", common = SERVICES,
  summary = "Handlers, timers, events and refusals of a service.",
  texts = library_texts,
  text = [[
Below, 'service' is `require "raft.service"`, and 'S' is your service. For an
introduction, see docs/services.md. See also docs/reference/services.md.]],
  { "service", "service.new" },
  object("Handlers of a service", "raft.Service", [[
A service defines some of these functions:

- S:init(options) makes the first state. It gets only the first machine options,
  or nil. service.option returns the active options.
- S.command:NAME(…) changes the state, and returns the answer.
- S.query:NAME(…) defines a query. It only reads, and returns the answer.
- S.ready:NAME(…) is the [guard](docs/services.md#commands-that-wait) of a
  command. It returns whether the command can run, and a topic to wait for.
- S.timer:KIND(key) runs when a timer is due.

A handler takes up to 7 arguments. A missing or null argument arrives as nil. A
surplus argument, or a null as a field of an argument, is
[refused](docs/reference/services.md#your-own-handlers). Nested deeper, null
arrives as raft.null, which **counts as true**. A handler that
[declares its arguments](docs/records.md#declare-the-arguments) sees raft.null
only where the type is args.nullable or args.raw.]]),
  { heading = "Durations in a service", text = [[
A duration is a string with the unit 'us', 'ms', 's', 'min', 'h' or 'd', such as
`"30s"`. If a client sends a bare number other than 0 to a built-in handler, or
for an argument that is declared as args.duration, the call is refused with
'invalid'. A handler without a declaration
[refuses](docs/reference/services.md#your-own-handlers) a client's number below
1,000,000 when it uses that as a duration.

Inside a handler, a duration may also be a number of microseconds. A number from
1 to 9,999 causes a [warning](docs/debugging.md#warnings), since it was probably
meant as seconds.]] },
  { "service/methods", "Service.refuse", as = "self:refuse" },
  { "service", "service.refusal" },
  { heading = "How a refusal reaches the client", level = 3, text = [[
A Lua client returns `nil, message, code, detail`, where detail.refused is true.
The detail has retry_ms if service.retry_after gives a time. Over RPC, a refusal
is the error apply_failed with the text `refused(CODE): MESSAGE`.]] },
  { "service/methods", "Service:", as = "self:",
    only = "after at cancel check_timers publish position token" },
  { "service/methods", "Service.", as = "self:", without = "refuse" },
  { "service/values", "values.", as = "service.",
    only = "text whole duration options size" },
  { "service/topics", "topics.check", as = "service.check_event" },
  { "service/option", "option.get", as = "service.option" },
  { "service/classes", "classes.add", as = "service.class" },
  { "service", "service.compact" },
  { "service/state", "state.map", as = "service.map" },
  { "service/invariants", "invariants.add", as = "service.invariant" },
  { "service/gauges", "gauges.add", as = "service.gauge" },
  { "service/state", "state.add_account", as = "service.account" },
  { "service", "service.", only = "check_room add_bytes" },
  { "service/state", "state.recount", as = "service.recount" },
  { "service", "service.",
    without = "new refusal compact check_room add_bytes" },
  { "service/dispatch", "dispatch.add_retry", as = "service.retry_after" },
}

local arguments = {
  name = "arguments", title = "Functions of raft.arguments",
  summary = "Types for the arguments of handlers.",
  texts = library_texts, implied = "raft.arguments.Type",
  common = { part = SERVICES.part, value = SERVICES.value,
    name = "the handler's name" },
  text = [[
Below, 'args' is `require "raft.arguments"`. For an introduction, see
docs/records.md#declare-the-arguments.]],
  { "arguments", "arguments.", as = "args.",
    only = "command query answer check" },
  object("Types of arguments", "raft.arguments.Type", [[
Each of the following functions returns a type. A call whose argument does not
have its declared type is refused as 'invalid'.]]),
  { heading = "Options of a type", class = "raft.arguments.Options", level = 3,
    is_options = true },
  { "arguments", "arguments.", as = "args.",
    without = "command query answer check" },
}

local callers = {
  name = "callers", title = "Functions of raft.callers",
  summary = "Access control for commands, queries and events.",
  common = { part = SERVICES.part,
    rule = "only reads, like a query. self:caller names the reader" },
  text = [[
Below, 'callers' is `require "raft.callers"`. Call its functions at the top of a
file. For an introduction, see docs/callers.md.]],
  { "callers", "callers.", without = "test_names" },
}

local leases = {
  name = "leases", title = "Functions of raft.leases",
  summary = "Leases in a service of your own.",
  common = { self = "the instance, as a handler gets it" },
  text = [[
Below, 'leases' is `require "raft.leases"`. For an introduction, see
docs/services.md#leases.]],
  { "leases", "leases." },
}

local KEY = { name = "key...", types = { "string", "number", "boolean" },
  text = "one value for each field of the key" }

local RECORD_PARAMS = {
  ["collection:get"] = { KEY },
  ["collection:update"] = { KEY, { name = "changes", types = { "table" },
    text = "the fields to set. raft.null removes a field" } },
  ["collection:delete"] = { KEY },
}

local records = {
  name = "records", title = "Functions of raft.records", common = SERVICES,
  summary = "Collections of records with indexes.",
  params = RECORD_PARAMS, texts = library_texts,
  text = [[
Below, 'records' is `require "raft.records"`, and 'collection' is a field that
records.define has made, such as self.offers. A key of two fields is two
arguments. For an introduction, see docs/records.md.]],
  { "records", "records.define" },
  { "records", "records.from" },
  { "records", "records.words" },
  { "records", "records.task" },
  { "records", "records.start" },
  { "records", "records.progress" },
  { "records", "records.delete" },
  { "records/collection", "Collection:", as = "collection:" },
  object("A selection", "raft.records.Selection",
    "collection:by returns a selection: some records, in an index's order."),
  { heading = "Options of a selection", class = "raft.records.Options",
    level = 3, is_options = true },
  { "records/selection", "Selection:", as = "selection:" },
}

local atomic = {
  name = "atomic", title = "Functions of raft.atomic",
  summary = "The limit of steps for a call.",
  text = [[
These functions change the limits of a state machine with rollback. Below,
'atomic' is the result of `require "raft.atomic"`. For an introduction, see
docs/reference/atomic.md.]],
  { "editor/atomic", "atomic." },
}

local ordered = {
  name = "ordered", title = "Functions of raft.ordered",
  summary = "Iteration in a fixed order, and compact maps.",
  common = { t = "a table or a compact map" },
  text = [[
Below, 'ordered' is `require "raft.ordered"`. It sorts keys as the sandbox does:
first numbers, then strings byte by byte, then 'false' and 'true'.]],
  { heading = "Functions", is_table = true,
    text = "'t' is a table or a compact map." },
  { "editor/ordered", "ordered." },
}

return {
  { title = "Members and clients",
    raft, node, client, plain, admin, backup, cert, state },
  { title = "Machines and services",
    service, arguments, callers, leases, records, atomic, ordered },
}
