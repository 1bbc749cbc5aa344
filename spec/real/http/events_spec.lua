-- SPDX-License-Identifier: MIT
--
-- Services over HTTP: server-sent events, long polls, and the webhook example.

local Cluster = require "spec.real.cluster"
local json = require "raft.internal.support.json"
local raft = require "raft"
local web = require "spec.real.http.web"

local get, post, outcome = web.get, web.post, web.outcome

local function start(count, options_of)
  return web.cluster(count, function (id, made)
    made.member.machine = "raft.services"
    made.member.machine_options = { keep = { events = 5 } }
    return options_of and options_of(id, made)
  end)
end

-- Starts a program. Returns it, and a function that waits for its output.
local function spawn(cluster, name, words)
  words.log = cluster.dir .. "/" .. name
  local child = assert(raft.core.process_start(words))
  return child, function (pattern)
    return cluster:wait(pattern, function ()
      return web.read(words.log):match(pattern)
    end)
  end
end

local function curl(cluster, name, ...)
  return spawn(cluster, name, { "/usr/bin/env", "curl", "-qsSN", "--noproxy",
    "*", "-m", "100", ... })
end

describe("a service over HTTP", function ()
  local cluster, leader, follower

  local function propose(body)
    return post(leader .. "/propose?timeout=1min", body).json.result
  end

  local function await_waiting(id, count)
    cluster:wait(count .. " waiting queries", function ()
      return (cluster:status(id).waiting_reads or 0) == count
    end)
  end

  lazy_setup(function ()
    cluster = start(2)
    leader, follower = cluster.addresses[1], cluster.addresses[2]
    web.wait_for(cluster, follower .. "/health?linear")
  end)

  lazy_teardown(function ()
    cluster:close()
  end)

  it("streams events, and resumes after Last-Event-ID", function ()
    assert.same({ "text/event-stream", "é\n\ndata: x", 200000, { "b", "a/2" } },
      web.python("events", "follow", leader))
  end)

  it("streams to a crowd, and forgets clients that have gone", function ()
    assert.same({ "[0, 1, 2]" }, web.python("events", "crowd", leader))
    local began = raft.core.now()
    await_waiting(1, 0)
    assert.is_true(raft.core.now() - began < 14e6) -- before the next comment
  end)

  it("tells a slow client that it has lost its position", function ()
    assert.same({ true, "failure", "refused(position_lost)", true },
      web.python("events", "slow", leader))
  end)

  it("refuses a stream that cannot begin", function ()
    local url = follower .. "/events?timeout=1min"
    assert.equal("400 malformed", outcome(get(url)))
    url = url .. "&topic=changes"
    assert.equal("400 malformed", outcome(get(url .. "&after=a%0Ab")))
    assert.equal("405 no_method", outcome(post(url, "[]")))
    assert.equal("200", outcome(get(url, "-I")))
    local lost = get(url, "-H", "Last-Event-ID: 1-1")
    assert.equal("422 apply_failed", outcome(lost))
    assert.matches("^refused%(position_lost%)", lost.json.message)
    assert.equal("position_lost", lost.json.refused)
    assert.is_nil(get(follower .. "/events").json.refused)
  end)

  it("answers a long poll at a follower, and counts it", function ()
    local url = follower .. "/query?read=follower&timeout=1min"
    local question = json.encode { "events", "changes",
      post(url, '["events", "changes"]').json.result.position }
    assert.same({}, post(url .. "&wait=10ms", question).json.result.events)
    local child, await = curl(cluster, "poll", "--json", question,
      url .. "&wait=1min")
    finally(function () child:close() end)
    await_waiting(2, 1)
    assert.matches("\nraft_waiting_reads%b{} 1\n.*\nraft_ticks_total",
      get(follower .. "/metrics").body)
    propose '["set", "polled", 1]'
    await '"key":"polled"'
  end)

  it("feeds the webhook of the manual #once", function ()
    -- The receiver is the cluster itself, which takes JSON only.
    local dir = cluster.dir
    web.write(dir .. "/.curlrc", 'header = "Content-Type: application/json"')
    local child = spawn(cluster, "hook", { "/usr/bin/env", "CURL_HOME=" .. dir,
      "no_proxy=*", Cluster.COMMAND:match "%S+", "docs/examples/webhook.lua",
      "http://" .. leader .. "/propose", leader })
    finally(function () child:close() end)
    local function ask(question)
      return post(leader .. "/query", json.encode(question)).json.result
    end
    local text = [=[["set", "hook", "it's $(x)"]]=]
    local bad = propose(json.encode { "put", "hooks", "{", { attempts = 1 } })
    local id = propose(json.encode { "put", "hooks", text })
    cluster:wait("the job to be done", function ()
      return ask { "job", id } == raft.null
    end)
    assert.equal("it's $(x)", ask { "get", "hook" }.value)
    assert.equal(1, ask { "job", bad }.attempt)
  end)

  it("ends streams if the member stops, or has no leader", function ()
    local url = follower .. "/events?topic=changes"
    local child, await = curl(cluster, "stream", "--http1.0", url)
    finally(function () child:close() end)
    local position = await "^id: (%S+)\n:\n\n"
    assert.same({ "failure", true },
      web.python("events", "stop", leader, cluster.pids[1]))
    cluster:wait_end(1)
    await '\nevent: failure\ndata: {"error":"%l+_?%l*",[^\n]*}\n\n$'
    url = url .. "&timeout=100ms"
    assert.is_true(get(url).status >= 503)
    local resumed = get(url, "-H", "Last-Event-ID: " .. position)
    assert.equal(200, resumed.status)
    assert.equal(position, resumed.body:match "^id: (%S+)\nevent: failure\n")
  end)
end)

