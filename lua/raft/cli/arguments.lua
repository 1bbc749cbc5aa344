-- SPDX-License-Identifier: MIT
--
-- arguments.lua - the subcommands and options of luaraft, with their --help.
--
-- By default argparse prints messages and exits by itself. This file uses its
-- function pparse instead, which returns errors. --help and --version raise an
-- error that arguments.read catches.

local address = require("raft.support.address")
local quantity = require("raft.support.quantity")
local parsers = require("raft.cli.parsers")

local arguments = {}

local unpack = rawget(table, "unpack") or rawget(_G, "unpack")

local READS = { "linear", "lease", "follower", "stale" }
local FORMS = { "text", "json" }

local a_number = parsers.number()
local a_cluster = parsers.number(address.MEMBERS_MAX)
local directory, one_of = parsers.directory, parsers.one_of
local one_address, one_duration = parsers.address, parsers.duration
local named, seeds, whole_json = parsers.named, parsers.seed_range, parsers.json

---@param command table from argparse
local function add_tls(command)
  command:option("--tls", "Use TLS: a folder of certificates, or one of them.")
    :args(1):argname("DIR"):convert(named("--tls", directory))
end

---@param command table from argparse
local function add_reports(command)
  command:option("--junit", "Write the results as JUnit XML.")
    :args(1):argname("FILE")
  command:option("--tap", "Write the results as TAP; - is stdout.")
    :args(1):argname("FILE")
end

local function add_init(parser)
  local command = parser:command("init",
    "Make the directory of a new member, before its first start.")
  command:option("--id", "Id of the member, from 1.")
    :args(1):count(1):argname("N"):convert(named("--id", address.id))
  command:option("--dir", "A directory that is empty or does not exist.")
    :args(1):count(1):argname("DIR"):convert(named("--dir", directory))
  command:option("--members", "All members: 1=host:port,2=host:port,...")
    :args(1):count(1):argname("MEMBERS")
    :convert(named("--members", address.members))
  command:option("--name", "Name of the cluster, the same for all members.")
    :args(1):argname("NAME"):convert(named("--name", parsers.cluster_name))
end

---@param parser table from argparse
local function add_move(parser)
  local command = parser:command("move",
    "Tell a stopped member the new addresses of its cluster.")
  command:option("--dir", "Directory of the member.")
    :args(1):count(1):argname("DIR"):convert(named("--dir", directory))
  command:option("--addresses", "New addresses: 1=host:port,2=host:port,...")
    :args(1):count(1):argname("MEMBERS")
    :convert(named("--addresses", address.members))
end

