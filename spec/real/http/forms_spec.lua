-- SPDX-License-Identifier: MIT
--
-- Tests the unusual forms of requests that RFC 9112 allows, and those that load
-- balancers send.

local web = require "spec.real.http.web"

local unpack = rawget(table, "unpack") or rawget(_G, "unpack")

describe("HTTP", function ()
  local cluster

  lazy_setup(function ()
    cluster = web.cluster(1, function ()
      return { http_hosts = "shop.example,dot.example." }
    end)
    web.wait_for(cluster, cluster.addresses[1] .. "/health?linear")
  end)

  lazy_teardown(function ()
    cluster:close()
  end)

  local function request(line, host, more)
    return ("%s HTTP/1.1|Host: %s|Connection: close|%s|"):format(line, host,
      more or "")
  end

  local function expect(statuses)
    local requests = {}
    for text in pairs(statuses) do
      requests[#requests + 1] = text
    end
    assert.same(statuses,
      web.python("forms", cluster.addresses[1], unpack(requests)))
  end

  it("takes the host of an absolute URL in place of Host", function ()
    expect {
      [request("GET http://localhost/status", "other.example")] = "200",
      [request("GET HTTPS://shop.example:1/status?timeout=9s", "a")] = "200",
      [request("GET http://[::1]:7101?timeout=9s", "a")] = "200",
      [request("GET http://localhost/health?leeder", "a")] = "400",
      [request("GET http://other.example/status", "localhost")] = "421",
      [request("GET http://a@localhost/status", "localhost")] = "400",
      [request("GET http://%6cocalhost/status", "localhost")] = "400",
      [request("GET http:///status", "localhost")] = "400",
      [request("GET ftp://localhost/status", "localhost")] = "404",
    }
  end)

  it("ignores a host's final dot, and white space after a value", function ()
    expect {
      [request("GET /status", "localhost \t")] = "200",
      [request("GET /status", "shop.example.:7101 ")] = "200",
      [request("GET /status", "localhost.")] = "200",
      [request("GET /status", "dot.example.")] = "200",
      [request("GET /status", "dot.example")] = "200",
      [request("GET /status", "shop.example..")] = "421",
      [request("GET /status", ".")] = "421",
      [request("GET /status", ("a"):rep(300))] = "421",
      [request("GET /status", "localhost ",
        "Origin: http://localhost |Content-Encoding: identity |")] = "200",
      [request("GET /status", "localhost", "Origin: http://local|")] = "403",
    }
  end)

  it("ignores empty parameters", function ()
    expect {
      [request("GET /health?&live&&", "localhost")] = "200",
      [request("GET /health?=1", "localhost")] = "400",
      [request("GET /health?", "localhost")] = "200",
    }
  end)

  it("closes the connection after chunks in HTTP/1.0", function ()
    local query = "POST /query HTTP/1.%d|Host: localhost|Connection: keep-alive"
      .. "|Content-Type: application/json|Transfer-Encoding: chunked||"
      .. '8|["size"]|0||GET /health HTTP/1.0||'
    expect { [query:format(1)] = "200 200" }
    -- Later releases of libmicrohttpd 1.0 refuse the request, and close too.
    local _, statuses
      = next(web.python("forms", cluster.addresses[1], query:format(0)))
    assert.matches("^[24]00$", statuses)
  end)

  it("refuses a zero byte in any header", function ()
    local function with(lines)
      return request("GET /health?live", "localhost", lines)
    end
    expect {
      [with "A: a|B:|C: c |"] = "200",
      [with "A: a~x|B: b|"] = "400",
      [with "A: a~|B: b|"] = "400",
      [with "A: a~x\nB: b|"] = "400",
      [with "Idempotency-Key: a~x|"] = "400",
      [with "A: a~~~~~|"] = "400",
      [with "~A: a|"] = "400",
    }
  end)

  it("counts trailers as headers before it applies a command", function ()
    local function with(trailer)
      return request("POST /propose", "localhost", "Transfer-Encoding: chunked"
        .. "|Content-Type: application/json|") .. 'd|["add","t",1]|0|'
        .. trailer .. "||"
    end
    expect {
      [with("X: " .. ("a"):rep(14000))] = "200",
      [with("X: " .. ("a"):rep(15200))] = "431",
      [with("X: " .. (" "):rep(15200) .. "a")] = "431",
      [with("X: a" .. (" "):rep(15200))] = "431",
      [with(("X: a|"):rep(230) .. "X: a")] = "431",
      [with "X: a~x"] = "400",
    }
    assert.equal(1,
      web.post(cluster.addresses[1] .. "/query", '["get","t"]').json.result)
  end)

  it("answers the default health checks of load balancers", function ()
    expect {
      ["OPTIONS /health?leader HTTP/1.0||"] = "200",
      ["OPTIONS /status HTTP/1.0||"] = "405",
      [request("GET /health?leader", "backend")] = "200",
      [request("GET /health", "backend", "Origin: http://a.example|")] = "403",
      [request("GET /metrics", "backend")] = "421",
    }
  end)
end)
