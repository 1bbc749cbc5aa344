-- SPDX-License-Identifier: MIT
--
-- serve.lua - the subcommand luaraft serve: runs a member until it stops.

local address = require "raft.internal.support.address"
local advice = require "raft.machine.advice"
local bounds = require "raft.internal.member.node.limits"
local core = require "raft.core"
local diverged = require("raft.internal.member.node.diverged")
local flags = require "raft.internal.cli.flags"
local json = require("raft.internal.support.json")
local log = require("raft.internal.member.node.log")
local lost_commits = require("raft.internal.cli.member.serve.lost_commits")
local parsers = require("raft.internal.cli.parsers")
local quantity = require("raft.internal.support.quantity")
local schemas = require("raft.internal.member.node.schemas")
local shell = require("raft.internal.support.shell")
local signals = require "raft.internal.cli.signals"
local system = require "raft.internal.support.system"

local OK, REMOVED = 0, 5
local EXIT_AT_START = { machine = 2, diverged = 7 }

local ABANDONED = schemas.NODE.abandoned
local DEFAULT_MEMORY = 1024 * 1024 * 1024 -- as in core/port/machine.h

local NO_LOG = "%s: expected a member's log, got none; for a first start, give"
  .. " --peers with the addresses of all hosts, or run luaraft init; if this"
  .. " member has run before, check --dir"

