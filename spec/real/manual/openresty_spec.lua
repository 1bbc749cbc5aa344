-- SPDX-License-Identifier: MIT
--
-- Runs docs/clients/lua.md, and raft.plain under load, in real nginx.

local Cluster = require "spec.real.cluster"
local Nginx = require "spec.real.nginx"
local needs = require "spec.support.needs"
local process = require "spec.real.process"
local raft = require "raft"
local whole_file = require "spec.support.whole_file"
local workshop = require "spec.support.workshop"

local read = whole_file.read

describe("raft.plain in nginx #once #all", function()
  local it = needs.download("build/openresty", it, pending)
  local cluster, servers

  after_each(function()
    for _, server in ipairs(servers) do
      server:close()
    end
    cluster:close()
  end)

  -- Returns a block of the page, with the paths and addresses of this spec.
  local function block(language)
    return (read "docs/clients/lua.md"
      :match("\n```" .. language .. "\n(.-\n)```")
      :gsub("/opt/luaraft", cluster.dir .. "/lua")
      :gsub("/etc/luaraft", cluster.dir)
      :gsub('10%.0%.0%.1:[^"]*', table.concat(cluster.addresses, ","))
      :gsub("10%.0%.0%.9:8080", cluster.host .. ":8089"))
  end

  local function serve(http)
    assert.equal(0, (Cluster.sh("CLONE=.; " .. block "sh" .. "chmod a+rx "
      .. cluster.dir)))
    servers[#servers + 1] = Nginx.start(cluster.dir .. "/nginx" .. #servers,
      http, cluster.environment)
    return servers[#servers]
  end

  -- Returns the body and the status.
  local function get(port, path, host)
    local _, out = Cluster.sh(("curl -s --noproxy '*' -m 60 -w '%%{http_code}.'"
      .. " -H 'Host: %s' http://%s:%d%s"):format(host or "shop.example",
      cluster.host, port, path))
    return out:sub(1, -5), tonumber(out:sub(-4, -2))
  end

  local function reload(server)
    local old = server:workers()
    server:reload()
    cluster:wait("the old workers to end", function()
      for pid in pairs(old) do
        old[pid] = not process.has_ended(pid) or nil
      end
      return next(old) == nil
    end)
  end

  local function page_on(port, more)
    return block "nginx":gsub("listen 8080;", ("listen %s:%d; %s"):format(
      cluster.host, port, more or "")):gsub('"2s"', '"60s"'):gsub("1min", "1h")
  end

  local function start_named()
    cluster, servers = Cluster.new { count = 1, tls = true,
      member = { machine = "raft.services" } }, {}
    assert(raft.cert.member { tls = cluster.member.tls, id = 1, renew = true,
      hosts = "raft.internal" })
    cluster:start_all()
    cluster:ready()
  end

  it("shares a rate limit and a routing table, as the page says", function()
    start_named()
    local one = serve(page_on(8081) .. ("server { listen %s:8089;"
      .. " return 200 shop; }\n"):format(cluster.host))
    cluster:wait("the routes", function()
      return select(2, get(8081, "/")) == 404
    end)
    assert.same({ 0, "" }, { Cluster.sh(("env -u LUA_CPATH LUA_PATH='%s/lua/"
      .. "?.lua;;' lua5.4 %s"):format(cluster.dir, workshop.write(block "lua",
      cluster.dir .. "/route.lua"))) })
    serve((page_on(8082)))
    local function next_status(port)
      return cluster:wait("a route", function()
        local body, status = get(port, "/")
        assert(status ~= 200 or body == "shop", body)
        return status ~= 404 and status ~= 503 and status
      end)
    end
    for i = 1, 12 do
      assert.equal(i <= 10 and 200 or 429, next_status(8081 + i % 2), one:log())
    end
    reload(one) -- the old workers end in spite of their watches
    assert.equal(429, next_status(8081))
    assert(cluster.watcher:propose({ "delete", "routes/shop.example" },
      { timeout = "60s" }))
    cluster:wait("the route to go", function()
      return select(2, get(8081, "/")) == 404
        and select(2, get(8082, "/")) == 404
    end)
    assert.is_nil(one:log():find "%[error%]", one:log())
    cluster:kill(1)
    one:reload()
    cluster:wait("a worker without routes", function()
      return select(2, get(8081, "/")) == 503
    end)
  end)

  it("has a clock that counts a suspend of the host", function()
    cluster, servers = Cluster.new { count = 1 }, {}
    local mark = cluster.dir .. "/suspended"
    cluster:preload("host_suspend", "SPEC_SUSPENDED=" .. mark)
    serve(([[
      lua_package_path "%s/lua/?.lua;;";
      init_by_lua_block {
        local now = require "raft.plain" { "%s" }.sockets.now
        local before = now()
        io.open("%s", "w"):close()
        package.loaded.passed = now() - before
      }
      server {
        listen %s:8081;
        location / { content_by_lua_block { ngx.print(require "passed") } }
      }
    ]]):format(cluster.dir, cluster.addresses[1], mark, cluster.host))
    assert.is_true(tonumber((get(8081, "/"))) > 59e6)
  end)

  local WORKER = [[
    lua_package_path "%s/lua/?.lua;;";
    lua_socket_log_errors off;
    init_by_lua_block {
      package.loaded.client = require "raft.plain" { "%s", retry = "10us" }
    }
    init_worker_by_lua_block {
      local tcp, tries = ngx.socket.tcp, 0
      ngx.socket.tcp = function() tries = tries + 1 return tcp() end
      package.loaded.tries = function() return tries end
      ngx.timer.at(0, function()
        while not ngx.worker.exiting() do
          require "client":propose({ "take", "mail", "1h" }, { wait = "1h" })
        end
      end)
    }
    server {
      listen %s:8081;
      location /growth { content_by_lua_block {
        local function size_after(count)
          count = count + require "tries"()
          while require "tries"() < count do
            ngx.sleep(0.01)
            collectgarbage()
          end
          local file = io.open "/proc/self/status"
          local kib = file:read "*a":match "RssAnon:%%s*(%%d+)"
          file:close()
          return kib
        end
        local before = size_after(500)
        ngx.print(size_after(3000) - before)
      } }
    }]]

  local function serve_workers()
    cluster, servers = Cluster.new { count = 1,
      member = { machine = "raft.services" } }, {}
    return serve(WORKER:format(cluster.dir, cluster.addresses[1], cluster.host))
  end

  it("ends old workers that wait for jobs, and leaves their line", function()
    local server = serve_workers()
    cluster:start_all()
    cluster:ready()
    local function await_two_waiters()
      cluster:wait("two waiters", function()
        return cluster:status(1).service_waiters == 2
      end)
    end
    await_two_waiters()
    reload(server)
    Cluster.sh "sleep 1.1" -- the status counts waiters once a second
    await_two_waiters()
  end)

  it("does not grow in a timer while the cluster is down #full", function()
    serve_workers()
    local kib = get(8081, "/growth")
    assert.is_true(tonumber(kib) < 200, kib)
  end)

  it("verifies the name and the authority of a member", function()
    start_named()
    local other = cluster.dir .. "/other"
    assert(raft.cert.authority { tls = other, name = "spec" })
    local ask = [[content_by_lua_block {
      local plain = require "raft.plain"
      local _, message, code = assert(plain { "%s", timeout = "60s",
        tls = "%s/tls", server_name = ngx.var.arg_name }):query { "get", "x" }
      ngx.print(code, " ", code and message) }]]
    ask = ask:format(cluster.addresses[1], cluster.dir)
    Cluster.sh("chmod -R a+rX " .. cluster.member.tls)
    serve((page_on(8081, ("location /own { %s } location /other { %s"
      .. " lua_ssl_trusted_certificate %s/ca.crt; }"):format(ask, ask, other))
      :gsub("ngx.timer.at", "type")))
    assert.matches("^denied .* is refused: .*lua_ssl_trusted_certificate",
      (get(8081, "/other?name=raft.internal")))
    assert.equal("nil nil", (get(8081, "/own?name=raft.internal")))
    for _, path in ipairs { "/own?name=else.internal", "/own" } do
      assert.matches("^denied .*cert member %-%-host NAME", (get(8081, path)))
    end
  end)

  -- The first calls are killed while they connect, or wait for their turn.
  local CROWD = [[location /crowd { content_by_lua_block {
    local client, tcp, count = require("site").client, ngx.socket.tcp, 0
    ngx.socket.tcp = function() count = count + 1 return tcp() end
    local threads, served = {}, 0
    for i = 1, 300 do
      threads[i] = ngx.thread.spawn(client.query, client, { "get", "x" })
    end
    ngx.say(count < 100 and "few" or count, " connect at once")
    for i, thread in ipairs(threads) do
      if i <= 10 then
        ngx.thread.kill(thread)
      elseif select(2, ngx.thread.wait(thread)) then
        served = served + 1
      end
    end
    local at = client.members.list[1]
    client.sockets:leave(at)
    local _, is_new = client.sockets:connect(at, 60e6)
    ngx.print(served, " served; a new connection after leaving: ", is_new)
  } }]]

  it("serves a crowd with few handshakes at once", function()
    start_named()
    serve((page_on(8081, CROWD):gsub("ngx.timer.at", "type")))
    assert.equal("few connect at once\n290 served; a new connection after"
      .. " leaving: true", (get(8081, "/crowd")))
  end)

  local COUNTER = [[
    lua_package_path "%s/lua/?.lua;;";
    lua_socket_log_errors off;
    init_by_lua_block {
      package.loaded.client = require "raft.plain" { "%s", timeout = "60s" }
    }
    server {
      listen %s:8081 reuseport;
      keepalive_timeout 0;
      location /ping { return 200 $pid; }
      location /add { content_by_lua_block {
        local ok, sum = require "client":propose { "add", "n", 1 }
        ngx.say(ngx.worker.pid(), ok and " " or " failed: ", sum)
      } }
    }]]

  -- Sends increments, 64 at a time. Meanwhile it kills the leader, reloads
  -- nginx, and freezes all members.
  local function counts_once(total)
    cluster, servers = Cluster.new { member = { machine = "raft.kv" } }, {}
    cluster:start_all()
    cluster:ready()
    local server = serve(COUNTER:format(cluster.dir,
      table.concat(cluster.addresses, ","), cluster.host))
    local seen, workers = {}, {}
    -- Sends a part of the increments, and calls fault() after the first fifth.
    local function load(part, fault)
      local count, pipe = 0, assert(io.popen(("curl -sS --noproxy '*' -m 90 -N"
        .. " -Z --no-progress-meter --parallel-immediate --parallel-max 64"
        .. " 'http://%s:8081/add?[1-%d]' 2>&1"):format(cluster.host, part)))
      for line in pipe:lines() do
        local pid, sum = line:match "^(%d+) (%d+)$"
        assert(sum and not seen[sum], line)
        seen[sum], workers[pid], count = true, true, count + 1
        if fault and count == part / 5 then
          fault()
        end
      end
      pipe:close()
      assert.equal(part, count)
    end
    load(total / 5, function()
      for id = 1, 3 do
        cluster:kill(id, "STOP")
      end
      -- No increment can end now, and yet both workers answer.
      local waiting = server:workers()
      cluster:wait("both workers to answer", function()
        waiting[get(8081, "/ping")] = nil
        return next(waiting) == nil
      end)
      for id = 1, 3 do
        cluster:kill(id, "CONT")
      end
    end)
    local leader = cluster:leader()
    load(total * 3 / 5, function()
      cluster:kill(leader)
      reload(server)
      cluster:start(leader)
    end)
    load(total / 5)
    assert.same({ true, total },
      { cluster.watcher:query({ "get", "n" }, { timeout = "60s" }) })
    local pids = 0
    for _ in pairs(workers) do
      pids = pids + 1
    end
    assert.equal(4, pids, "two old and two new workers")
    assert.is_true(select(2, cluster:ready()).sessions < 40)
  end

  it("applies each increment once under faults and a reload", function()
    counts_once(1500)
  end)

  it("does so 100,000 times #search", function()
    counts_once(100000)
  end)
end)
