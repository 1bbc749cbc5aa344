-- SPDX-License-Identifier: MIT
--
-- flags.lua - the flags that several commands have.

local address = require "raft.internal.support.address"
local parsers = require "raft.internal.cli.parsers"
local quantity = require "raft.internal.support.quantity"

local flags = {}

--- Returns a copy of a flag, with other values in some fields.
---@param flag raft.cli.Flag
---@param changes table
---@return raft.cli.Flag
function flags.with(flag, changes)
  return setmetatable(changes, { __index = flag })
end

-- ---- finding a cluster; see target.lua -------------------------------------

flags.TO = { "--to ADDRESSES", "Members of the cluster: `host:port,host:port`.",
  parse = address.list, implied = "the variable `LUARAFT_TO`" }
flags.ADMIN_TO = { "--to ADDRESSES", "Members of the cluster:"
  .. " `host:port,host:port`. This needs --tls and the role admin.",
  parse = address.list, implied = "the variable `LUARAFT_TO`" }
flags.DIR = { "--dir DIR", "Instead of --to: the directory of a member that"
  .. " runs on this host.", parse = parsers.directory, label = "directory" }
flags.STORED_DIR = { "--dir DIR", "Directory of a member, which may be"
  .. " running.", parse = parsers.directory, label = "directory" }
-- Refuses a directory without --dir, which earlier releases took.
flags.BARE_DIR = { "directory", "Is refused.", args = "?", hidden = true,
  parse = function()
    return nil, "expected --dir before it"
  end }
flags.TLS = { "--tls DIR", "Use TLS, with a directory of certificates or one"
  .. " certificate in it.", parse = parsers.directory }
flags.CLUSTER = { "--cluster ID", "Do nothing unless the cluster has this id,"
  .. " which `luaraft status --json` shows." }

flags.ADMIN = { flags.DIR, flags.ADMIN_TO, flags.TLS }
flags.CLIENT = {
  flags.TO, flags.with(flags.DIR, { label = "--dir" }), flags.TLS,
  { "--timeout TIME", "How long to wait for an answer.",
    parse = parsers.duration, implied = "5s" },
}

-- ---- new members -----------------------------------------------------------

flags.ID = { "--id N", "Id of the member, from 1.", count = 1,
  parse = address.id }
flags.NEW_DIR = { "--dir DIR", "A directory that is empty or does not exist.",
  count = 1, parse = parsers.directory, label = "directory" }
flags.MEMBERS = { "--members MEMBERS", "All members of the new cluster:"
  .. " `1=host:port,2=host:port`.", count = 1, parse = address.members }

-- ---- machines and tests ----------------------------------------------------

flags.MACHINE = { "machine", "A Lua file, or a module name such as"
  .. " `raft.kv`." }
flags.MACHINE_OPTIONS = { "--machine-options JSON", "The argument of the"
  .. " machine's `new()`.", parse = parsers.json }
flags.ADD_ROLLBACK = { "--add-rollback", "Allow an upgrade from a version"
  .. " without rollback to one with it." }
flags.REBUILD_INDEXES = { "--rebuild-indexes", "Allow an upgrade that closes an"
  .. " index until it is rebuilt." }
flags.ACCEPT = { "--accept NAMES", "Findings that shall not refuse this one"
  .. " upgrade, as its refusal names them: `loss:prices,timer:sweep`.",
  parse = parsers.findings, count = "*" }
flags.RENAME = { "--rename OLD=NEW", "What a stored class, function or constant"
  .. " is in the new code, if an upgrade asks: `Plan=Tier`.",
  parse = parsers.rename, count = "*" }
flags.VARIABLES = { "--variables LIST", "What an upgrade does with the"
  .. " variables that commands have changed: `last_id=keep,cache=reset`.",
  parse = parsers.variables }
flags.NO_SANDBOX = { "--no-sandbox", "Run the machine with all of Lua's"
  .. " libraries." }
flags.REPLAY_MEMORY = { "--memory SIZE", "Memory limit for the machine that"
  .. " replays a copy of the log.", parse = quantity.size, implied = "1GiB" }
flags.STRICT = { "--strict", "Count a warning about the machine as a"
  .. " failure." }
flags.BUG = { "--bug NAME", "Give the members this known bug. `luaraft bugs`"
  .. " lists the names." }
flags.DEFAULTS = { "--defaults VERSION", "Has no effect.", hidden = true,
  parse = function(text)
    if text ~= "1.9" then
      return nil, ("expected 1.9, got %s: leave the flag out, since every test"
        .. " has the same rules"):format(text)
    end
    return text
  end }

flags.SCENARIO = {
  { "--members N", "Number of members.",
    parse = parsers.number(address.PROGRAM_MEMBERS_MAX),
    implied = "as in the file" },
  { "--upgrade-from FILE", "Begin with this old version of the machine, and"
    .. " upgrade amid the faults." },
  flags.RENAME, flags.VARIABLES,
  flags.MACHINE_OPTIONS, flags.NO_SANDBOX, flags.STRICT, flags.BUG,
  flags.DEFAULTS,
  { "--junit FILE", "Write the results as JUnit XML.", is_output = true },
  { "--tap FILE", "Write the results as TAP. `-` is stdout.",
    is_output = true },
  { "--traceback", "Show the traceback of an error in luaraft." },
}

return flags
