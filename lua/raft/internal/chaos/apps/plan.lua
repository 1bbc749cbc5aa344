-- SPDX-License-Identifier: MIT
--
-- plan.lua - what is decided about an application before its run: the ids and
-- names of its processes, their network, and the driver that starts them.

local fields = require "raft.chaos.driver.fields"
local nemesis_needs = require "raft.internal.harness.nemesis.needs"
local not_applicable = require("raft.internal.chaos.process").not_applicable
local ordered = require "raft.ordered"
local external_needs = require "raft.internal.chaos.external.needs"
local tables = require "raft.internal.support.tables"

---@class AppPlan
---@field first_id integer follows the store's members and spares
---@field last_id integer
---@field names table<integer, string> such as "api" or "worker-2", by id
---@field apps table<integer, App> by id
---@field app_names string[] the keys of the option 'apps'
---@field app_dir string the working directory of the processes
---@field env table<string, string|number> for all of them, not yet expanded
---@field needs ExternalNeeds
---@field restarts boolean the default of the option may_exit
---@field wants_namespaces boolean

local plan = {}

local IDS_MAX = 20 -- higher ids would get the named ports of a driver

local IS_NETWORK = { cuts = true, resets = true, network = true }
local IS_CRASH = { crash = true, crash_all = true, lose_names = true }

-- Namespaces hide the rest of the host from an application, so a run goes
-- without them if its nemesis is known to leave the network alone.
local function may_break_network(options, member_count)
  local nemesis, is_found = options.nemesis, false
  if not nemesis then
    return options.run ~= nil
  elseif type(nemesis.lack) ~= "function" then
    return true
  end
  local function lacks(_, fault)
    if IS_NETWORK[fault.needs] or fault.name == "reset"
       or fault.name == "custom" or IS_CRASH[fault.name] then
      is_found = true
    end
  end
  nemesis.lack(nemesis_needs.stand_in({ kind = "service", lacks = lacks },
    member_count, 0))
  return is_found
end

---@param setup { options: table, flat: table, dir: string? } the scenario
---@param options table the options of chaos.run
---@param driver table? of the store, which may forbid namespaces
---@return AppPlan
function plan.new(setup, options, driver)
  local member_count = setup.flat.members + (setup.flat.spares or 0)
  local names, apps, app_names, id = {}, {}, {}, member_count
  for i, app in ipairs(setup.options.apps) do
    app_names[i] = app.name
    if app.caller and not options.tls then
      not_applicable(("the option caller of %s needs a luaraft store and --tls")
        :format(app.name))
    end
    for number = 1, app.count do
      id = id + 1
      names[id], apps[id] = app.name, app
      if app.count > 1 then
        names[id] = ("%s-%d"):format(app.name, number)
      end
    end
  end
  if id > IDS_MAX then
    error(("option apps: expected at most %d processes with the store's, got"
      .. " %d"):format(IDS_MAX, id), 0)
  end
  local needs = external_needs.new { driver = driver or { faults = {} },
    namespaces = options.namespaces, owns_process = options.owns_process }
  return { first_id = member_count + 1, last_id = id, names = names,
    apps = apps,
    app_names = app_names, app_dir = (setup.dir or "") .. ".", needs = needs,
    env = setup.options.env or {},
    restarts = rawget(setup.options.nemesis or {}, "tour_options") ~= nil,
    wants_namespaces = may_break_network(setup.options, member_count)
      and not needs:network() }
end

-- ---- the driver ------------------------------------------------------------

-- The run's directory may be relative, so APP_DIR is resolved before the cd.
local IN_DIR = 'unset CDPATH; APP_DIR=$(cd -- "$1" && pwd); export APP_DIR;'
  .. ' cd -- "$2" && shift 2 && exec "$@"'

