-- SPDX-License-Identifier: MIT
--
-- Runs the configurations of haproxy and nginx that
-- docs/reference/balancers.md shows, with plain HTTP callers.
-- spec/real/situations runs luaraft's clients behind them.

local Cluster = require "spec.real.cluster"
local routes = require "spec.real.situations.routes"
local socket = require "socket"
local web = require "spec.real.http.web"

local STREAM = "load_module /usr/lib/nginx/modules/ngx_stream_module.so;\n"
  .. routes.NGINX:format "" .. routes.recipe("A balancer", "nginx")

local TO_LEADER = {
  haproxy = routes.by_name.leader.text,
  nginx = routes.NGINX:format(routes.recipe("Route to the leader", "nginx")),
}

-- A status, and how often its command may have been applied.
local IS_TRUE = { ["200 1"] = true, ["503 0"] = true, ["504 0"] = true,
  ["504 1"] = true, ["lost 0"] = true, ["lost 1"] = true }

-- Plays a member that passes all checks. Returns the first connection with a
-- POST, after it has read the headers.
local function accept_post(listener)
  listener:settimeout(Cluster.WAIT)
  while true do
    local connection = assert(listener:accept())
    connection:settimeout(Cluster.WAIT)
    local first = connection:receive() or ""
    repeat until (connection:receive() or "") == ""
    if first:find "^POST" then
      return connection
    end
    connection:send "HTTP/1.0 200 OK\r\n\r\n"
    connection:close()
  end
end

describe("docs/reference/balancers.md #once #all", function ()
  local cluster, balancer

  -- Starts three members and the balancer. Returns the balancer's address.
  local function start(name, text, given)
    cluster = Cluster.new(given)
    for id = 3, 1, -1 do
      cluster:start(id)
    end
    cluster:ready()
    local path = web.write(cluster.dir .. "/balancer",
      (text:gsub("127[%d.]+", cluster.host)))
    web.write(path .. ".log", "")
    balancer = select(2, Cluster.sh(("timeout 300 %s > %s.log 2>&1 & echo $!")
      :format(table.concat(routes[name](path), " "), path)))
    return cluster.host .. ":8080"
  end

  after_each(function ()
    Cluster.sh("kill " .. tostring(balancer))
    cluster:close()
  end)

  -- Waits until 'id' leads, and the balancer takes six calls in a row there.
  -- Then a command must be applied once.
  local function expect_leader(id, url, options)
    local function post(path, body)
      return web.post(url .. path .. "?timeout=1min", body, options or {})
    end
    cluster:wait("the balancer to find member " .. id, function ()
      local good = (cluster:status(id) or {}).role == "leader" and 0
      while good and good < 6 do
        good = post("/query", '["size"]').status == 200 and good + 1
      end
      return good
    end)
    for count = 1, 3 do
      assert.equal(count,
        post("/propose", ('["add","%d",1]'):format(id)).json.result)
    end
  end

  it("lets nginx serve with TLS while leaders die", function ()
    local at = start("nginx", STREAM, { tls = true,
      member = { machine = "raft.kv", forward = true } })
    local statuses = {}
    for round = 1, 2 do
      local id = cluster:ready()
      for key, status in pairs(web.python("balanced", at, cluster.member.tls,
        tostring(round), cluster.pids[id])) do
        statuses[key] = status
      end
      cluster:wait_end(id)
      cluster:start(id)
    end
    local client, acknowledged = cluster:client(), 0
    for key, status in pairs(statuses) do
      local count = select(2, assert(client:query { "get", key })) or 0
      assert(IS_TRUE[status .. " " .. count],
        ("%s got %s, and was applied %d times"):format(key, status, count))
      acknowledged = acknowledged + (status == "200" and 1 or 0)
    end
    client:close()
    assert.is_true(acknowledged >= 120)
  end)

  it("lets haproxy reach members that all fail their checks", function ()
    local at = start("haproxy", routes.by_name.tcp.text:gsub("/health", "/no"),
      { steady = true, member = { machine = "raft.kv", forward = true } })
    cluster:wait("three failed checks", function ()
      local log = web.read(cluster.dir .. "/balancer.log")
      return select(2, log:gsub("is DOWN", "")) == 3
    end)
    expect_leader(1, at)
  end)

  for _, name in ipairs { "haproxy", "nginx" } do
    local proxy = routes.by_name["http_" .. name].text

    it("lets followers forward behind " .. name .. " in HTTP mode", function ()
      expect_leader(1, start(name, proxy:gsub(":7101", ":7102"),
        { steady = true, member = { machine = "raft.kv", forward = true } }))
    end)

    it("lets " .. name .. " show that an HTTP caller has left", function ()
      start(name, proxy:gsub(":710%d", ":7200"),
        { member = { machine = "raft.kv" } })
      local listener = assert(socket.bind(cluster.host, 7200))
      local caller = cluster:wait("the proxy", function ()
        return socket.connect(cluster.host, routes.PORT)
      end)
      assert(caller:send("POST /propose HTTP/1.1\r\nHost: shop\r\n"
        .. "Content-Length: 0\r\n\r\n"))
      local passed_on = accept_post(listener)
      caller:close()
      assert.equal("closed", (select(2, passed_on:receive(1))))
      passed_on:close()
      listener:close()
    end)

    it("lets " .. name .. " follow the leader, without redirects", function ()
      local url = start(name, TO_LEADER[name], { steady = true,
        member = { machine = "raft.kv", http_hosts = "shop.example" } })
      local site = { "-H", "Host: shop.example:8080",
        "-H", "Origin: http://shop.example:8080" }
      expect_leader(1, url, site)
      local large = web.write(cluster.dir .. "/large",
        ('["set","v",{"$bytes":"%s"}]'):format(("ff"):rep(600000)))
      assert.equal(200,
        web.post(url .. "/propose?timeout=1min", "@" .. large).status)
      assert.equal("422 apply_failed",
        web.outcome(web.post(url .. "/propose?timeout=1min", '["nonsense"]')))
      cluster:transfer(2)
      cluster:kill(1, "KILL")
      expect_leader(2, url, site)
    end)
  end
end)
