-- SPDX-License-Identifier: MIT
--
-- Tests coroutines of a client that outlive the task of HAProxy that started
-- them. scripts/platforms/debian13 runs this with HAProxy 3, which crashes if
-- they inherit its hook or its context. Its flag -dMuaf unmaps freed memory.

local Cluster = require "spec.real.cluster"
local web = require "spec.real.http.web"

local MODULES = (os.getenv "RAFT_BUILD" or "build/gcc") .. "/lua-"

local SITE = [[
local client = require "raft.client" { os.getenv "MEMBER", timeout = "1min",
  poll = function() core.msleep(2) end }
local mirror, copy
core.register_task(function()
  mirror = client:mirror("/", function(items)
    copy = items
    if core.get_info().Version:find "^3" then -- 2.6 fails in any coroutine
      core.register_task(function() end)
    end
  end)
  client:go(function() while client:sleep "10ms" do end end)
end)
core.register_action("site", { "http-req" }, function(txn)
  local path = txn.sf:path()
  assert(client:propose { "set", path, "mirrored" })
  assert(mirror:sync())
  local text = copy[path].value
  if core.get_info().Version:find "^3" then -- go keeps the request's context
    client:go(function() txn:set_priv(text) end)
    txn:set_var("txn.text", txn:get_priv())
  else
    txn:set_var("txn.text", text)
  end
end)
]]

local CONFIGURATION = [[
global
  maxconn 100
  tune.lua.forced-yield 97
  lua-load %s
frontend web
  mode http
  timeout client 1m
  bind %s
  http-request lua.site
  http-request return content-type text/plain lf-string "%%[var(txn.text)] "
]]

describe("a mirror in HAProxy #once #all", function ()
  it("follows after the task that started it has ended", function ()
    local _, about = Cluster.sh "PATH=$PATH:/usr/sbin haproxy -vv"
    local modules = MODULES .. assert(about:match "Lua (5%.%d)", about)
    if Cluster.sh("test -e " .. modules .. "/raft/core.so") ~= 0 then
      pending("needs " .. modules)
      return
    end
    local cluster = Cluster.new { count = 1,
      member = { machine = "raft.services" } }
    local at, log = cluster.host .. ":8080", cluster.dir .. "/proxy.log"
    local file = web.write(cluster.dir .. "/site.cfg",
      CONFIGURATION:format(web.write(cluster.dir .. "/site.lua", SITE), at))
    local _, pid = Cluster.sh(([[
      export LUA_PATH="lua/?.lua;lua/?/init.lua" LUA_CPATH="%s/?.so"
      PATH=$PATH:/usr/sbin MEMBER=%s haproxy -db %s -f %s > %s 2>&1 & echo $!]])
      :format(modules, cluster.addresses[1],
        about:find "version 3" and "-dMuaf" or "", file, log))
    finally(function ()
      Cluster.sh("kill -9 " .. tonumber(pid))
      cluster:close()
    end)
    cluster:start_all()
    web.wait_for(cluster, at .. "/ready")
    local _, out = Cluster.sh("curl -q --no-progress-meter --noproxy '*' -m 60"
      .. " -Z --parallel-immediate --parallel-max 10 'http://" .. at
      .. "/[1-200]'")
    assert.equal(200, select(2, out:gsub("mirrored ", "")), web.read(log))
  end)
end)

describe("HAProxy #once #all", function ()
  it("survives a first require in a program's coroutine", function ()
    local dir = Cluster.folder()
    finally(function () Cluster.sh("rm -rf " .. dir) end)
    local site = web.write(dir .. "/site.lua", [[
      core.register_task(function()
        coroutine.wrap(require) "raft.internal.client.common.shield"
        os.exit(7)
      end)]])
    local file = web.write(dir .. "/site.cfg",
      CONFIGURATION:format(site, dir .. "/socket"):match "^.-bind %S+\n")
    local code, out = Cluster.sh("LUA_PATH='lua/?.lua' PATH=$PATH:/usr/sbin"
      .. " timeout 60 haproxy -db -f " .. file .. " 2>&1")
    assert.equal(7, code, out)
  end)
end)