describe("a member that stops serving", function ()
  it("refuses a call while it waits for its machine to stop", function ()
    local cluster = web.cluster(1, function (_, made)
      made.member.machine = web.write(made.dir .. "/endless.lua", [[
        require "raft.no_rollback" -- or the step limit would end the command
        local Endless = {}
        Endless.__index = Endless
        function Endless.new() return setmetatable({}, Endless) end
        function Endless:apply() while true do end end
        function Endless:query() end
        function Endless:snapshot() return 0 end
        function Endless:restore() end
        return Endless]])
      return { limits = { close = "1min" } }
    end)
    finally(function () cluster:close() end)
    web.wait_for(cluster, cluster.addresses[1] .. "/health?linear")
    assert.same({ 200, "7-7", "failure", "closed" },
      web.python("events", "stopping", cluster.addresses[1], cluster.pids[1]))
  end)

  it("ends long polls and streams after the limit wait", function ()
    local cluster = start(2, function ()
      return { limits = { wait = "50ms" } }
    end)
    local child
    finally(function ()
      cluster:kill(2, "CONT")
      cluster:close()
      return child and child:close()
    end)
    local leader = cluster.addresses[1]
    web.wait_for(cluster, leader .. "/health?linear")
    local await
    child, await = curl(cluster, "stream", "--retry", "9",
      leader .. "/events?topic=changes&timeout=1s")
    await "id: 0%-0\n"
    web.pause(cluster, 2) -- the leader can confirm no read any more
    assert.equal("504 timeout", outcome(post(leader
      .. "/query?wait=1h&timeout=100ms", '["events", "changes", "0-0"]',
      "-m", "20")))
    await "id: 0%-0\nevent: failure\n"
  end)
end)

describe("events over HTTPS", function ()
  it("need the role read, and get comments while idle", function ()
    local tls
    local cluster = start(1, function (id, made)
      tls = made.dir .. "/tls"
      assert(raft.cert.authority { tls = tls, name = "spec" })
      assert(raft.cert.member { tls = tls, id = id, hosts = made.host })
      return { tls = tls, limits = { wait = "50ms" } }
    end)
    local child
    finally(function ()
      cluster:close()
      return child and child:close()
    end)
    local function as(role)
      local stem = tls .. "/client-" .. role
      assert(raft.cert.client { tls = tls, name = role, role = role })
      return "--cacert", tls .. "/ca.crt", "--cert", stem .. ".crt", "--key",
        stem .. ".key"
    end
    local host = "https://" .. cluster.addresses[1]
    local url = host .. "/events?topic=changes&timeout=1min"
    web.wait_for(cluster, cluster.addresses[1] .. "/health?linear")
    assert.equal("403 denied", outcome(get(url, "--cacert", tls .. "/ca.crt")))
    assert.equal("403 denied", outcome(get(url, as "backup")))
    local await
    child, await = curl(cluster, "stream", url, as "read")
    await(("id: 0%-0\n:\n\n"):rep(3))
    post(host .. "/propose", json.encode { "set", "k", ("v"):rep(100000) },
      as "write")
    assert.equal(100000, #await '"value":"(v+)"}}\n\n')
  end)
end)

describe("a stream of events", function ()
  it("ends if its client takes nothing, and not if it is slow", function ()
    local cluster = start(1, function ()
      return { limits = { http_idle = "1s" } }
    end)
    finally(function () cluster:close() end)
    web.wait_for(cluster, cluster.addresses[1] .. "/health?linear")
    assert.equal(1, web.python("events", "stalled", cluster.addresses[1]))
  end)
end)
