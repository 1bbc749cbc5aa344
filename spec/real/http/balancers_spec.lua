-- SPDX-License-Identifier: MIT
--
-- Runs the configurations of haproxy and nginx that
-- docs/reference/balancers.md shows.

local Cluster = require "spec.real.cluster"
local web = require "spec.real.http.web"

local NGINX = [[
load_module /usr/lib/nginx/modules/ngx_stream_module.so;
daemon off; master_process off; pid nginx.pid;
events {}
]]

local NGINX_HTTP = [[
http {
  access_log off;
  client_body_temp_path .; proxy_temp_path .; fastcgi_temp_path .;
  uwsgi_temp_path .; scgi_temp_path .;
  %s
}
]]

local START = {
  haproxy = function (path, text)
    return "haproxy -db -f " .. web.write(path, text)
  end,
  nginx = function (path, text)
    return ("nginx -e stderr -p %s -c %s"):format(path:match "^.*/",
      web.write(path, NGINX .. text))
  end,
}

local PAGE = web.read "docs/reference/balancers.md"

local TO_ANY = { haproxy = PAGE:match "```haproxy\n(.-)```",
  nginx = PAGE:match "```nginx\n(.-)```" }

local TO_LEADER = {
  haproxy = TO_ANY.haproxy:gsub("option httpchk %S+",
    PAGE:match "`(option httpchk .-)`"),
  nginx = NGINX_HTTP:format(PAGE:match ".*```nginx\n(.-)```"),
}

-- A status, and how often its command may have been applied.
local IS_TRUE = { ["200 1"] = true, ["503 0"] = true, ["504 0"] = true,
  ["504 1"] = true, ["lost 0"] = true, ["lost 1"] = true }

describe("docs/reference/balancers.md #once #all", function ()
  local cluster, balancer

  -- Starts three members and the balancer. Returns the balancer's address.
  local function start(name, text, given)
    cluster = Cluster.new(given)
    for id = 3, 1, -1 do
      cluster:start(id)
    end
    cluster:ready()
    balancer = select(2, Cluster.sh(("PATH=$PATH:/usr/sbin timeout 300 %s"
      .. " > %s/balancer.log 2>&1 & echo $!"):format(
      START[name](cluster.dir .. "/balancer",
        (text:gsub("127[%d.]+", cluster.host))), cluster.dir)))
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

  for _, name in ipairs { "haproxy", "nginx" } do
    it("lets " .. name .. " serve with TLS while leaders die", function ()
      local at = start(name, TO_ANY[name], { tls = true,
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
