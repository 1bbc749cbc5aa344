-- SPDX-License-Identifier: MIT
--
-- serve.lua - the subcommand luaraft serve: runs a member until it stops.

local diverged = require("raft.cli.member.serve.diverged")
local json = require("raft.support.json")
local log = require("raft.node.log")
local lost_commits = require("raft.cli.member.serve.lost_commits")
local parsers = require("raft.cli.parsers")
local quantity = require("raft.support.quantity")

local serve = {}

-- Exit codes, listed in raft/cli.lua.
local OK, USAGE, DIVERGED, LOST_COMMITS = 0, 2, 7, 8

local DEFAULT_MEMORY = 1024 * 1024 * 1024 -- as in core/port/machine.h

---@param given table the options
---@return string? message which option lacks another
local function misuse(given)
  if (given.upgrade or given.repair) and not given.machine then
    return ("--%s needs the machine's file"):format(
      given.upgrade and "upgrade" or "repair")
  elseif given.tls_allow_plain and not given.tls then
    return "--tls-allow-plain needs --tls"
  end
  return nil
end

---@param console raft.cli.Console
---@param given table the options
---@return table options for raft.node
local function node_options(console, given)
  local addresses = given.addresses and parsers.by_id(given.addresses)
  local timings = given.timings or {}
  return {
    dir = given.dir, machine = given.machine, listen = given.listen,
    addresses = addresses,
    format = tonumber(given.format), hold_features = given.hold_features or nil,
    tls = given.tls, tls_allow_plain = given.tls_allow_plain,
    insecure = given.insecure or nil, memory = given.memory,
    http = given.http, http_hosts = given.http_hosts,
    http_token_file = given.http_token_file,
    sandbox = not given.no_sandbox, upgrade = given.upgrade,
    awaits_upgrade = given.upgrade, repair = given.repair,
    machine_options = given.machine_options and given.machine_options.value,
    limits = given.limits, heartbeat = timings.heartbeat,
    election_timeout = timings.election_timeout,
    election_spread = timings.election_spread,
    check_quorum = timings.check_quorum, idle_after = timings.idle_after,
    replace_state = given.replace_state or nil,
    on_log = log.writer(given.log, console.err),
  }
end

---@param console raft.cli.Console
---@param given table the options
---@param address string
local function announce(console, given, address)
  if given.log == "json" then
    console.err(json.encode { kind = "serve.listening", address = address }
      .. "\n")
  else
    console.err(("luaraft serve: listening at %s\n"):format(address))
  end
end

---@param given table the options
---@return string
local function memory_hint(given)
  local memory = given.memory or DEFAULT_MEMORY
  return ("The machine may use --memory %s, if the host has that much free.\n"
    .. "Nothing is lost. More memory cannot help a command that allocates"
    .. " without end.\nIf the state has grown, start this member again with"
    .. " more, such as --memory %s,\nand the other members too: they hold the"
    .. " same state.\n"):format(
    quantity.size_text(memory), quantity.size_text(2 * memory))
end

---@param raft table the result of require "raft"
---@param console raft.cli.Console
---@param given table the options
---@param failed fun(...): integer prints a failure and returns the exit code
---@param words string[] the command line
---@return integer exit_code
function serve.run(raft, console, given, failed, words)
  local node, message, code
  console = { out = console.out, err = log.unblocked(console.err, function ()
    return not (node and node.handle and node.handle:phase() == "open")
  end) }
  local function ended()
    local exit_code = failed(console, "serve", message, code)
    if code == "lost_commits" then
      console.err(lost_commits.hint(raft, given.dir, tostring(message)))
      return LOST_COMMITS
    elseif code == "no_memory" then
      console.err(memory_hint(given))
    end
    return exit_code
  end
  local function refuses()
    local refusal = diverged.refusal(given, node)
    if refusal then
      failed(console, "serve", refusal, "diverged")
      console.err(diverged.hint(given, words))
    end
    return refusal ~= nil
  end
  local problem = misuse(given)
  if problem then
    console.err("luaraft: serve: " .. problem .. "\n")
    return USAGE
  elseif refuses() then
    return DIVERGED
  end
  node, message, code = raft.node(node_options(console, given))
  if not node then
    local exit_code = ended()
    return code == "machine" and USAGE or exit_code
  elseif refuses() then
    node:close()
    return DIVERGED
  end
  diverged.forget(given)
  announce(console, given, node:address())
  local ok
  ok, message, code = node:run()
  if ok then
    return OK
  end
  local exit_code = ended()
  if code == "diverged" then
    diverged.record(given, tostring(message))
    console.err(diverged.hint(given, words))
  end
  return exit_code
end

return serve