local function add_serve(parser)
  local command = parser:command("serve", "Run a member until a signal"
    .. " ends it.")
  command:argument("machine", "A module name (raft.kv) or a Lua file; default:"
    .. " the version in the log."):args("?")
  command:flag("--upgrade", "For development: propose the file if it is new.")
  command:option("--repair", "Run the file in place of version N, whose code"
    .. " stops the member.")
    :args(1):argname("N"):convert(named("--repair", a_number))
  command:option("--dir", "The directory that init made.")
    :args(1):count(1):argname("DIR"):convert(named("--dir", directory))
  command:option("--listen", "Address to listen at; default: the member's own.")
    :args(1):argname("HOST:PORT"):convert(named("--listen", one_address))
  command:option("--addresses", "Where members are now, if the addresses in the"
    .. " log are outdated: 1=host:port,2=host:port,...")
    :args(1):argname("MEMBERS"):convert(named("--addresses", address.members))
  add_tls(command)
  command:flag("--tls-allow-plain", "While a cluster changes to TLS: also"
    .. " accept members and clients without it.")
  command:flag("--insecure", "Allow an address that other computers can"
    .. " reach, although there is no authentication.")
  command:option("--format", "1 keeps a cluster in stored format 1 from"
    .. " switching to 2; 2 starts a new cluster in format 2 even if"
    .. " members are absent. Default: 2, once all members have connected.")
    :args(1):argname("N"):convert(named("--format", one_of { "1", "2" }))
  command:flag("--hold-features", "While you try an update: the cluster begins"
    .. " to use no new feature, so its members can return to the previous"
    .. " luaraft.")
  command:option("--http", "A further address to listen at, for HTTP only.")
    :args(1):argname("HOST:PORT"):convert(named("--http", one_address))
  command:option("--http-hosts", "Further names that HTTP clients use for this"
    .. " member: a.example,b.example"):args(1):argname("NAMES")
  command:option("--http-token-file", "With --tls: a token that opens /metrics"
    .. " and the live page."):args(1):argname("FILE")
    :convert(named("--http-token-file", directory))
  command:option("--memory", "Memory limit for the machine: 64MiB.")
    :args(1):argname("SIZE"):convert(named("--memory", quantity.size))
  command:option("--log", "Format of the log on stderr: text or json.")
    :args(1):argname("FORM"):convert(named("--log", one_of(FORMS)))
    :default("text")
  command:flag("--no-sandbox", "Run the machine with all of Lua's libraries.")
  command:flag("--replace-state", "Discard the machine's state, and get that of"
    .. " the leader.")
  command:option("--machine-options", "Argument for the machine's new(), as"
    .. " JSON."):hidden_name("--options")
    :args(1):argname("JSON"):convert(named("--machine-options", whole_json))
  command:option("--limits", 'Limits of the member, as JSON:'
    .. ' {"snapshot_bytes":"1GiB"}.')
    :args(1):argname("JSON"):convert(named("--limits", parsers.limits))
  command:option("--timings", 'Timings of the member, as JSON:'
    .. ' {"heartbeat":"50ms","election_timeout":"250ms"}.')
    :args(1):argname("JSON"):convert(named("--timings", parsers.timings))
end

local function add_to(command)
  command:option("--to", "Members of the cluster: host:port,host:port,...")
    :args(1):argname("ADDRESSES"):convert(named("--to", address.list))
  command:option("--dir", "Instead of --to: directory of a member that runs on"
    .. " this computer."):args(1):argname("DIR")
    :convert(named("--dir", directory))
  add_tls(command)
  command:option("--timeout", "How long to wait for an answer: 5s.")
    :args(1):argname("TIME"):convert(named("--timeout", one_duration))
end

local function add_clients(parser)
  local propose = parser:command("propose",
    "Send one command, and print the machine's result.")
  add_to(propose)
  propose:argument("json", "The command; - reads it from stdin.")
    :convert(named("json", whole_json))
  propose:option("--wait", "How long the command of a service may wait until"
    .. " it is ready.")
    :args(1):argname("TIME"):convert(named("--wait", one_duration))
  propose:option("--key", "An idempotency key: a repetition with it gets the"
    .. " first result.")
    :args(1):argname("KEY"):convert(named("--key", parsers.key))
  propose:flag("--index", "Also print a log index for query --index.")
  local query = parser:command("query",
    "Send one question, and print the machine's answer.")
  add_to(query)
  query:argument("json", "The question; - reads it from stdin.")
    :convert(named("json", whole_json))
  query:option("--read", "Consistency: linear, lease, follower or stale.")
    :args(1):argname("HOW"):convert(named("--read", one_of(READS)))
    :default("linear")
  query:option("--max-age", "With --read stale: the oldest state to accept.")
    :args(1):argname("TIME"):convert(named("--max-age", one_duration))
  query:option("--index", "With --read stale: log entry that must be applied.")
    :args(1):argname("INDEX"):convert(named("--index", a_number))
  query:option("--wait", "How long the query may wait for a change.")
    :args(1):argname("TIME"):convert(named("--wait", one_duration))
end

