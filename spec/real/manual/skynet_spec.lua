-- SPDX-License-Identifier: MIT
--
-- Runs docs/examples/call_skynet.lua against a real member, with curl in place
-- of Skynet's HTTP client, and a clock that only its pauses advance.

local web = require "spec.real.http.web"

describe("the call from Skynet #once", function ()
  local cluster, client
  local faults -- by attempt: "lost" (its response), or "denied" (its request)

  local function request(_, address, path, _, headers, body)
    local fault, options = table.remove(faults, 1), {}
    if fault == "denied" then
      options = { "-H", "Host: unlisted.example" }
    end
    for name, value in pairs(headers) do
      table.insert(options, "-H")
      table.insert(options, name .. ": " .. value)
    end
    local response = web.get(address .. path, "--data-binary", body, options)
    assert(fault ~= "lost", "socket error")
    return response.status, response.body
  end

  local function load_example()
    local now = 0
    local modules = { dkjson = require "dkjson",
      ["http.httpc"] = { request = request },
      skynet = { now = function () return now end,
        sleep = function () now = now + 100 end } }
    local globals = setmetatable({
      require = function (name) return modules[name] end }, { __index = _G })
    return assert(loadfile("docs/examples/call_skynet.lua", "t", globals))()
  end

  local function failure(ok, _, code)
    assert.is_nil(ok)
    return code
  end

  lazy_setup(function ()
    cluster = web.cluster(1)
    web.wait_for_keys(cluster, cluster.addresses[1])
    client = load_example()(cluster.addresses)
  end)

  lazy_teardown(function () cluster:close() end)

  it("learns the result although a repetition is refused", function ()
    faults = { "lost", "denied" }
    assert.same({ true, 10 }, { client:propose({ "add", "a", 10 }, "a") })
  end)

  it("reports unknown if all repetitions are refused", function ()
    faults = { "lost" }
    for attempt = 2, 20 do
      faults[attempt] = "denied"
    end
    assert.equal("unknown", failure(client:propose({ "add", "b", 10 }, "b")))
  end)

  it("reports a failure that is certain", function ()
    faults = { "denied" }
    assert.equal("denied", failure(client:propose({ "add", "c", 1 }, "c")))
    faults = { "lost", "denied" }
    assert.equal("denied", failure(client:query { "get", "c" }))
    faults = { "lost" }
    assert.equal("apply_failed", failure(client:propose({ "absent" }, "d")))
    local key = "luaraft-series-0123456789abcdef0123456789abcdef."
    assert(client:propose({ "add", "c", 1 }, key .. 2))
    faults = { "lost" }
    assert.equal("result_lost",
      failure(client:propose({ "add", "c", 1 }, key .. 1)))
  end)

  it("repeats a command whose fields come in another order", function ()
    local function set(order)
      return client:propose({ "set", "e",
        setmetatable({ x = 1, y = 2 }, { __jsonorder = order }) }, "e")
    end
    faults = {}
    assert.is_true((set { "x", "y" }))
    assert.is_true((set { "y", "x" }))
  end)
end)
