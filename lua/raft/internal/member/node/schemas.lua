-- SPDX-License-Identifier: MIT
--
-- schemas.lua - the options of raft.node and raft.init.

local bounds = require "raft.internal.member.node.limits"
local core = require "raft.core"

local schemas = {}

---@class raft.node.Options
---@field dir string the directory that raft.init made. With 'peers',
--- 'create' or 'join', it may be empty or missing.
---@field peers string|string[]? 3 to 14 addresses, the same list on every host.
--- If 'dir' is empty, this host joins their cluster under a new id. If all of
--- them are empty, they wait for `luaraft bootstrap` or a restore. See
--- docs/reference/peers.md.
---@field drop_after string? with 'peers': the leader removes a host that is not
--- among them, and has been silent for this long; default: never
---@field bootstrap boolean? with 'peers': true makes an empty cluster whenever
--- all hosts are empty, so use it only for data that may be lost. false refuses
--- even `luaraft bootstrap`; default: only after that command
---@field create boolean? starts a cluster of one member at 'listen'. It fails
--- if 'dir' is in use, or if an address of 'join' answers; default false
---@field join string|string[]? addresses of members. If 'dir' is empty, this
--- member joins their cluster. See
--- docs/reference/by-hand.md#create-and-join.
---@field join_timeout string? how long a joiner tries to get its id; default
--- "30s"
---@field admit boolean? as leader, lets members join and leave by themselves.
--- Without TLS, anyone who reaches the port can then change the members;
--- default false
---@field voters integer? with 'admit' or 'peers': joiners beyond this many
--- voters wait as spares; default: no limit
---@field replace_after string? with 'voters': a spare replaces a voter that has
--- been silent for this long, and at least for 'check_quorum'. A spare that is
--- as silent is removed; default: never
---@field swap_after string? with 'voters': a voter lends its vote to a spare if
--- it stops, or is silent, stalled or full for this long; default: never
---@field id integer? with 'create' or 'join': the id in the new member's
--- certificate; default: the next unused id
---@field name string? with 'create' or 'peers': the name of the cluster. With
--- 'peers' and 'tls', the certificate gives it; default "raft"
---@field machine string? the machine's first version: a module name or a Lua
--- file. It is not needed once the log has a version, see docs/upgrade.md.
---@field upgrade boolean? for development: proposes an upgrade to 'machine' if
--- that code is new, see docs/reference/upgrades.md#starting-a-member. Unlike
--- with `serve --upgrade`, the member serves clients meanwhile; default false
---@field accept string|string[]? with 'upgrade': as for admin:upgrade
---@field add_rollback boolean? with 'upgrade': as for admin:upgrade; default
--- false
---@field rebuild_indexes boolean? with 'upgrade': as for admin:upgrade; default
--- false
---@field renames table<string, string>? with 'upgrade': as for admin:upgrade
---@field variables table<string, "keep"|"reset">? with 'upgrade': as for
--- admin:upgrade
---@field repair integer? the number of a version whose code stops the member.
--- The file in 'machine' runs in its place.
---@field machine_options any? the argument of the machine's 'new'
---@field listen string? the address to listen at: "host:port"; default: the
--- member's own address
---@field advertise string? the address at which others reach this member. A
--- restart announces it to the leader. It is the default of 'listen'.
---@field http string? a further address to listen at, for HTTP only
---@field http_hosts string? further names that HTTP clients use for this
--- member: "a.example,b.example"
---@field forward boolean? as a follower, serves HTTP requests that arrive
--- through a balancer or a tunnel, in place of a redirect; default false
---@field http_token_file string? with 'tls': a file with a token that opens
--- /metrics and the live page
---@field tls string? a directory of certificates, or one certificate in it. See
--- docs/secure.md.
---@field tls_allow_plain boolean? with 'tls': also accepts members and clients
--- without TLS; default false
---@field accept_any_id boolean? with 'tls': a certificate for any id counts for
--- every member. 'peers' implies this; default false
---@field insecure boolean? allows an address that other hosts can reach,
--- although connections are not authenticated; default false
---@field sandbox boolean? whether the machine runs in the sandbox, see
--- docs/reference/machines.md#what-the-sandbox-changes; default true
---@field memory string|integer? the limit of the machine's memory; default
--- "1GiB"
---@field instructions integer? the limit of Lua instructions for one call of
--- the machine. Handlers with rollback count steps instead.
---@field limits table<string, string|integer>? limits by name, such as {
--- entry_bytes = "64KiB" }. See docs/reference/member-limits.md.
---@field heartbeat string? the time between two heartbeats of the leader;
--- default "50ms"
---@field election_timeout string? how long the leader may be silent before an
--- election. If you set it, no timeout adapts to round trips, see
--- docs/reference/timing.md#timeouts; default "250ms", or more on slow links
---@field election_spread string? the longest random time that is added to the
--- election timeout; default "250ms"
---@field check_quorum string? a leader steps down if no majority has answered
--- for this long; default "500ms"
---@field idle_after string? a leader that has no work for this long slows its
--- heartbeats, and "0s" turns that off. See
--- docs/reference/timing.md#idle-clusters; default "5s", or "0s" if you set
--- another timing
---@field on_log fun(record: raft.node.Record)? receives the member's log
--- records, inside node:step and node:run
---@field on_leadership fun(is_leader: boolean, term: integer)? is called when
--- this member has gained or lost the leadership. See docs/embed.md#lead.
---@field level string? which records on_log gets: "none", "error", "warn",
--- "info", "debug" or "wire"; default "info"
---@field abandoned string? what a leader does with [a command whose caller has
--- left](../capacity.md#abandoned-commands): "drop" or "keep"; default "drop"
---@field hold_features boolean? the cluster begins to use no new feature, so
--- that its members can return to their previous luaraft. A new cluster refuses
--- it; default false
---@field replace_state boolean? discards the machine's state, and gets the
--- leader's state; default false
---@field witness boolean? the member votes and stores, but runs no machine.
--- Its limits cached_bytes and segment_bytes are 4 MiB unless given;
--- default false
---@field mixed_vm boolean? not public: accepts members on other Lua versions
---@field hold_unsynced boolean? not public: a kill loses unsynced writes
---@field bug string? not public: a deliberate bug, see support/bug.lua
---@field awaits_upgrade boolean? not public: with 'upgrade', clients are
--- refused until node:step has done that upgrade
---@field quiet string? not public: see quiet_us in peers/bootstrap.lua
---@field is_controlled boolean? not public: raft.chaos controls the member
--- through stdin
---@field addresses string|table? where members are now, if the addresses in
--- the log are outdated: "2=host:port"

schemas.NODE = {
  abandoned = { "one_of", words = { "drop", "keep" } },
  accept_any_id = { "boolean" },
  accept = { "findings" },
  add_rollback = { "boolean" },
  addresses = { "members" },
  advertise = { "address" },
  bug = { "string", inner = true },
  bootstrap = { "boolean" },
  create = { "boolean" },
  dir = { "path", required = true },
  drop_after = { "duration" },
  forward = { "boolean" },
  hold_unsynced = { "boolean", inner = true },
  http = { "address" },
  http_hosts = { "string" },
  http_token_file = { "path" },
  id = { "id" },
  insecure = { "boolean" },
  join = { "addresses" },
  join_timeout = { "duration", default = "30s" },
  tls = { "path" },
  tls_allow_plain = { "boolean" },
  is_controlled = { "boolean", inner = true },
  instructions = { "whole", min = 1 },
  level = { "one_of", words = { "none", "error", "warn", "info", "debug",
                                "wire" } },
  limits = { "table" },
  listen = { "address" },
  machine = { "string" },
  machine_options = { "any" },
  memory = { "size" },
  name = { "string", default = "raft" },
  on_leadership = { "function" },
  on_log = { "function" },
  peers = { "peers" },
  -- Members that have lost a connection dial again within 1.5 s.
  quiet = { "duration", default = "3s", inner = true },
  rebuild_indexes = { "boolean" },
  repair = { "whole", min = 1 },
  sandbox = { "boolean", default = true },
  upgrade = { "boolean" },
  renames = { "renames" },
  variables = { "variables" },
  voters = { "whole", min = 1, max = 14 }, -- the 15th member is the spare
}
for name, rule in pairs(bounds.TIMINGS) do
  schemas.NODE[name] = rule
end
-- A member's own option (core/replica/options.h) needs a row above only if it
-- is more than a boolean or a duration.
for name, row in pairs(core.member_options) do
  if row.giver ~= "derived" and not schemas.NODE[name] then
    schemas.NODE[name] = { row.type, inner = row.giver == "inner" }
  end
end

---@class raft.node.Host
---@field spawn fun(fn: function) runs 'fn' in a new coroutine of the host
---@field poll raft.client.Poll suspends such a coroutine

schemas.HOST = {
  poll = { "function", required = true },
  spawn = { "function", required = true },
}

schemas.ATTACH = {
  host = { "table", required = true },
  on_stop = { "function", required = true },
}

---@class raft.node.LeaveOptions
---@field timeout string? how long to repeat the request; default "30s"

schemas.LEAVE = { timeout = { "duration", default = "30s" } }

---@class raft.init.Options
---@field id integer the id of this member, from 1
---@field dir string a directory that is empty or does not exist
---@field members string|table<integer, string> all members:
--- "1=host:port,2=host:port" or { [1] = "host:port", [2] = "host:port" }. Give
--- every member the same list.
---@field name string? name of the cluster, the same for every member; default
--- "raft"
---@field limits table<string, string|integer>? limits as for raft.node. They
--- apply to the first log files.

schemas.INIT = {
  dir = { "path", required = true },
  id = { "id", required = true },
  limits = { "table" },
  members = { "members", required = true },
  name = { "string", default = "raft" },
}

return schemas
