-- SPDX-License-Identifier: MIT
--
-- Tests the HTTP API of a cluster without TLS, using curl and Python.

local exposition = require "spec.support.exposition"
local raft = require "raft"
local web = require "spec.real.http.web"

local get, post, outcome = web.get, web.post, web.outcome

describe("HTTP", function ()
  local cluster, leader, follower, propose

  lazy_setup(function ()
    cluster = web.cluster(2, function (id, made)
      return { http = made.host .. ":808" .. id,
        http_hosts = "a.example, Raft.example:80",
        -- Long timeouts, because the client waiting.py opens 300 connections,
        -- and leaves them idle while it sends commands on 20 others.
        limits = { greeting = "1h", http_request = "1h" } }
    end)
    leader, follower = cluster.addresses[1], cluster.addresses[2]
    propose = leader .. "/propose?timeout=1min"
    web.wait_for_keys(cluster, leader)
    web.wait_for(cluster, follower .. "/health?linear")
  end)

  lazy_teardown(function ()
    cluster:close()
  end)

  it("returns values as they were sent", function ()
    local value = '[{},[],null,true,-9007199254740991,0.1,1e+300,"é\\"\\\\\\n'
      .. '\\u0000<b>",{"$bytes":"00ff"},{"$number":"-inf"},{"a":{"b":1}}]'
    assert.equal('{"result":null}',
      post(propose, '\239\187\191["set","v",\r\n' .. value .. "]\r\n").body)
    assert.equal('{"result":' .. value .. "}",
      post(leader .. "/query", '["get","v"]').body)
  end)

  it("applies no repetition whose key may have expired", function ()
    local function repeat_at(address, key, age_ms)
      return post(address .. "/propose?timeout=1min&age_ms=" .. age_ms,
        '["add","aged",1]', "-H", "Luaraft-Forward: 1",
        "-H", "Idempotency-Key: " .. key)
    end
    assert.equal('{"result":1}', repeat_at(leader, "aged", 1000).body)
    for _, address in ipairs { leader, follower } do
      assert.equal('{"result":1}', repeat_at(address, "aged", 86400000).body)
      assert.equal("410 key_expired",
        outcome(repeat_at(address, "absent", 301000)))
    end
    assert.equal("400 malformed", outcome(repeat_at(leader, "absent", "5s")))
    assert.equal("400 malformed", outcome(post(propose .. "&age_ms=1", "1")))
  end)

  it("escapes a character at any place of a long text", function ()
    local parts = {}
    for size = 0, 33 do
      for _, escape in ipairs { '\\"', "\\\\", "\\u001f", "\\u007f" } do
        parts[#parts + 1] = ("a"):rep(size) .. escape
      end
    end
    local text = '"' .. table.concat(parts) .. '"'
    post(propose, '["set","v",' .. text .. "]")
    assert.equal('{"result":' .. text .. "}", post(propose, '["get","v"]').body)
  end)

  it("converts non-string keys to strings in JSON", function ()
    assert(cluster.watcher:propose({ "set", "v", { [7] = 1, ["\255"] = 2 } },
      { timeout = "60s" }))
    assert.equal('{"result":{"7":1,"$bytes:ff":2}}',
      post(leader .. "/query", '["get","v"]').body)
  end)

  it("redirects to the leader what a follower cannot serve", function ()
    local response = post(follower .. "/propose?timeout=9s", '["add","r",1]')
    assert.equal("307 not_leader", outcome(response))
    assert.equal("http://" .. leader .. "/propose?timeout=9s",
      response.headers.location)
    assert.same({ leader = 1, address = leader }, response.json.detail)
    assert.equal(1, post(cluster.host .. ":8082/propose?timeout=1min",
      '["add","r",1]', "-L").json.result)
    assert.equal(1, post(follower .. "/query?read=follower&timeout=1min",
      '["get","r"]').json.result)
    assert.equal("503 too_stale",
      outcome(post(follower .. "/query?read=stale&index=99999", '["size"]')))
  end)

  it("serves in the leader's place only if a request asks", function ()
    local function add(...)
      return post(follower .. "/propose?timeout=1min", '["add","f",1]', ...)
    end
    assert.equal("307 not_leader", outcome(add("-H", "Host: a.example")))
    assert.equal("400 malformed", outcome(add("-H", "Luaraft-Forward: yes")))
    local response = add("-H", "Luaraft-Forward: 1")
    assert.equal(1, response.json.result)
    assert.same({ "http://" .. leader .. "/propose?timeout=1min",
      add().headers["luaraft-cluster"] }, { response.headers["luaraft-leader"],
      response.headers["luaraft-cluster"] })
    assert.is_nil(post(propose, '["add","f",1]', "-H", "Luaraft-Forward: 1")
      .headers["luaraft-leader"])
  end)

  it("serves nothing else at its own port", function ()
    local client = assert(raft.client { cluster.host .. ":8081" })
    assert.is_nil((client:status(1, { timeout = "100ms" })))
    client:close()
  end)

  it("applies a command once per idempotency key", function ()
    local function add(header, amount)
      return post(propose, '["add","k",' .. amount .. "]", "-H", header)
    end
    assert.equal(1, add("Idempotency-Key: a", 1).json.result)
    assert.equal(2, add("Idempotency-Key: b", 1).json.result)
    assert.equal(1, add('idempotency-key: "a" ', " 1.0").json.result)
    assert.equal("409 conflict", outcome(add("Idempotency-Key: a", 2)))
    assert.equal("400 malformed", outcome(add("Idempotency-Key;", 1)))
  end)

  it("answers many waiting and pipelined commands, each once", function ()
    assert.same({ distinct = 600, greatest = 600 },
      web.python("waiting", leader))
  end)

  it("says what is wrong with a request", function ()
    for _, row in ipairs {
      { "422 apply_failed", "nonsense", post(propose, '["nonsense"]') },
      { "400 malformed", "at byte 4", post(propose, "[1,]") },
      { "400 malformed", "after the value", post(propose, "1 2") },
      { "400 malformed", "empty body", post(propose, "") },
      { "400 malformed", "UTF-8", post(propose, '"\233"') },
      { "400 malformed", "64 bits", post(propose, ("9"):rep(20)) },
      { "400 malformed", "a double", post(propose, "1e400") },
      { "400 malformed", "a JSON value", post(propose, ".5") },
      { "400 malformed", '"a" twice', post(propose, '{"a":1,"a":2}') },
      { "400 malformed", "end of the text", post(propose, "[1") },
      { "400 malformed", "read=stale", post(leader .. "/query?index=1", "1") },
      { "400 malformed", "a duration", get(leader .. "/health?max_lag=5") },
      { "400 malformed", '"leeder"', get(leader .. "/health?leeder") },
      { "404 not_found", '/"\r\nX: ÿ', get(leader .. "/%22%0d%0aX:%20%ff") },
      { "415 malformed", "got gzip",
        post(propose, "1", "-H", "Content-Encoding: gzip") },
      { "405 no_method", "expected POST", get(propose) },
    } do
      assert.equal(row[1], outcome(row[3]))
      assert.matches(row[2], row[3].json.message, 1, true)
    end
  end)

  it("refuses what other sites could make a browser send", function ()
    assert.equal("415 malformed", outcome(get(propose, "-d", '["get","x"]')))
    assert.matches("frame-ancestors 'none'",
      get(leader, "-I").headers["content-security-policy"], 1, true)
    for header, expected in pairs {
      ["Origin: http://other.example"] = "403 denied",
      ["Origin: http://" .. follower] = "403 denied",
      ["Origin: null"] = "403 denied", ["Origin: http://" .. leader] = "200",
      ["Host: other.example"] = "421 denied",
      ["Host: localhost.other.example"] = "421 denied",
      ["Host: raft.EXAMPLE:7101"] = "200", ["Host: [::1]:7101"] = "200",
    } do
      assert.equal(expected,
        outcome(post(propose, '["get","x"]', "-H", header)), header)
    end
  end)

  it("cancels a command by its key", function ()
    assert.equal("400 malformed", outcome(post(leader .. "/cancel", '"gone"')))
    assert.equal("200", outcome(post(follower .. "/cancel", '["gone"]',
      "-H", "Luaraft-Forward: 1")))
    for _, expected in ipairs { "504 unknown", "200" } do
      assert.equal(expected,
        outcome(post(propose, '["get","x"]', "-H", "Idempotency-Key: gone",
          "-H", "Luaraft-Cancellable: 1")))
    end
  end)

  it("ends no waiting call for a list of keys that it refuses", function ()
    local sender = "Luaraft-Sender: 0123456789abcdef."
    local function cancel(keys)
      return outcome(post(leader .. "/cancel", keys, "-H", sender .. 2))
    end
    local function waits()
      return get(leader .. "/status").json.waiting_reads
    end
    local waiting =
      assert(require("raft.internal.support.shell").open("curl %s", {
      "-qs", "--noproxy", "*", "--json", '["size"]', "-H", sender .. 1, "-H",
      "Idempotency-Key: w", leader .. "/query?read=stale&index=99999&wait=1min",
    }))
    cluster:wait_slowly("the call to wait", function () return waits() == 1 end)
    assert.equal("400 malformed", cancel '["w",1]')
    assert.equal("400 malformed", cancel("[" .. ('"w",'):rep(256) .. '"w"]'))
    assert.equal(1, waits())
    assert.equal("200", cancel '["w"]')
    assert.matches("cancelled", waiting:read "*a")
    waiting:close()
  end)

  it("cancels the keys that a command or a batch carries", function ()
    local function carry(url, key, kind, body)
      return get(url, "-H", ('Luaraft-Cancel: ["%s"]'):format(key), "-H",
        "Content-Type: application/" .. kind, "-H", "Luaraft-Forward: 1",
        "--data-binary", body).body
    end
    assert.equal('{"result":1}',
      carry(propose .. "&cancel", "one", "json", '["add","carried",1]'))
    assert.matches('"result":2', carry(follower .. "/propose?cancel", "two",
      "x-ndjson", '{"command":["add","carried",1]}\n'))
    for _, key in ipairs { "one", "two" } do
      assert.equal("504 unknown", outcome(post(propose, '["get","x"]',
        "-H", "Idempotency-Key: " .. key, "-H", "Luaraft-Cancellable: 1")))
    end
  end)

  it("applies no command whose keys it could not cancel", function ()
    for _, header in ipairs { "Other: 1", "Luaraft-Cancel: [",
      "Luaraft-Cancel: [1]" } do
      assert.equal("400 malformed",
        outcome(post(propose .. "&cancel", '["set","early",1]', "-H", header)))
    end
    assert.equal('{"result":null}', post(propose, '["get","early"]').body)
  end)

  it("applies a deliberate repetition of a cancelled key", function ()
    for i, base in ipairs { leader, follower } do
      assert.equal("200",
        outcome(post(leader .. "/cancel", ('["again%d"]'):format(i))))
      assert.same({ result = i }, post(base .. "/propose", '["add","again",1]',
        "-H", "Idempotency-Key: again" .. i, "-H", "Luaraft-Forward: 1").json)
    end
  end)

  it("is what docs/openapi.yaml describes #once #all", function ()
    local read = "200 200 400"
    assert.same({ ["/propose"] = "200 307 400 422 409",
      ["/forget"] = "200 400 400", ["/cancel"] = "200 307 400 200",
      ["/query"] = "200 307 400 422", ["/health"] = read, ["/status"] = read,
      ["/members"] = read, ["/cluster"] = read, ["/metrics"] = read,
      ["/events"] = "422 400 400", ["/follow"] = "422 400 400", ["/"] = read,
      ["/metrics/service"] = "422 422 400" },
      web.python("openapi", leader, follower))
  end)

  it("counts commands and queries, but no health checks", function ()
    local function metrics()
      return exposition.read(get(leader .. "/metrics").body .. "\n")
    end
    local before = metrics()
    post(propose, '["add","m",1]')
    post(propose, '["nonsense"]')
    post(leader .. "/query", '["size"]')
    assert.equal(200, get(leader .. "/health?linear&leader").status)
    local after = metrics()
    local function grown(name, result)
      return exposition.value(after, name, { outcome = result })
        - exposition.value(before, name, { outcome = result })
    end
    assert.same({ 1, 1, 1, 2, 2, 1 }, { grown("raft_commands_total", "ok"),
      grown("raft_commands_total", "apply_failed"),
      grown("raft_queries_total", "ok"),
      grown "raft_propose_duration_seconds_count",
      grown "raft_apply_duration_seconds_count",
      grown "raft_query_duration_seconds_count" })
    assert.is_true(grown "raft_propose_duration_seconds_sum" > 0)
    cluster:wait_slowly("the disk to be measured", function ()
      return exposition.value(metrics(), "raft_disk_free_bytes") > 0
    end)
  end)

  it("reports health by what the member can do", function ()
    web.wait_for(cluster, follower .. "/health?max_lag=1.5s")
    assert.equal("503 not_leader", outcome(get(follower .. "/health?leader")))
    web.pause(cluster, 1)
    finally(function ()
      cluster:kill(1, "CONT")
    end)
    for _, condition in ipairs { "linear", "max_lag=1ms" } do
      cluster:wait(condition .. " to fail", function ()
        return get(follower .. "/health?timeout=20ms&" .. condition).status
          == 503
      end)
    end
  end)

  it("never takes a late answer for that of the next request", function ()
    web.pause(cluster, 2)
    local curl = assert(io.popen(("curl -qs --noproxy '*'"
      .. [[ --json '["add","late",1]' '%s/propose?timeout={10ms,1min}']])
      :format(leader)))
    cluster:wait("both commands", function ()
      return (cluster:status(1) or {}).pending_proposals == 2
    end)
    cluster:kill(2, "CONT")
    assert.matches('"error":"timeout".*{"result":2}', curl:read "*a")
    curl:close()
  end)

  it("answers a waiting command when the member stops", function ()
    cluster:kill(2, "TERM")
    assert.equal(0, cluster:exit_code(2), cluster:logs())
    local curl = assert(io.popen(("curl -qsi --noproxy '*'"
      .. " --json 1 '%s'"):format(propose)))
    cluster:wait("the command", function ()
      return (cluster:status(1) or {}).pending_proposals == 1
    end)
    -- The response of /cluster is cached, so it may still show member 2 as
    -- running.
    cluster:wait_slowly("/cluster to miss member 2", function ()
      local members = get(leader .. "/cluster").json.members
      return members and members[2].error
    end)
    cluster:kill(1, "TERM")
    assert.matches('^HTTP/1.1 504.*"error":"unknown"', curl:read "*a")
    curl:close()
    assert.equal(0, cluster:exit_code(1), cluster:logs())
  end)

  it("is live without a leader, also in a program that is busy", function ()
    local node = assert(raft.node { dir = cluster:dir_of(2),
      machine = "raft.kv" })
    finally(function ()
      node:close()
    end)
    assert.equal("200", outcome(get(follower .. "/health?live")))
    assert.equal("503 not_leader", outcome(get(follower .. "/health")))
    assert.equal("1", post(follower .. "/propose", "1").headers["retry-after"])
    assert.matches("raft_leader_id%S+ 0", get(follower .. "/metrics").body)
  end)

  it("names the option that keeps a member from starting", function ()
    for expected, options in pairs {
      ["http: expected a loopback"] = { http = "0.0.0.0:8080" },
      ["address already in use"] = { http = follower },
      ["got http://a"] = { http_hosts = "http://a" },
      ["a token protects nothing"] = { http_token_file = "token" },
    } do
      options.dir, options.machine = cluster:dir_of(2), "raft.kv"
      assert.matches(expected, select(2, raft.node(options)), 1, true)
    end
  end)
end)
