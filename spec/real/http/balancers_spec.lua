-- SPDX-License-Identifier: MIT
--
-- Runs the configurations of haproxy and nginx that docs/reference/http.md
-- shows.

local Cluster = require "spec.real.cluster"
local web = require "spec.real.http.web"

local NGINX = [[
daemon off; master_process off; pid nginx.pid;
events {}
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
      web.write(path, NGINX:format(text)))
  end,
}

describe("the configuration in docs/reference/http.md #once #all", function ()
  local cluster, balancer

  -- Starts three members, of which member 1 leads, and the balancer.
  local function start(name, tls)
    cluster = Cluster.new { tls = tls, steady = true,
      member = { machine = "raft.kv", http_hosts = "shop.example" } }
    for id = 3, 1, -1 do
      cluster:start(id)
    end
    cluster:ready()
    local text = web.read "docs/reference/http.md"
      :match("```" .. name .. "\n(.-)```")
      :gsub("127[%d.]+", cluster.host)
      :gsub("mode http", tls and "mode tcp" or "%0")
    balancer = select(2, Cluster.sh(("PATH=$PATH:/usr/sbin timeout 300 %s"
      .. " > %s/balancer.log 2>&1 & echo $!"):format(
      START[name](cluster.dir .. "/balancer", text), cluster.dir)))
    return (tls and "https://" or "") .. cluster.host .. ":8080"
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
    it("lets " .. name .. " follow the leader, without redirects", function ()
      local url = start(name)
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

  it("lets haproxy pass TLS through", function ()
    local url = start("haproxy", true)
    local tls = cluster.member.tls
    expect_leader(1, url, { "--cacert", tls .. "/ca.crt", "--cert",
      tls .. "/client-spec.crt", "--key", tls .. "/client-spec.key" })
  end)
end)