---@class raft.cli.command.serve: raft.cli.Command
local command = {
  name = "serve", group = "member",
  summary = "Run a member until a signal ends it.",
  usage = [=[
Example: three members on this host.
   peers=127.0.0.1:7101,127.0.0.1:7102,127.0.0.1:7103
   for n in 1 2 3; do
      luaraft serve raft.kv --dir data/$n --peers $peers \
         --listen 127.0.0.1:710$n &
   done
   luaraft bootstrap --dir data/1    # once, for a new cluster
With one member on each host, give --tls in place of --listen.

Usage: luaraft serve --dir DIR [FLAGS] [MACHINE]]=],
  flags = {
    { "machine", "A Lua file, or a module name such as `raft.kv`.", args = "?",
      implied = "the version in the log" },
    { title = "Start a cluster",
      { "--dir DIR", "The member's data directory, which --peers, --create,"
        .. " --join or init makes.", count = 1, parse = parsers.directory },
      { "--peers ADDRESSES", "3 to 14 hosts, the same list on each. An empty"
        .. " host joins their cluster under a new id. If all are empty, they"
        .. " wait for `luaraft bootstrap` or a restore.",
        parse = address.peers },
      { "--bootstrap", "With --peers, for data that may be lost: make an empty"
        .. " cluster whenever all hosts are empty." },
      { "--no-bootstrap", "With --peers: refuse `luaraft bootstrap`." },
      { "--listen HOST:PORT", "Address to listen at.", parse = parsers.address,
        implied = "the member's own" },
      { "--advertise HOST:PORT", "Address at which others reach this member. A"
        .. " restart announces it to the leader.", parse = parsers.address },
      { "--name NAME", "With --peers or --create: the name of the cluster.",
        parse = parsers.cluster_name,
        implied = "raft, or with --peers that of the certificate" },
    },
    { title = "Security",
      flags.TLS,
      { "--insecure", "Allow an address that other hosts can reach, although"
        .. " there is no authentication." },
      { "--tls-allow-plain", "While a cluster changes to TLS: also accept"
        .. " members and clients without it." },
      { "--accept-any-id", "While a cluster changes to --peers: let a"
        .. " certificate for any id count for every member." },
    },
    { title = "The state machine",
      flags.MACHINE_OPTIONS,
      { "--memory SIZE", "Memory limit for the machine.", parse = quantity.size,
        implied = quantity.size_text(DEFAULT_MEMORY) },
      flags.NO_SANDBOX,
      { "--upgrade", "For development: upgrade the cluster to the file if it"
        .. " differs from the running version. Not with --peers." },
      flags.ACCEPT, flags.ADD_ROLLBACK, flags.REBUILD_INDEXES, flags.RENAME,
      flags.VARIABLES,
    },
    { title = "HTTP and logging",
      { "--http HOST:PORT", "A further address to listen at, for HTTP only.",
        parse = parsers.address },
      { "--http-hosts NAMES", "Further names that HTTP clients use for this"
        .. " member: `a.example,b.example`." },
      { "--http-token-file FILE", "With --tls: a file with a token that gives"
        .. " access to `/metrics` and the live page.",
        parse = parsers.directory },
      { "--forward", "As a follower, serve HTTP requests that arrive through a"
        .. " balancer or a tunnel, in place of a redirect." },
      { "--log FORM", "Format of the log on stderr: `text` or `json`.",
        parse = parsers.one_of { "text", "json" }, default = "text" },
      { "--level LEVEL", "Log level: `info`, `debug` or `wire`.",
        parse = parsers.one_of { "info", "debug", "wire" }, implied = "info" },
    },
    { title = "Replace dead hosts",
      { "--drop-after TIME", "With --peers: remove a host that is not among"
        .. " them, and has been silent for this long.",
        parse = parsers.duration, implied = "never" },
      { "--voters N", "With --peers or --admit: joiners beyond N voters wait as"
        .. " spares.", parse = parsers.number(address.MEMBERS_MAX - 1),
        implied = "no limit" },
      { "--replace-after TIME", "With --voters: a spare replaces a voter that"
        .. " has been silent for this long.", parse = parsers.duration,
        implied = "never" },
      { "--swap-after TIME", "With --voters: a voter lends its vote to a spare"
        .. " if it stops, or is silent, stalled or full for this long.",
        parse = parsers.duration, implied = "never" },
    },
    { title = "Set up members without --peers",
      { "--create", "Bootstrap a cluster of one member. This fails if the"
        .. " directory is in use, or if an address of --join answers." },
      { "--join ADDRESSES", "If the directory is empty, join the cluster of"
        .. " these members: `host:port,host:port`.", parse = address.list },
      { "--id N", "With --create or --join: the id in the new member's"
        .. " certificate.", parse = address.id,
        implied = "the next unused id" },
      { "--admit", "As leader, let members join and leave by themselves."
        .. " Without TLS, anyone who reaches the port can then change the"
        .. " members." },
      { "--witness", "Vote and store, but run no machine and serve no client."
        .. " Not with --peers." },
    },
    { title = "Tuning",
      { "--limits JSON", "Limits of the member, such as"
        .. ' `{"snapshot_bytes":"1GiB"}`.', parse = parsers.limits },
      { "--timings JSON", 'Timings of the member, such as `{"heartbeat":"50ms",'
        .. ' "election_timeout":"250ms"}`.', parse = parsers.timings },
      { "--abandoned RULE", "For a waiting command whose caller has left:"
        .. " `drop` it if a later command has passed it, or `keep` all commands"
        .. " in their order of arrival.", implied = "drop",
        parse = parsers.one_of(ABANDONED.words) },
    },
    { title = "Updates and repairs",
      { "--hold-features", "While you try an update: the cluster enables no new"
        .. " feature, so its members can return to the previous luaraft. A"
        .. " new cluster refuses it." },
      { "--repair N", "Run the file in place of version N, whose code stops the"
        .. " member.", parse = parsers.number() },
      { "--replace-state", "Discard the machine's state, and get the leader's"
        .. " state." },
      { "--addresses MEMBERS", "Where members are now, if the addresses in the"
        .. " log are outdated: `1=host:port,2=host:port`.",
        parse = address.members },
    },
  },
  exclusive = { { "--bootstrap", "--no-bootstrap" } },
  exit_codes = {
    [0] = "A signal has ended the member.",
    [1] = "The member has failed, or cannot start.",
    [2] = "Wrong usage, or the machine's file is missing or wrong.",
    [5] = "The member was removed from its cluster. With --peers, it joins"
      .. " again instead.",
    [6] = "The member's directory is an older copy or a clone, or has lost"
      .. " entries.",
    [7] = "The member does not start, because its state diverged from that of"
      .. " the others at its last run.",
    [8] = "The member has committed entries that the leader lacks.",
  },
  exit_on = { lost_commits = 8 },
}

function command.check(args)
  if (args.upgrade or args.repair) and not args.machine then
    return ("--%s needs the machine's file"):format(
      args.upgrade and "upgrade" or "repair")
  elseif parsers.accepted(args.accept) and not args.upgrade then
    return "--accept needs --upgrade"
  elseif args.add_rollback and not args.upgrade then
    return "--add-rollback needs --upgrade"
  elseif args.rebuild_indexes and not args.upgrade then
    return "--rebuild-indexes needs --upgrade"
  elseif parsers.renames(args.rename) and not args.upgrade then
    return "--rename needs --upgrade"
  elseif args.variables and not args.upgrade then
    return "--variables needs --upgrade"
  elseif args.tls_allow_plain and not args.tls then
    return "--tls-allow-plain needs --tls"
  elseif args.bootstrap and not args.peers then
    return "--bootstrap needs --peers"
  end
  return require("raft.internal.member.node.start").problem(args, "--")