local function addresses_of(self, place)
  local variables = {}
  for id = 1, self.last_id do
    local app, other = self.apps[id], place.of(id)
    local name = (app and app.name:upper() or "STORE") .. "_ADDRESSES"
    local address = ("%s:%d"):format(other.host, other.port)
    if variables[name] then
      address = variables[name] .. "," .. address
    end
    variables[name] = address
  end
  return variables
end

-- A shell may drop variables with names such as "log-level", so env sets them
-- again after the shell. place.wrap refuses invalid names and values.
local function add_other_variables(words, env)
  local first = #words + 1
  for name, value in ordered.pairs(env) do
    if tostring(name):find "[^%w_]" and fields.text(value) then
      table.insert(words, tostring(name) .. "=" .. fields.text(value))
    end
  end
  if words[first] then
    table.insert(words, first, "env")
  end
end

-- Returns the variables that luaraft sets, except APP_DIR.
local function own_variables(self, store, place)
  local env = addresses_of(self, place)
  env.HOST, env.PORT = place.host, place.port
  env.APP_NAME, env.PYTHONUNBUFFERED = self.names[place.id], "1"
  if store.kind == "processes" then
    env.LUARAFT_TO = env.STORE_ADDRESSES
    env.LUARAFT_TLS = store.certificates
      and store.certificates:dir_of(self.apps[place.id].caller) or ""
  end
  return env
end

local function refuse_name(name, known)
  error(("option env: expected $$ or one of $%s, got $%s"):format(
    table.concat(ordered.keys(known), ", $"), name), 0)
end

-- Replaces $NAME, ${NAME} and $$ in a value of the scenario's option 'env'.
-- ${NAME:-word}, ${NAME:+word} and ${NAME:?word} work as in a shell, with or
-- without the colon. They also see the inherited environment.
local function expand(text, known)
  local before, rest = text:match "^(.-)%$(.*)$"
  if not before then
    return text
  end
  local token = rest:match "^%b{}" or ""
  local value = "$" ---@type string?
  local name, colon, sign, word = token:match "^{([%w_]+)(:?)([-+?])(.*)}$"
  if name then
    value = known[name] or os.getenv(name)
    local is_set = value and (value ~= "" or colon == "")
    if sign == "+" then
      value = is_set and expand(word, known) or ""
    elseif sign == "-" and not is_set then
      value = expand(word, known)
    end
  else
    token = rest:match "^{[%w_]+}?" or rest:match "^[%w_]+" or rest:match "^%$?"
    name = token:match "[%w_]+"
    if name then
      value = known[name]
    end
  end
  return before .. (value or refuse_name(name, known))
    .. expand(rest:sub(#token + 1), known)
end

local function environment_of(self, store, place)
  local env = own_variables(self, store, place)
  local known = own_variables(self, store, place)
  for name, list in pairs(addresses_of(self, place)) do
    local part = name:match "^(.*)ADDRESSES$"
    known[part .. "HOST"], known[part .. "PORT"] = list:match "^(.-):(%d+)"
  end
  for name, value in pairs(self.env) do
    env[name] = type(value) == "string" and expand(value, known) or value
  end
  return tables.update(env, self.apps[place.id].env)
end

--- Makes the driver with which chaos/external/processes.lua runs the processes.
---@param self AppPlan
---@param store RealCluster|ExternalCluster
---@return table
function plan.driver(self, store)
  local driver = { name = "apps", faults = {}, prints_to_pipe = true }
  function driver.environment(place)
    return environment_of(self, store, place)
  end
  local function in_dir(place, command)
    local words = { "/bin/sh", "-c", IN_DIR, "sh", place.dir, self.app_dir }
    add_other_variables(words, driver.environment(place))
    return tables.append(words, command)
  end
  function driver.start(place)
    return in_dir(place, self.apps[place.id].words)
  end
  function driver.setup(place)
    local app = self.apps[place.id]
    if app.setup and app ~= self.apps[place.id - 1] then
      return in_dir(place, app.setup)
    end
  end
  return driver
end

return plan
