-- SPDX-License-Identifier: MIT
--
-- docs/reference.md must list every public function, option and flag, and no
-- others.
--
-- In each table of that page, the first header cell names an API such as
-- `raft.node`. The first column lists the API's options or functions. A table
-- with the header "name" or "command" has one row for each API instead.

local arguments = require "raft.cli.arguments"
local command_line = require "spec.support.command_line"
local json = require "raft.support.json"
local methods = require "raft.client.methods".by_name
local raft = require "raft"

-- Returns the value of fn's upvalue 'name'. Upvalues that are functions are
-- searched recursively.
local function local_of(fn, name, seen)
  seen = seen or {}
  seen[fn] = true
  for i = 1, 250 do
    local found, value = debug.getupvalue(fn, i)
    if not found then
      return nil
    elseif found == name then
      return value
    elseif type(value) == "function" and not seen[value] then
      local inner = local_of(value, name, seen)
      if inner ~= nil then
        return inner
      end
    end
  end
end

local function names_of(t, is_public)
  local names = {}
  for name, value in pairs(t) do
    if type(name) == "string" and not name:find "^__" and is_public(value) then
      names[name] = true
    end
  end
  return names
end

-- Returns the option names of a schema (lua/raft/support/options.lua), without
-- aliases and internal options.
local function options_of(schema)
  return names_of(schema, function (row)
    return not row.alias and not row.inner
  end)
end

local function options(fn, name)
  return options_of((assert(local_of(fn, name), name)))
end

local function functions(class, without)
  local names = names_of(class, function (value)
    return type(value) == "function"
  end)
  for name in (without or ""):gmatch "[%w_]+" do
    assert(names[name], name)
    names[name] = nil
  end
  return names
end

local function set_of(list)
  local set = {}
  for _, name in ipairs(list) do
    set[name] = true
  end
  return set
end

local index = getmetatable(raft).__index
local admin = getmetatable(raft.admin "d")
local client = getmetatable(assert(raft.client { "127.0.0.1:1" }))
local cluster = require "raft.scenario.cluster"
local run = raft.scenario.Scenario.run
local simulation = getmetatable(raft.sim.new {})

-- The names that the page must list for each API. Functions that only luaraft
-- itself uses are excluded.
local THINGS = {
  raft = names_of(raft, function () return true end),
  ["raft.init"] = options_of(require("raft.node.schemas").INIT),
  ["raft.node"] = options_of(require("raft.node.schemas").NODE),
  ["raft.join"] = options(raft.join, "JOIN"),
  ["raft.backup.save"] = options(raft.backup.save, "SAVE"),
  ["raft.backup.restore"] = options(raft.backup.restore, "RESTORE"),
  ["raft.state"] = functions(raft.state),
  ["raft.state.read"] = options(raft.state.read, "READ"),
  ["raft.state.changes"] = options(raft.state.changes, "CHANGES"),
  ["raft.move"] = options(raft.move, "MOVE"),
  ["raft.recover"] = options(raft.recover, "RECOVER"),
  ["raft.client"] = options_of(require("raft.client.methods").CLIENT),
  ["node:"] = functions(local_of(raft.node, "Node")),
  ["raft.admin"] = options(raft.admin, "REMOTE"),
  ["raft.cert"] = functions(raft.cert),
  ["raft.admin:"] = functions(admin),
  ["raft.admin:set"] = options(admin.set, "SET"),
  ["raft.admin:upgrade"] = options(admin.upgrade, "UPGRADE"),
  ["raft.inspect:"] = functions(local_of(raft.inspect, "Directory")),
  ["client:"] = functions(client),
  ["client:propose"] = options_of(methods.propose.schema),
  ["client:query"] = options_of(methods.query.schema),
  ["client:status"] = options_of(methods.status.schema),
  ["raft.unit"] = options(raft.unit, "OPEN"),
  ["unit:"] = functions(local_of(raft.unit, "Unit")),
  ["raft.scenario"] = options(
    require "raft.scenario.options".read, "SCHEMA"),
  ["scenario:run"] = options(run, "RUN"),
  ["cluster:"] = functions(local_of(cluster.new, "Cluster")
    or local_of(local_of(cluster.new, "meta").__index, "Cluster")),
  ["cluster:network"] = set_of(local_of(require "raft.scenario.faults".network,
    "NETWORK")),
  ["raft.workload"] = functions(raft.workload, "parts"),
  ["raft.workload.register"] = options(raft.workload.register, "SCHEMA"),
  ["raft.nemesis"] = functions(raft.nemesis),
  ["raft.sim"] = functions(raft.sim, "check members_of of open read_options"),
  ["simulation:"] = functions(simulation, "of"),
  ["raft.history"] = functions(raft.history, "begin conclude"),
  ["history:"] = functions(raft.history.History),
  ["history:check"] = options(require "raft.check".run, "SCHEMA"),
  ["raft.schedule"] = functions(raft.schedule, "of read renamed show"
    .. " time_text"),
  ["raft.shrink"] = functions(raft.shrink),
  ["raft.trace"] = functions(raft.trace, "logs messages numbers span"),
  ["raft.report"] = functions(raft.report),
  ["raft.check_report"] = functions(raft.check_report),
  ["raft.ordered"] = functions(raft.ordered, "forget trust_comparison"),
  ["raft.textbook"] = functions(raft.textbook),
}
for _, fields in ipairs { "MODULES", "FUNCTIONS" } do
  for name in pairs(local_of(index, fields)) do
    THINGS.raft[name] = true
  end