local function add_check(parser)
  local command = parser:command("check",
    "Check whether recorded histories are linearizable, or isolated.")
  command:argument("files", "Histories as JSON, EDN or logs of Jepsen; -: the"
    .. " standard input.")
    :args("+"):argname("FILE")
  command:option("--model", "Name of a model, or a Lua file that returns one.")
    :args(1):argname("MODEL")
  command:option("--isolation", "Level of transactions: serializable, ...")
    :args(1):argname("LEVEL")
  command:option("--promises", "Check only these: no-lost-writes,...")
    :args(1):argname("LIST")
  command:option("--initial", "First state of each object, as JSON: 0.")
    :args(1):argname("JSON"):convert(named("--initial", whole_json))
  command:option("--limit-states", "Stop after this many search states.")
    :args(1):argname("N"):convert(named("--limit-states", a_number))
    :default("20000000")
  command:option("--limit-memory", "Memory limit for reading and searching.")
    :args(1):argname("SIZE"):convert(named("--limit-memory", quantity.size))
    :default("1GiB")
  command:option("--limit-time", "Processor time limit for each file: 30s.")
    :hidden_name("--time"):args(1):argname("TIME")
    :convert(named("--limit-time", quantity.duration))
  command:flag("--no-partition", "Check all keys together, not one by one.")
  command:flag("--json", "Print JSON, one line per file.")
end

local function add_member_count(command)
  command:option("--members", "Number of members; default: as in the file.")
    :hidden_name("--nodes"):target("nodes")
    :args(1):argname("N"):convert(named("--members", a_cluster))
end

local function add_sim(parser)
  local command = parser:command("sim",
    "Run scenarios or machines in the simulator.")
  command:argument("files", "Lua files that return raft.scenario { ... }, a"
    .. " machine, or the options of raft.sim.run."):args("*"):argname("FILE")
  command:option("--machine-options", "For a machine: the argument of its"
    .. " new(), as JSON.")
    :args(1):argname("JSON"):convert(named("--machine-options", whole_json))
  command:flag("--no-sandbox", "For a machine: all of Lua's libraries.")
  command:option("--profile", "Run a built-in profile, not files: everything.")
    :args(1):argname("NAME")
  command:option("--seeds", "Run these seeds: 1..1000. A single number is one"
    .. " seed.")
    :args(1):argname("A..B"):convert(named("--seeds", seeds))
  command:option("--seed", "Run this seed; default 1, for a machine 1..5.")
    :args(1):argname("N"):convert(named("--seed", parsers.seed_range))
  command:option("--shard", "Run the Kth of N parts of the seeds: 2/8.")
    :args(1):argname("K/N"):convert(named("--shard", parsers.shard))
  command:option("--jobs", "Run this many processes at once.")
    :args(1):argname("N"):convert(named("--jobs", a_number))
  command:option("--time", "Run further seeds until this time is over: 10min.")
    :args(1):argname("TIME"):convert(named("--time", parsers.time))
  add_member_count(command)
  command:option("--bug", "Members with this known bug: see luaraft bugs.")
    :args(1):argname("NAME")
  command:option("--settings", "2: those of a new real cluster; 1: the earlier"
    .. " ones, for old seeds."):args(1):argname("N")
    :convert(named("--settings", parsers.number(2)))
  command:option("--trace", "Print the trace of the run: text or json.")
    :args(1):argname("FORM"):convert(named("--trace", one_of(FORMS)))
  command:option("--view", "Write a page of HTML that shows the run:"
    .. " --view=PAGE.")
    :args("?"):argname("PAGE"):action(function(given, _, words)
      given.view = words[1] or ""
    end)
  command:option("--record", "Write a schedule that replays the run.")
    :args(1):argname("FILE")
  command:option("--history", "Write the clients' operations: .jsonl or .edn.")
    :args(1):argname("FILE")
  add_reports(command)
  command:flag("--strict", "Count a warning about the machine as a failure.")
  require("raft.cli.test.coverage").add(command)
  command:flag("--twice", "Run each seed twice and compare the traces.")
  command:flag("--no-shrink", "Do not search a shorter failing schedule.")
  command:flag("--traceback", "Show the traceback of an error in luaraft.")
  command:flag("--json", "Print JSON, one line per file or profile.")
  command:flag("--lines", "Print JSON lines, as --jobs reads them.")
    :hidden(true)
