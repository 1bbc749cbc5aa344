-- SPDX-License-Identifier: MIT
--
-- nginx.lua - runs nginx with its Lua module, for specs. The caller must call
-- close().

local Cluster = require "spec.real.cluster"
local process = require "spec.real.process"
local workshop = require "spec.support.workshop"

local Nginx = {}
Nginx.__index = Nginx

local ROOT = select(2, Cluster.sh "pwd"):gsub("%s+$", "") .. "/build/openresty"

local CONFIGURATION = [[
load_module ROOT/usr/lib/nginx/modules/ndk_http_module.so;
load_module ROOT/usr/lib/nginx/modules/ngx_http_lua_module.so;
worker_processes 2;
pid pid;
error_log log warn;
events { worker_connections 900; }
http {
  access_log off;
  client_body_temp_path temp;
  fastcgi_temp_path temp;
  proxy_temp_path temp;
  scgi_temp_path temp;
  uwsgi_temp_path temp;
]]

local function sh(format, ...)
  local code, out = Cluster.sh(format:format(...))
  return code == 0 and out or error(out, 2)
end

--- Starts nginx with two workers. 'http' is the content of its http block.
--- 'environment' optionally has variables for it, such as "A=1 B=2".
function Nginx.start(dir, http, environment)
  sh("mkdir %s", dir)
  workshop.write(CONFIGURATION:gsub("ROOT", ROOT) .. http .. "}\n",
    dir .. "/conf")
  local self = setmetatable({ dir = dir }, Nginx)
  sh("LD_LIBRARY_PATH=$(echo %s/usr/lib/*-linux-* %s/lib/* | tr ' ' :)"
    .. " LUA_CPATH= LUA_PATH='%s/usr/share/lua/5.1/?.lua' PATH=$PATH:/usr/sbin"
    .. " %s nginx -p %s -c conf -e log < /dev/null > %s/out 2>&1"
    .. " || { cat %s/out; false; }", ROOT, ROOT, ROOT, environment or "",
    dir, dir, dir)
  self.pid = sh("for i in $(seq 6000); do [ -s %s/pid ] && break; sleep 0.01;"
    .. " done; cat %s/pid", dir, dir):match "%d+"
  return self
end

--- Returns the set of the process ids of the workers.
function Nginx:workers()
  local set = {}
  for pid in process.read(self.pid, "task/" .. self.pid .. "/children")
      :gmatch "%d+" do
    set[pid] = true
  end
  return set
end

function Nginx:log()
  return sh("cat %s/log", self.dir)
end

function Nginx:reload()
  sh("kill -HUP %s", self.pid)
end

function Nginx:close()
  sh("kill -TERM %s", self.pid)
  local ends = Cluster.now() + Cluster.WAIT
  while not process.has_ended(self.pid) and Cluster.now() < ends do
    sh "sleep 0.01"
  end
end

return Nginx
