-- SPDX-License-Identifier: MIT
--
-- clients.lua - the clients that meet each situation, and how to start them.
--
-- A program of programs/ gets a plan. It takes the lock plan.name, and fills
-- its pool with plan.burst queries at once. Then, after each plan.pause, it
-- puts a number into the queue plan.name, and counts that queue. With
-- plan.overlaps it does not wait for the answers, and with the option 'batch'
-- it then makes three such calls at once. It prints lines for history.lua,
-- until it is killed.

local Cluster = require "spec.real.cluster"
local json = require "raft.internal.support.json"
local rig = require "spec.real.clients.rig"
local routes = require "spec.real.situations.routes"
local whole_file = require "spec.support.whole_file"

local HERE = select(2, Cluster.sh "pwd"):match "[^\n]+"
local PROGRAM = HERE .. "/spec/real/situations/programs/caller"
local OTHER = os.getenv "SPEC_CLIENTS_OF"
local ROOT = OTHER or HERE
local OPENRESTY = HERE .. "/build/openresty"

local NGINX = [[
  lua_socket_log_errors off; lua_ssl_protocols TLSv1.3; %s
  init_worker_by_lua_block { ngx.timer.at(0, function () %s end) }
]]

local function lua_call(plan)
  return ("dofile(%q)(%s)"):format(PROGRAM .. ".lua", Cluster.source(plan))
end

-- These functions return the arguments of env(1) that run a plan.

local function lua(plan)
  if OTHER then
    return { "RAFT_BUILD=", OTHER .. "/scripts/lua", "-e", lua_call(plan) }
  end
  return { Cluster.COMMAND:match "%S+", "-e", lua_call(plan) }
end

local function nginx(plan, cluster)
  local trust = ""
  if plan.tls then -- without a resolver, nginx needs the IP address
    trust = ("lua_ssl_trusted_certificate %s/ca.crt;"):format(plan.tls)
    plan.server_name = routes.NAME
    plan.to = plan.to:gsub(routes.NAME, cluster.host)
  end
  local modules = ("load_module %/ndk_http_module.so;\n"
    .. "load_module %/ngx_http_lua_module.so;\n"):gsub("%%",
    OPENRESTY .. "/usr/lib/nginx/modules")
  local _, libraries = Cluster.sh(("printf %%s: %s/usr/lib/*-linux-* %s/lib/*")
    :format(OPENRESTY, OPENRESTY))
  return { "LD_LIBRARY_PATH=" .. libraries:sub(1, -2), "LUA_CPATH=",
    ("LUA_PATH=%s/lua/?.lua;%s/usr/share/lua/5.1/?.lua"):format(ROOT,
      OPENRESTY),
    routes.nginx(whole_file.write(cluster.dir .. "/" .. plan.name .. ".conf",
      modules .. routes.NGINX:format(NGINX:format(trust, lua_call(plan))))) }
end

local function python(plan)
  return { "PYTHONPATH=" .. ROOT .. "/bindings/python",
    rig.LANGUAGES[1].command, "-B", PROGRAM .. ".py", json.encode(plan) }
end

local function javascript(plan)
  plan.root = ROOT
  return { rig.LANGUAGES[2].command, PROGRAM .. ".mjs", json.encode(plan) }
end

---@class spec.situations.Client
---@field name string
---@field command fun(plan: table, cluster: table): table
---@field host string? how the program runs concurrent calls
---@field options table? for the client's constructor
---@field is_http boolean?

---@type spec.situations.Client[]
return {
  { name = "lua", command = lua, host = "own_loop" },
  { name = "sessionless", command = lua, host = "own_loop",
    options = { session = false } },
  { name = "plain", command = lua, host = "cqueues" },
  { name = "nginx", command = nginx, host = "nginx" },
  { name = "threads", command = python, host = "threads", is_http = true },
  { name = "asyncio", command = python, host = "asyncio", is_http = true,
    options = { batch = false } },
  { name = "javascript", command = javascript, is_http = true,
    options = { batch = false } },
  { name = "batch_asyncio", command = python, host = "asyncio", is_http = true,
    options = { batch = true } },
  { name = "batch_javascript", command = javascript, is_http = true,
    options = { batch = true } },
}
