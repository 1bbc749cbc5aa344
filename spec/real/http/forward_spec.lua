-- SPDX-License-Identifier: MIT
--
-- Tests which requests a follower serves if it has the option 'forward'.

local web = require "spec.real.http.web"

describe("HTTP with the option forward #once", function ()
  local cluster, follower
  local BALANCER = "Host: 127.0.0.1:9000"

  lazy_setup(function ()
    cluster = web.cluster(2, function (id, made)
      return { forward = true, http = made.host .. ":808" .. id }
    end)
    follower = cluster.addresses[2]
    web.wait_for(cluster, follower .. "/health?linear")
  end)

  lazy_teardown(function ()
    cluster:close()
  end)

  -- Sends a command with each list of headers. Returns the statuses, each with
  -- the number of connections that curl has opened for it.
  local function statuses(address, ...)
    local words = { "curl", "-q" }
    for i, headers in ipairs { ... } do
      for _, word in ipairs { i > 1 and "--next" or "-s", "-so", "/dev/null",
          "--noproxy", "*", "-w", "%{http_code}:%{num_connects} ", "-d",
          '["add","x",1]', "-H", "Content-Type: application/json",
          address .. "/propose?timeout=1min" } do
        words[#words + 1] = word
      end
      for _, header in ipairs(headers) do
        words[#words + 1] = "-H" .. header
      end
    end
    return select(2, web.run(words)):match "^.*%S"
  end

  it("decides for each request of a connection", function ()
    assert.equal("307:1 200:0 307:0 200:0 307:0 200:0", statuses(follower, {},
      { BALANCER }, {}, { "Luaraft-Forward: 1" },
      { BALANCER, "Luaraft-Forward: 0" }, { BALANCER }))
  end)

  it("says if it redirects because of the header Host", function ()
    local url, body = follower .. "/propose", '["add","x",1]'
    local asked = web.post(url, body, "-H", "Luaraft-Forward: 0").json
    local plain = web.post(url, body).json
    assert.matches(asked.message .. "; --forward does not apply, because Host",
      plain.message, 1, true)
    assert.same({ "not_leader", asked.detail }, { plain.error, plain.detail })
  end)

  it("takes its port for HTTP as its own address", function ()
    assert.equal("307:1 200:0",
      statuses(cluster.host .. ":8082", {}, { BALANCER }))
  end)

  it("answers a health check for itself", function ()
    assert.equal("503 not_leader", web.outcome(
      web.get(follower .. "/health?leader&linear", "-H", BALANCER)))
  end)

  it("closes the connection once it has no leader", function ()
    cluster:kill(1)
    cluster:wait_slowly("a refusal", function ()
      return statuses(follower, { BALANCER }, { BALANCER }) == "503:1 503:1"
    end)
  end)
end)
