-- SPDX-License-Identifier: MIT
--
-- cert.lua - the subcommand luaraft cert: its options and output.
-- raft/cert.lua does the work.

local address = require "raft.support.address"
local json = require "raft.support.json"
local names = require "raft.cert.names"

local cli_cert = {}

--- Wraps a parser so that it validates a text but returns it unconverted.
---@param parse fun(text: string): any, string?
---@return fun(text: string): string?, string?
local function checked(parse)
  return function (text)
    local value, message = parse(text)
    return value and text, message
  end
end

--- Adds the subcommand to the parser of luaraft.
---@param parser table from argparse
---@param read table argument parsers, see raft/cli/arguments.lua
function cli_cert.add(parser, read)
  local cert = parser:command("cert", "Make or revoke certificates for TLS.")
    :command_target("action")
  local function action(name, help, valid)
    local command = cert:command(name, help)
    command:option("--tls", "Folder of the authority."):hidden_name("--dir")
      :args(1):argname("DIR"):convert(read.directory):default("tls")
    if valid then
      command:option("--valid", "For how long; default " .. valid .. ".")
        :args(1):argname("TIME")
        :convert(read.named("--valid", checked(names.validity)))
    end
    return command
  end
  local authority = action("authority", "Make the authority of a cluster.",
    "3650d")
  authority:option("--name", "Name of the cluster, as for init.")
    :args(1):argname("NAME"):convert(read.named("--name", names.cluster))
  authority:option("--from", "Copy the authority in this folder, to use it for"
    .. " the cluster --name."):args(1):argname("DIR"):convert(read.directory)
  local member = action("member", "Make a key and certificate for a member.",
    "365d")
  member:argument("id", "Id of the member.")
    :convert(read.named("id", address.id))
  member:option("--host", "Its names and IP addresses: a.example,10.0.0.1;"
    .. " default: loopback."):args(1):count("*"):argname("HOSTS")
    :convert(read.named("--host", checked(names.hosts)))
  member:flag("--renew", "Replace the certificate; the key stays.")
  local client = action("client", "Make a key and certificate for a client.",
    "365d")
  client:argument("name", "What machines see as entry.client.")
    :convert(read.named("name", names.client))
  client:option("--role", "read, write, backup or admin.")
    :args(1):argname("ROLE")
    :convert(read.named("--role", read.one_of(names.ROLES)))
  client:flag("--renew", "Replace the certificate; key and role stay.")
  action("revoke", "Lock out all certificates of a client or member.")
    :argument("name", "Name of a client, or id of a member.")
    :convert(read.named("name", checked(names.stem)))
end

--- luaraft cert
---@param console raft.cli.Console
---@param given table the options
---@param failed function prints a failure, see raft/cli.lua
---@return integer exit_code
function cli_cert.run(console, given, failed)
  if given.action == "client" and (not given.role) == (not given.renew) then
    console.err("luaraft: cert client: expected either --role (read, write,"
      .. " backup or admin) or --renew, which keeps the role\n")
    return 2
  end
  if given.from and (given.valid or not given.name) then
    console.err "luaraft: cert authority: --from needs --name, and no --valid\n"
    return 2
  end
  local hosts, message
  if given.host and given.host[1] then
    hosts, message = names.hosts(table.concat(given.host, ","))
  end
  if message then
    console.err("luaraft: cert member: --host: " .. message .. "\n")
    return 2
  end
  local ok, result, code = require("raft.cert")[given.action] { tls = given.tls,
    name = given.name, id = given.id, hosts = hosts, role = given.role,
    valid = given.valid, renew = given.renew, from = given.from }
  if not ok then
    return failed(console, "cert", result, code)
  end
  if result.warning then
    console.err("luaraft: cert: warning: " .. result.warning .. "\n")
  end
  console.out(json.encode(result) .. "\n")
  return 0
end

return cli_cert
