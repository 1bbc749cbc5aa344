-- SPDX-License-Identifier: MIT
--
-- cert.lua - the subcommand luaraft cert: its options and output.
-- raft/cert.lua does the work.

local address = require "raft.internal.support.address"
local flags = require "raft.internal.cli.flags"
local json = require "raft.internal.support.json"
local names = require "raft.internal.member.cert.names"
local parsers = require "raft.internal.cli.parsers"

--- Wraps a parser so that it validates a text but returns it unconverted.
---@param parse fun(text: string): any, string?
---@return fun(text: string): string?, string?
local function checked(parse)
  return function (text)
    local value, message = parse(text)
    return value and text, message
  end
end

local DIR = { "--tls DIR", "Directory of the certificate authority (CA).",
  parse = parsers.directory, label = "directory", default = "tls" }
local VALID = { "--valid TIME", "How long the certificate is valid.",
  parse = checked(names.validity), implied = "365d" }

---@class raft.cli.command.cert: raft.cli.Command
local command = {
  name = "cert", group = "member",
  summary = "Make or revoke certificates for TLS.",
  verbs = {
    { name = "authority",
      summary = "Make the certificate authority (CA) of a cluster.",
      flags = {
        DIR, flags.with(VALID, { implied = "3650d" }),
        { "--name NAME", "Name of the cluster, as for init.",
          parse = names.cluster, implied = "raft" },
        { "--from DIR", "Copy the CA in this directory, to use it for the"
          .. " cluster --name.", parse = parsers.directory,
          label = "directory" },
      } },
    { name = "member", summary = "Make a key and certificate for a member.",
      flags = {
        { "id", "Id of the member.", parse = address.id },
        DIR, VALID,
        { "--host HOSTS", "Its names and IP addresses: `a.example,10.0.0.1`."
          .. " The flag may be repeated.", count = "*",
          parse = checked(names.hosts),
          implied = "loopback, or unchanged with --renew" },
        { "--renew", "Replace the certificate, and keep the key." },
        { "--any-id", "Make it count for every id, for serve --peers. Its key"
          .. " can pose as any member." },
      } },
    { name = "client", summary = "Make a key and certificate for a client.",
      flags = {
        { "name", "The name that machines see as `entry.client`.",
          parse = names.client },
        DIR, VALID,
        { "--role ROLE", "`read`, `write`, `backup` or `admin`. Give either"
          .. " --role or --renew.", parse = parsers.one_of(names.ROLES) },
        { "--renew", "Replace the certificate, and keep the key and the"
          .. " role." },
      } },
    { name = "revoke",
      summary = "Lock out all certificates of a client or member.",
      flags = {
        { "name", "Name of a client, or id of a member.",
          parse = checked(names.stem) },
        DIR,
      } },
  },
}

---@type raft.cli.Run
function command.run(console, args, context)
  if args.action == "client" and (not args.role) == (not args.renew) then
    console.err("luaraft: cert client: expected either --role (read, write,"
      .. " backup or admin) or --renew, which keeps the role\n")
    return 2
  end
  if args.from and (args.valid or not args.name) then
    console.err "luaraft: cert authority: --from needs --name, and no --valid\n"
    return 2
  end
  local hosts, message
  if args.host and args.host[1] then
    hosts, message = names.hosts(table.concat(args.host, ","))
  end
  if message then
    console.err("luaraft: cert member: --host: " .. message .. "\n")
    return 2
  end
  local ok, result, code = require("raft.cert")[args.action] { tls = args.tls,
    name = args.name, id = args.id, hosts = hosts, role = args.role,
    valid = args.valid, renew = args.renew, from = args.from,
    any_id = args.any_id }
  if not ok then
    return context:fail(result, code)
  end
  if result.warning then
    console.err("luaraft: cert: warning: " .. result.warning .. "\n")
  end
  console.out(json.encode(result) .. "\n")
  return 0
end

return command
