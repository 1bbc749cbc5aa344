-- SPDX-License-Identifier: MIT
--
-- Tests HTTP with TLS: roles, the token, and the metrics as Prometheus reads
-- them.

local exposition = require "spec.support.exposition"
local json = require "raft.internal.support.json"
local raft = require "raft"
local web = require "spec.real.http.web"

local TOKEN = "0123456789abcdef-token"

describe("HTTPS", function ()
  local cluster, tls, leader

  local function cert(words)
    local code, _, err = cluster:luaraft("cert %s --tls %s", words, tls)
    assert.equal(0, code, err)
  end

  -- Returns curl options with the certificate of 'role', or without a client
  -- certificate.
  local function as(role)
    local stem = tls .. "/client-" .. tostring(role)
    return { "--cacert", tls .. "/ca.crt",
      role and { "--cert", stem .. ".crt", "--key", stem .. ".key" } }
  end

  lazy_setup(function ()
    web.cluster(2, function (id, made)
      if not cluster then
        cluster, tls = made, made.dir .. "/tls"
        cert "authority --name spec"
        web.write(tls .. "/token", "\239\187\191" .. TOKEN .. "\r\n")
      end
      cert(("member %d --host %s"):format(id, made.host))
      return { tls = tls, http_token_file = id == 1 and tls .. "/token" or nil }
    end)
    for _, role in ipairs { "read", "write", "backup" } do
      cert(("client %s --role %s"):format(role, role))
    end
    leader = "https://" .. cluster.addresses[1]
    web.wait_for_keys(cluster, leader, as "write")
  end)

  lazy_teardown(function ()
    cluster:close()
  end)

  -- Returns the HTTP status codes of /health, /metrics, /cluster, /, /status,
  -- /members, /query and /propose.
  local function statuses(base, options)
    local each = { "-s", "--noproxy", "*", "-o", cluster.dir .. "/body", "-w",
      "%{http_code} ", options }
    return select(2, web.run { "curl", "-q", each,
      base .. "/{health?live,metrics,cluster,,status,members}", "--next", each,
      "--json", '["get","x"]', base .. "/{query,propose}?timeout=1min" })
  end

  it("permits each role only its own calls", function ()
    assert.equal("200 200 200 200 200 200 200 200",
      statuses(leader, as "write"))
    assert.equal("200 200 200 200 200 200 200 403", statuses(leader, as "read"))
    assert.equal("200 403 403 403 403 403 403 403",
      statuses(leader, as "backup"))
    assert.equal("200 401 401 401 403 403 403 403", statuses(leader, as()))
  end)

  it("opens metrics and the page for the token, and nothing else", function ()
    for _, option in ipairs { { "--oauth2-bearer", TOKEN },
      { "-H", "Authorization: bearer  " .. TOKEN .. " " },
      { "-u", "anybody:" .. TOKEN } } do
      assert.equal("200 200 200 200 403 403 403 403",
        statuses(leader, { as(), option }))
    end
    assert.equal("200 403 403 403 403 403 403 403",
      statuses(cluster.addresses[1], { "--oauth2-bearer", TOKEN }))
    for _, wrong in ipairs { TOKEN .. "x", TOKEN:sub(1, -2) } do
      assert.equal(401, web.get(leader, as(), "--oauth2-bearer", wrong).status)
    end
    assert.equal(401, -- member 2 has no token
      web.get("https://" .. cluster.addresses[2], as(), "-u", "a:").status)
  end)

  it("refuses to start with a short token", function ()
    local path = web.write(tls .. "/short", "secret\n")
    assert.matches(path .. ": expected one line of 16", select(2, raft.node {
      dir = cluster:dir_of(1), machine = "raft.kv", tls = tls,
      http_token_file = path }), 1, true)
  end)

  it("shows all members to a browser with the token #once #full", function ()
    assert.matches("leader.*follower", web.python("token_page",
      cluster.dir .. "/browser",
      ("https://a:%s@%s/"):format(TOKEN, cluster.addresses[1])))
  end)

  it("carries large values, through a redirect", function ()
    local value = ("0123456789"):rep(100000)
    local body = "@" .. web.write(cluster.dir .. "/large",
      '["set","large","' .. value .. '"]')
    local url = "https://" .. cluster.addresses[2] .. "/propose?timeout=1min"
    assert.equal(200, web.post(url, body, as "write", "-L").status)
    web.post(url, body, as "write", "-L", "--no-include", "-o", body:sub(2))
    assert.is_true(web.read(body:sub(2)) == '{"result":"' .. value .. '"}\n')
    web.write(body:sub(2), value:rep(3))
    assert.equal("413 too_large", web.outcome(web.post(url, body, as "write",
      "-H", "Transfer-Encoding: chunked")))
  end)

  it("answers a client that has closed its sending side", function ()
    for count, size in ipairs { 0, 900000 } do
      assert.same({ result = count }, web.python("half_close",
        cluster.addresses[1], tls .. "/client-write", tostring(size)))
    end
  end)

  it("has the metrics of alerts, dashboard and manual #once #all", function ()
    local text = web.get(leader .. "/metrics", as "read").body .. "\n"
    assert.same({ true, "" }, { web.run { "sh", "-c", "promtool check metrics"
      .. " < " .. web.write(cluster.dir .. "/metrics", text) } })
    local served = exposition.read(text)
    served.raft_trouble = served.raft_troubles -- absent while all is well
    served.raft_up = true -- added by luaraft metrics
    for _, name in ipairs { "raft_ticks_total", "raft_tick_failures_total",
      "raft_next_tick_seconds", "raft_waiting_reads", "raft_service_bytes",
      "raft_service_limit_bytes", "raft_service_waiters", "raft_service_timers",
      "raft_service_waiters_limit", "raft_service_timers_limit",
      "raft_service_failed_timers", "raft_service_locks", "raft_service_jobs",
      "raft_service_dead_jobs", "raft_service_keys", "raft_service_leases",
      "raft_handler_calls_total", "raft_handler_seconds_total",
      "raft_metric_failed" } do
      served[name] = true -- absent, since this machine is no service
    end
    for _, file in ipairs { "deploy/alerts.yaml", "deploy/grafana.json",
      "monitoring.md" } do
      for name in web.read("docs/" .. file):gmatch "%f[%w]raft_[%w_]+" do
        assert.truthy(served[name:gsub("_bucket$", "")], file .. ": " .. name)
      end
    end
  end)

  it("has alerts and queries that promtool accepts #once #all", function ()
    assert(web.run { "promtool", "test", "rules",
      "spec/real/http/alerts_test.yaml" })
    local _, dashboard = assert(json.decode(
      web.read "docs/deploy/grafana.json"))
    local rules = {}
    for _, panel in ipairs(dashboard.panels) do
      for _, target in ipairs(panel.targets) do
        rules[#rules + 1] = { record = "query" .. #rules,
          expr = target.expr:gsub("$__rate_interval", "1m") }
      end
    end
    web.write(cluster.dir .. "/alerts.yaml",
      json.encode { groups = { { name = "dashboard", rules = rules } } })
    local ok, text = web.run { "promtool", "check", "config",
      web.write(cluster.dir .. "/prometheus.yaml",
        web.read "docs/monitoring.md":match "```yaml\n(.-)```") }
    assert.is_true(ok, text)
    assert.matches(#rules .. " rules found", text)
  end)

  it("ends without an error", function ()
    for id = 2, 1, -1 do
      cluster:kill(id, "TERM")
      assert.equal(0, cluster:exit_code(id), cluster:logs())
    end
  end)
end)