end
THINGS.raft.core = nil
THINGS["raft.sim"].profiles = true

for _, command in ipairs(local_of(arguments.read, "parser_of")("")._commands)
do
  local flags = {}
  for _, option in ipairs(command._options) do
    for _, flag in ipairs(option._hidden and {} or option._public_aliases) do
      flags[flag] = true
    end
  end
  flags["-h"], flags["--help"] = nil, nil
  THINGS["luaraft " .. command._name] = flags
end

-- Adds the names that a table cell has in backquotes to the set 'names'.
local function add_names(names, cell)
  for text in cell:gmatch "`([^`]+)`" do
    local name = text:match "^[%w_-]+"
    assert.is_nil(names[name], name)
    names[name] = true
  end
end

-- Parses the page's tables into a map from API name to the set of listed names.
local function tables()
  local found, current, last = {}, nil, nil
  local has_rows = false
  local function new_set(name)
    assert.is_nil(found[name], name)
    found[name] = {}
    return found[name]
  end
  for line in io.lines "docs/reference.md" do
    local head = line:match "^| `([^`]+)` |"
    local command, flags = line:match "^| `(luaraft [%l-]+).-|(.-)|"
    if command then
      add_names(new_set(command), flags)
    elseif line:find "^| name |" then
      has_rows = true
    elseif line:find "^|%-" then
      current = last and new_set(last)
    elseif has_rows and head then
      add_names(new_set(head), line:match "^|.-|(.-)|")
    elseif current and line:find "^|" then
      add_names(current, line:match "^|(.-)|")
    else
      current, has_rows = nil, false
    end
    last = head
  end
  return found
end

describe("docs/reference.md #once", function ()
  local found = tables()

  for name, names in pairs(THINGS) do
    it("has all names of " .. name, function ()
      assert.same(names, found[name])
    end)
  end

  it("has the keys of sim --json", function ()
    local file = assert(io.open "docs/reference.md")
    local keys = file:read "*a":match "\n#### luaraft sim and chaos\n(.*)"
    file:close()
    local _, out = command_line.run { "sim", "--profile", "quiet", "--json" }
    local ok, line = json.decode(out)
    assert.is_true(ok, line)
    for key in pairs(line) do
      assert.truthy(keys:find("`" .. key .. "`", 1, true), key)
    end
  end)

  it("names every module that stands directly in lua/raft", function ()
    local file = assert(io.open "docs/reference.md")
    local page = file:read "*a"
    file:close()
    local is_library = require("raft.machine.code").is_library
    for entry in require "lfs".dir "lua/raft" do
      local name = entry:match "^(.*)%.lua$"
      assert.truthy(not name or name == "init" or THINGS.raft[name]
        or is_library("raft." .. name) and page:find("`raft." .. name .. "`")
        or page:find("| `raft." .. name .. "` |", 1, true), name)
    end
  end)

  it("has nothing else", function ()
    for name in pairs(found) do
      assert.is_table(THINGS[name], name)
    end
  end)
end)
