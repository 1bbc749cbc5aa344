-- SPDX-License-Identifier: MIT
--
-- The pages in docs/reference/lua come from comments. They must have the
-- functions, options and defaults that members, clients and machines really
-- have, and no others.

local methods = require "raft.internal.client.common.methods"
local ordered = require "raft.ordered"
local raft = require "raft"
local reference = require "spec.support.lua_reference"
local schemas = require "raft.internal.member.node.schemas"
local whole_file = require "spec.support.whole_file"

local function local_of(fn, name)
  return (assert(reference.local_of(fn, name), name))
end

-- Joins schemas that share one table of options.
local function either(one, other)
  local joined = {}
  for _, schema in ipairs { one, other } do
    for name, row in pairs(schema) do
      local is_required = (one[name] or {}).required
        and (other[name] or {}).required
      joined[name] = setmetatable({ required = is_required or false },
        { __index = row })
    end
  end
  return joined
end

local function set_of_keys(t)
  local set = {}
  for key in pairs(t) do
    set[key] = true
  end
  return set
end

local admin = local_of(raft.admin, "Admin")
local client = local_of(raft.client.around, "Client")
local plain = local_of(raft.plain.new, "Client")
local unit = local_of(raft.unit, "Unit")
local grant = require("raft.internal.client.common.lease").grant
local lock = require("raft.internal.client.common.lock").start
local take = require("raft.internal.client.common.job").take
local mirror = local_of(require("raft.internal.client.common.freshness").extend,
  "Mirror")

local FUNCTIONS = {
  ["admin:"] = admin,
  ["call:"] =
    local_of(require("raft.internal.client.common.calls").open, "Call"),
  ["client:"] = client,
  ["directory:"] = local_of(raft.inspect, "Directory"),
  ["job:"] = local_of(take, "Job"),
  ["lease:"] = local_of(grant, "Lease"),
  ["lock:"] = local_of(lock, "Lock"),
  ["mirror:"] = mirror,
  ["node:"] = local_of(raft.node, "Node"),
  ["plain:"] = plain,
  ["plain_call:"] = local_of(plain.prepare, "Call"),
  ["raft.backup."] = raft.backup,
  ["raft.cert."] = raft.cert,
  ["raft.state."] = raft.state,
  ["unit:"] = unit,
  ["unit_call:"] = local_of(unit.send_query, "Call"),
}

local OPTIONS = {
  ["admin:erase_history"] = local_of(admin.erase_history, "ERASE"),
  ["admin:set"] = local_of(admin.set, "SET"),
  ["admin:step_down"] = local_of(admin.step_down, "STEP_DOWN"),
  ["admin:upgrade"] = local_of(admin.upgrade, "UPGRADE"),
  ["client:failed_timers"] = local_of(client.failed_timers, "LIST"),
  ["client:lease"] = local_of(grant, "LEASE"),
  ["client:lock"] = local_of(lock, "LOCK"),
  ["client:mirror"] =
    local_of(require("raft.internal.client.common.mirror").steps, "MIRROR"),
  ["client:propose"] = methods.by_name.propose.schema,
  ["client:query"] = methods.by_name.query.schema,
  ["client:status"] = methods.by_name.status.schema,
  ["client:take"] = local_of(take, "TAKE"),
  ["client:watch"] =
    local_of(require("raft.internal.client.common.steps").of_watch, "WATCH"),
  ["mirror:sync"] = local_of(mirror.sync, "SYNC"),
  ["raft.admin"] = either(local_of(raft.admin, "LOCAL"),
    local_of(raft.admin, "REMOTE")),
  ["raft.backup.restore"] = local_of(raft.backup.restore, "RESTORE"),
  ["raft.backup.save"] = either(local_of(raft.backup.save, "SAVE"),
    local_of(raft.backup.save, "SAVE_LOCAL")),
  ["raft.cert.authority"] = local_of(raft.cert.authority, "AUTHORITY"),
  ["raft.cert.client"] = local_of(raft.cert.client, "CLIENT"),
  ["raft.cert.member"] = local_of(raft.cert.member, "MEMBER"),
  ["raft.cert.revoke"] = local_of(raft.cert.revoke, "REVOKE"),
  ["raft.client"] = methods.CLIENT,
  ["raft.init"] = schemas.INIT,
  ["raft.join"] = local_of(raft.join, "JOIN"),
  ["raft.move"] = local_of(raft.move, "MOVE"),
  ["raft.node"] = schemas.NODE,
  ["raft.plain"] = local_of(raft.plain.new, "OPTIONS"),
  ["raft.recover"] = local_of(raft.recover, "RECOVER"),
  ["raft.state.read"] = either(local_of(raft.state.read, "READ"),
    local_of(raft.state.changes, "CHANGES")),
  ["raft.unit"] = local_of(raft.unit, "OPEN"),
  ["unit:events"] = local_of(unit.events, "EVENTS"),
  ["unit:propose"] = local_of(unit.propose, "SCHEMAS").propose,
  ["unit:upgrade"] = local_of(unit.upgrade, "UPGRADE"),
}

