-- SPDX-License-Identifier: MIT
--
-- Tests requests that carry several calls, with TLS.

local json = require "raft.internal.support.json"
local web = require "spec.real.http.web"

local FORWARD = { "-H", "Luaraft-Forward: 1" }

describe("a batch over HTTP #once #all", function ()
  local cluster, tls, leader, follower

  local function cert(words)
    local code, _, err = cluster:luaraft("cert %s --tls %s", words, tls)
    assert.equal(0, code, err)
  end

  local function as(name)
    local stem = tls .. "/client-" .. name
    return { "--cacert", tls .. "/ca.crt", "--cert", stem .. ".crt", "--key",
      stem .. ".key" }
  end

  -- Returns each call's result, or its status and error; and the response.
  local function send(url, lines, name, options)
    web.write(cluster.dir .. "/body", table.concat(lines, "\n"))
    local response = web.get(url .. (url:find "?" and "" or "?timeout=1min"),
      "-H", "Content-Type: application/x-ndjson", "--data-binary",
      "@" .. cluster.dir .. "/body", as(name or "ann"), options or {})
    if response.status ~= 200 then
      return web.outcome(response), response
    end
    local _, answers = assert(json.decode(response.body))
    for i, answer in ipairs(answers) do
      answers[i] = answer.status == 200 and answer.result
        or ("%d %s"):format(answer.status, answer.error or "left out")
    end
    return answers, response
  end

  local function add(name, key)
    return json.encode { command = { "add", name, 1 }, key = key }
  end

  local function copies(line, count)
    return { (line .. "\n"):rep(count) }
  end

  lazy_setup(function ()
    web.cluster(2, function (id, made)
      if not cluster then
        cluster, tls = made, made.dir .. "/tls"
        cert "authority --name spec"
      end
      cert(("member %d --host %s"):format(id, made.host))
      return { tls = tls,
        limits = { http_unread_bytes = id == 2 and 100000 or nil,
          key_bytes = 2 ^ 20 } }
    end)
    cert "client ann --role write"
    cert "client bob --role write"
    cert "client reader --role read"
    leader = "https://" .. cluster.addresses[1]
    follower = "https://" .. cluster.addresses[2]
    web.wait_for_keys(cluster, follower, { as "ann", FORWARD })
  end)

  lazy_teardown(function ()
    cluster:close()
  end)

  it("gives each call its own key, status and answer", function ()
    local alone = web.post(leader .. "/propose?timeout=1min", '["add","a",1]',
      "-H", "Idempotency-Key: a1", as "ann")
    assert.equal(1, alone.json.result)
    assert.same({ 2, 1, "409 conflict", "422 apply_failed", 2, 3 },
      (send(leader .. "/propose", { add("a", "a2"), add("a", "a1"),
        add("other", "a1"), '{"command":["unknown"]}', add("a", "a2"),
        add "a" })))
  end)

  it("has one age for all its keys", function ()
    assert.same({ 1 }, (send(leader .. "/propose", { add("aged", "aged1") })))
    assert.same({ 1, "410 key_expired", 2 },
      (send(leader .. "/propose?timeout=1min&age_ms=301000",
        { add("aged", "aged1"), add("aged", "aged2"), add "aged" })))
  end)

  it("refuses only the line that is wrong", function ()
    for i, line in ipairs { "", "{", "[1]", '{"query":1}', add("b", ""),
        add("b", 1), add("b", ("k"):rep(256)), '{"command":1,"kye":"k"}' } do
      assert.same({ 2 * i - 1, "400 malformed", 2 * i },
        (send(leader .. "/propose", { add "b", line, add "b" })))
    end
    assert.same({ "413 too_large" },
      (send(leader .. "/propose", { add(("x"):rep(1100000)) })))
    assert.same({ "400 malformed", 16 },
      (send(leader .. "/query", { add "b", '{"query":["get","b"]}' })))
  end)

  it("makes no call of a request that it refuses", function ()
    local url, lines = leader .. "/propose", copies(add "c", 64)
    assert.equal("413 too_large", (send(url, copies(add "c", 65))))
    assert.equal("400 malformed", (send(url, {})))
    assert.equal("400 malformed",
      (send(url, lines, "ann", { "-H", "Idempotency-Key: c" })))
    assert.equal("400 malformed", (send(leader .. "/query?wait=1s", lines)))
    assert.equal("415 malformed", (send(leader .. "/cancel", lines)))
    assert.equal(400, web.post(url, lines[1], as "ann").status)
    assert.equal(64, send(url, lines)[64])
  end)

  it("is redirected as a whole", function ()
    local url, lines = follower .. "/propose", { add "d", "{", add "d" }
    assert.equal("307 not_leader", (send(url, lines)))
    assert.same({ 1, "400 malformed", 2 }, (send(url, lines, "ann", { "-L" })))
  end)

  it("keeps its caller's name and rights through a follower", function ()
    local url = follower .. "/propose"
    local lines = { add("e", "e1"), add("e", "e2") }
    assert.same({ "403 denied", "403 denied" },
      (send(url, lines, "reader", FORWARD)))
    assert.same({ 1, 2 }, (send(leader .. "/propose", lines)))
    assert.same({ 3, 4 }, (send(url, lines, "bob", FORWARD)))
    local answers, response = send(url, lines, "ann", FORWARD)
    assert.same({ 1, 2 }, answers)
    assert.matches(leader, response.headers["luaraft-leader"], 1, true)
  end)

  it("loses only the command whose key was cancelled", function ()
    local lines = { add("h", "h1"), add("h", "h2") }
    web.post(leader .. "/cancel?timeout=1min", '["h1"]', as "ann")
    assert.same({ "504 unknown", 1 }, (send(leader .. "/propose", lines)))
  end)

  it("refuses late attempts of a marked sender, also at a follower", function ()
    local function mark(number)
      return { "-H", "Luaraft-Sender: ffa361c07be2d415." .. number, FORWARD }
    end
    for i, base in ipairs { leader, follower } do
      local key, url = "i" .. i, base .. "/propose?timeout=1min"
      web.post(base .. "/cancel?timeout=1min", json.encode { key }, as "ann",
        mark(5))
      for number = 1, 2 do
        assert.same({ "504 unknown" },
          (send(url, { add(key, key) }, "ann", mark(number))))
      end
      assert.equal("504 unknown", web.outcome(web.post(url, '["size"]',
        "-H", "Idempotency-Key: " .. key, as "ann", mark(3))))
      assert.same({ 1 }, (send(url, { add(key, key) }, "ann", mark(6))))
    end
  end)

  it("is refused for a malformed header", function ()
    for _, header in ipairs { "Sender: 7.1", "Sender: ffa361c07be2d415",
        "Sender: ffa361c07be2d415.0", "Sender: ffa361c07be2d415.1x",
        "Batch-Bytes: 0", "Batch-Bytes: 1MiB" } do
      assert.equal("400 malformed", (send(leader .. "/propose", { add "j" },
        "ann", { "-H", "Luaraft-" .. header })))
    end
  end)

  it("names a blank line", function ()
    local url = leader .. "/propose"
    local answers, response = send(url, { add "k", " \r", add "k" })
    assert.same({ 1, "400 malformed", 2 }, answers)
    assert.matches("got a blank line", response.body)
    answers, response = send(url, { copies(add "k", 64)[1] .. "\n" })
    assert.equal("413 too_large", answers)
    assert.matches("line 65 is blank", response.body)
  end)

  it("leaves out only results that can be fetched again", function ()
    local value, OUT = ("v"):rep(30000), "303 left out"
    local BOUND = { "-H", "Luaraft-Batch-Bytes: 40000", FORWARD }
    local function get(key)
      return json.encode { command = { "get", "l" }, key = key }
    end
    local function sizes(base, lines, options)
      local answers = send(base .. "/propose", lines, "ann", options)
      for i, answer in ipairs(answers) do
        answers[i] = answer == value and #value or answer
      end
      return answers
    end
    send(leader .. "/propose",
      { json.encode { command = { "set", "l", value } } })
    assert.same({ 30000, OUT, 30000, 1, "422 apply_failed" }, sizes(leader,
      { get "l1", get "l2", get(), add("m", "l3"),
        '{"command":["unknown"],"key":"l4"}' }, BOUND))
    assert.same({ 30000 }, sizes(leader, { get "l2" }, BOUND))
    assert.same({ 30000, 30000 }, sizes(leader, { get "l1", get "l2" }))
    assert.same({ 30000, 30000 },
      sizes(follower, { get "l1", get "l2" }, BOUND))

    -- These results would take more than twice key_bytes, so not all are kept.
    value = ("v"):rep(400000)
    send(leader .. "/propose",
      { json.encode { command = { "set", "l", value } } })
    local lines = {}
    for i = 1, 8 do
      lines[i] = get("full" .. i)
    end
    finally(function ()
      for i = 1, 8 do
        web.post(leader .. "/forget", "{}", "-H", "Idempotency-Key: full" .. i,
          as "ann")
      end
      send(leader .. "/propose", { add "m" })
    end)
    assert.equal(400000, sizes(leader, lines, BOUND)[8])
    assert.same({ "410 result_lost" }, sizes(leader, { lines[8] }))
  end)

  it("limits the answers of queries, also by http_unread_bytes", function ()
    local value = ("v"):rep(30000)
    local function count_answers(base)
      local count = 0
      for _, answer in ipairs((send(base .. "/query?read=follower&timeout=1min",
          copies('{"query":["get","f"]}', 64)))) do
        if answer ~= "413 too_large" then
          assert.equal(value, answer)
          count = count + 1
        end
      end
      return count
    end
    send(leader .. "/propose",
      { json.encode { command = { "set", "f", value } } })
    for _ = 1, 2 do
      assert.same({ 34, 4 }, { count_answers(leader), count_answers(follower) })
    end
  end)

  it("keeps the answers that it has at its timeout", function ()
    local lines = { add("g", "g1"), "{", add("g", "g2") }
    web.pause(cluster, 2)
    local answers = send(leader .. "/propose?timeout=50ms", lines)
    cluster:kill(2, "CONT")
    assert.same({ "504 timeout", "400 malformed", "504 timeout" }, answers)
    assert.same({ 1, "400 malformed", 2 }, (send(leader .. "/propose", lines)))
  end)
end)