end

-- What the files that declare their own subcommands need from this one.
local READ = {
  address = named("--listen", one_address),
  directory = named("directory", directory),
  duration = named("--timeout", one_duration),
  file = named("file", directory),
  time = quantity.duration,
  tls = add_tls,
  to = add_to,
  member_count = add_member_count,
  reports = add_reports,
  named = named,
  number = a_number,
  one_of = one_of,
}

-- The groups of --help. Each of 'adds' is a function that adds subcommands, or
-- the name of a module of raft.cli with such a function.
local USES = {
  { title = "Begin", adds = { "begin.dev" } },
  { title = "Replicate a machine", adds = { add_init, add_serve, add_clients,
    "client.watch", "inspect.status.report", "member.join", "member.cert", "inspect.wal", "inspect.state", "rescue.backup",
    add_move, "rescue.recover" } },
  { title = "Test machines and clusters",
    adds = { add_sim, "test.chaos", add_check, "test.lint", "test.bugs" } },
  { title = "Learn", adds = { "learn.lab", "learn.play", "help.files", "help.completion" } },
}

-- Returns whether a word is the name of a subcommand.
local function has_command(parser, word)
  for _, command in ipairs(parser._commands) do
    if command._name == word then
      return true
    end
  end
  return false
end

-- Adds the groups up to the one with the subcommand 'wanted', so that a member
-- loads nothing for testing or learning.
local function add_commands(parser, wanted)
  for _, use in ipairs(USES) do
    local first = #parser._commands + 1
    for _, add in ipairs(use.adds) do
      if type(add) == "string" then
        require("raft.cli." .. add).add(parser, READ)
      else
        add(parser)
      end
    end
    parser:group(use.title, unpack(parser._commands, first))
    if has_command(parser, wanted) then
      return
    end
  end
end

-- Builds the command line parser of luaraft.
---@param version string?
---@param wanted string? the first word of the command line
---@return table parser
---@return { text: string? } shown the text for --help or --version, after one
--- of them has ended the parsing
local function parser_of(version, wanted)
  local argparse = require("argparse")
  local shown = {}
  local function show(text)
    shown.text = text
    error("shown", 0)
  end
  local parser = argparse("luaraft", "Replicated state machines in Lua.")
  parser:flag("--version", "Show the version and exit.")
    :action(function()
      show(version or "")
    end)
  parser:require_command(true):command_target("command")
  add_commands(parser, wanted)
  local function with_help(one)
    for _, option in ipairs(one._options) do
      option:overwrite(false) -- an option given twice is an error
    end
    one:add_help { action = function()
      show(one:get_help())
    end }
    for _, inner in ipairs(one._commands or {}) do
      with_help(inner)
    end
  end
  with_help(parser)
  return parser, shown
end

--- Returns the parser of argparse, with all subcommands.
---@return table
function arguments.parser()
  return (parser_of())
end

--- Parses a command line.
---@param version string for --version
---@param words string[]
---@return table? given the options; 'command' is the subcommand
---@return string? message the usage error
---@return string? shown the text for --help or --version
function arguments.read(version, words)
  local parser, shown = parser_of(version, words[1])
  local ran, ok, result = pcall(parser.pparse, parser,
    parsers.mark_numbers(words))
  if shown.text then
    return nil, nil, shown.text
  elseif not ran then
    error(ok, 0)
  elseif not ok then
    return nil, parsers.message(result,
      has_command(parser, words[1]) and words[1] or nil)
  end
  local mistake = require("raft.cli.target").check(result)
  if mistake then
    return nil, result.command .. ": " .. mistake
  end
  return parsers.remove_marks(result)
end

return arguments