-- These libraries load only in the sandbox, so a machine lists their functions.
local LISTER = [[
local LIBRARIES = {
  ["args."] = require "raft.arguments",
  ["atomic."] = require "raft.atomic",
  ["callers."] = require "raft.callers",
  ["collection:"] = require "raft.records.collection",
  ["ordered."] = require "raft.ordered",
  ["records."] = require "raft.records",
  ["selection:"] = require "raft.records.selection",
  ["self:"] = require "raft.service.methods",
  ["service."] = require "raft.service",
}
local S = require("raft.service").new()
function S.query:names()
  local names = {}
  for prefix, library in pairs(LIBRARIES) do
    names[prefix] = {}
    for name in pairs(library) do
      names[prefix][name] = name:sub(1, 1) ~= "_" or nil
    end
  end
  return names
end
return S
]]

describe("docs/reference/lua #once", function ()
  for prefix, functions in ordered.pairs(FUNCTIONS) do
    it("has the functions of " .. prefix, function ()
      reference.check_functions(prefix, functions)
    end)
  end

  for name, schema in ordered.pairs(OPTIONS) do
    it("has the options and defaults of " .. name, function ()
      reference.check_options(name, schema,
        name == "raft.plain" and "raft.client" or nil)
    end)
  end

  it("has the functions of the libraries for machines #slow", function ()
    local path = os.tmpname()
    finally(function () os.remove(path) end)
    whole_file.write(path, LISTER)
    local machine = raft.unit(path)
    local _, libraries = assert(machine:query { "names" })
    machine:close()
    libraries["callers."].test_names = nil -- for lint
    for _, name in ipairs { "question", "text", "whole", "choice" } do
      libraries["args."][name] = nil -- it only says what to write instead
    end
    for prefix, names in pairs(libraries) do
      assert.same(names, reference.names(prefix), prefix)
    end
  end)

  it("has the fields of raft", function ()
    local real, listed = set_of_keys(raft), {}
    for _, lazy in ipairs { "MODULES", "FUNCTIONS" } do
      for name in pairs(local_of(getmetatable(raft).__index, lazy)) do
        real[name] = true
      end
    end
    real.core = nil
    for line in io.lines "docs/reference/lua/raft.md" do
      local name = line:match "^| %[?`raft%.([%w_]+)`"
        or line:match "^## raft%.([%w_]+)$"
      if name then
        listed[name] = true
      end
    end
    assert.same(real, listed)
  end)

  it("names every public module", function ()
    local modules = set_of_keys(require("raft.machine.semantics").ASKED)
    for entry in require "lfs".dir "lua/raft" do
      if entry:find "%.lua$" then
        modules["raft." .. entry:sub(1, -5)] = true
      end
    end
    for name in reference.text:gmatch "raft%.[%w_]+" do
      modules[name] = nil
    end
    for name in pairs(modules) do -- only stored versions need these
      if name:find "^raft%.semantics_" or name == "raft.defaults_1_9" then
        modules[name] = nil
      end
    end
    assert.same({}, ordered.keys(modules))
  end)
end)