end

-- Each flag gives the option of raft.node that has its name.
---@param console raft.cli.Console
---@param args table the options
---@return table options for raft.node
local function node_options(console, args)
  local o = bounds.copy_timings(args.timings or {}, {})
  for name in pairs(schemas.NODE) do
    o[name] = o[name] or args[name] or nil
  end
  if args.no_bootstrap then
    o.bootstrap = false
  end
  o.addresses = args.addresses and parsers.by_id(args.addresses)
  o.accept = parsers.accepted(args.accept)
  o.renames = parsers.renames(args.rename)
  o.variables = args.variables and args.variables.value
  o.machine_options = args.machine_options and args.machine_options.value
  o.sandbox, o.awaits_upgrade = not args.no_sandbox, args.upgrade
  o.on_log = log.writer(args.log, console.err)
  return o
end

---@param console raft.cli.Console
---@param args table the options
---@param at string
local function announce(console, args, at)
  local function say(record, text)
    console.err((args.log == "json" and json.encode(record)
      or "luaraft serve: " .. text) .. "\n")
  end
  local warning = system.warning()
  if warning then
    say({ kind = "serve.untested", text = warning }, "warning: " .. warning)
  end
  say({ kind = "serve.listening", address = at }, "listening at " .. at)
end

---@param args table the options
---@return string
local function memory_hint(args)
  local memory = args.memory or DEFAULT_MEMORY
  return ("The machine may use --memory %s, if the host has that much free.\n"
    .. "Nothing is lost. More memory cannot help a command that allocates"
    .. " without end.\nIf the state has grown, start this member again with"
    .. " more, such as --memory %s,\nand the other members too: they hold the"
    .. " same state.\n"):format(
    quantity.size_text(memory), quantity.size_text(2 * memory))
end

-- Returns the shell commands that get a diverged member running again.
---@param args table the options
---@param words string[] the command line
---@return string
local function diverged_hint(args, words)
  local typed = {}
  for _, word in ipairs(words) do
    if word ~= "--replace-state" then
      typed[#typed + 1] = shell.typed(word)
    end
  end
  return ("If the code is at fault, upgrade first, while this member is down.\n"
    .. "If the machine takes snapshots, this then gets the leader's state:\n"
    .. "  luaraft %s --replace-state\n"
    .. "Otherwise remove the cause, and allow a replay of the log:\n"
    .. "  rm %s\n"):format(table.concat(typed, " "),
      shell.typed(diverged.path(args.dir)))
end

-- Steps a joiner until it listens. Otherwise closes it.
---@param node raft.Node
---@return raft.Node? node
---@return string? message nil after a signal
---@return string? code
local function await_directory(node)
  local caught = signals.catch(signals.ENDING)
  local is_running
  repeat
    is_running = node:step "1s" and not core.posix.take_signal()
  until not is_running or node:fd()
  signals.restore(caught)
  if is_running then
    return node
  end
  return nil, select(2, node:close())
end

---@type raft.cli.Run
local function serve(console, args, context)
  local node, message, code
  console = { out = console.out, err = log.unblocked(console.err, function ()
    return not (node and node.handle and node.handle:phase() == "open")
  end) }
  context.console = console
  local function ended()
    if code == "not_initialised" and not (args.peers or args.join) then
      message = NO_LOG:format(args.dir)
    elseif code == "machine" then
      message = advice.added_to(tostring(message))
    end
    local exit_code = context:fail(message, code)
    if code == "lost_commits" then
      console.err(lost_commits.hint(context.raft, args.dir, tostring(message)))
    elseif code == "no_memory" then
      console.err(memory_hint(args))
    elseif code == "diverged" then
      console.err(diverged_hint(args, context.words))
    end
    return exit_code
  end
  node, message, code = context.raft.node(node_options(console, args))
  if node and (args.join or args.peers) and not node:fd() then
    node, message, code = await_directory(node)
    if not (node or message) then
      return OK
    end
  end
  if not node then
    local exit_code = ended()
    return EXIT_AT_START[code] or exit_code
  end
  announce(console, args, node:address())
  local ok
  ok, message, code = node:run()
  if ok then
    return OK
  end
  return ended()
end

-- With --peers, a host that runs is meant to be a member. So a removed one
-- joins again, once its files have been moved aside.
---@type raft.cli.Run
function command.run(console, args, context)
  local exit_code
  repeat
    exit_code = serve(console, args, context)
  until not (args.peers and exit_code == REMOVED
    and require("raft.internal.member.node.membership.join")
      .is_empty(args.dir))
  return exit_code
end

return command
