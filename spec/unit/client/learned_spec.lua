-- SPDX-License-Identifier: MIT
--
-- Tests how a client uses the addresses that it has learned.

local Runtime = require "spec.support.client_runtime"

local OURS, OTHER = ("a"):rep(16), ("b"):rep(16)

-- Returns a function that sends a command, and gives the address that applied
-- it, the simulated seconds, and the addresses dialled. 'hosts' has { leader,
-- cluster, members, refusal } by address. Any other address is silent. Given a
-- kind of read, the function sends a query, for which followers are too stale.
local function client_of(hosts, options)
  options.shows_status, options.no_session = true, true
  options.starts_at_first = true
  local runtime, addresses = Runtime.new(options), {}

  local function serve(endpoint, request, host)
    local refusal = host.refusal and host.refusal(request.method)
    if refusal then
      runtime:refuse(endpoint, request.id, refusal)
    elseif request.method == "status" then
      runtime:answer(endpoint, 0,
        { cluster = host.cluster or OURS, members = host.members })
    elseif host.leader == addresses[endpoint] then
      runtime:answer(endpoint, request.id, host.leader)
    elseif request.method == "query" then
      runtime:refuse(endpoint, request.id, "too_stale")
    else
      runtime:refuse(endpoint, request.id, "not_leader",
        host.leader and { leader = 1, address = host.leader })
    end
  end

  return function(read)
    local dialled = {}
    runtime.client:advance(2e6)
    if read then
      runtime.client:query(Runtime.encode "x", read, 5e6)
    else
      runtime.client:propose(Runtime.encode "x", 5e6)
    end
    local ticks = 0
    while true do
      local is_busy = false
      for _, row in ipairs(runtime:did()) do
        local what, endpoint = row[1], row[2]
        if what == "connect" then
          assert.is_nil(addresses[endpoint], "the old connection is open")
          addresses[endpoint], dialled[#dialled + 1] = row[3], row[3]
        elseif what == "disconnect" then
          addresses[endpoint] = nil
        end
        local host = hosts[addresses[endpoint]]
        if host and what == "connect" then
          runtime.client:connected(endpoint)
        elseif host and what == "send" then
          serve(endpoint, row[3], host)
        end
        is_busy = true
      end
      local call = runtime:completed()[1]
      if call then
        return call.code == "ok" and call.result or call.code,
          ticks / 200, dialled
      elseif not is_busy then -- no deadline passes while a request travels
        runtime.client:advance(5000)
        ticks = ticks + 1
      end
    end
  end
end

-- Returns a client of a:1 and b:1 that has followed the leaders x:1, x:2, ….
local function aged(count)
  local all = {}
  local hosts = { ["a:1"] = all, ["b:1"] = all }
  local propose = client_of(hosts, { addresses = { "a:1", "b:1" } })
  for i = 1, count do
    all.leader, hosts["x:" .. i] = "x:" .. i, all
    assert.equal(all.leader, (propose()))
    hosts["x:" .. i - 1] = nil
  end
  all.leader = nil
  return propose, hosts
end

describe("client: a command on a new connection", function()
  local runtime

  before_each(function()
    runtime = Runtime.new { addresses = { "a:1" }, shows_status = true,
      no_session = true }
    runtime.client:propose(Runtime.encode(("x"):rep(2000)), 5e6)
  end)

  -- Returns the endpoint, and the command if it follows the status request.
  local function accept()
    local endpoint = runtime:did_one "connect"
    runtime.client:connected(endpoint)
    local did = runtime:did()
    assert.equal("status", did[1][3].method)
    return endpoint, did[2] and did[2][3]
  end

  local function outcome(endpoint, refused_id)
    runtime:refuse(endpoint, refused_id, "overloaded")
    runtime.client:disconnected(endpoint)
    runtime.client:advance(6e6)
    return runtime:completed_one().code
  end

  it("is refused by a full member that reads it, and hangs up", function()
    local endpoint, request = accept()
    assert.equal("overloaded", outcome(endpoint, request.id))
  end)

  it("stays unknown if only the status was refused", function()
    assert.equal("unknown", outcome(accept(), 0))
  end)

  it("follows a redirect that comes before the status", function()
    local given, request = accept()
    runtime:refuse(given, request.id, "not_leader",
      { leader = 1, address = "x:1" })
    runtime:answer(given, 0, { cluster = OURS })
    runtime:answer(accept(), 0, { cluster = OURS })
    assert.equal("propose", select(2, runtime:did_one "send").method)
  end)
end)

describe("client: learned addresses", function()
  it("never fill its table", function()
    local propose, hosts = aged(200)
    hosts["b:1"] = { leader = "b:1" }
    assert.equal("b:1", (propose()))
  end)

  it("keep their place in a full table while a call awaits them", function()
    local propose, hosts = aged(32)
    hosts["x:1"], hosts["y:1"] = { leader = "y:1" }, { leader = "y:1" }
    assert.equal("y:1", (propose()))
    hosts["x:1"].leader, hosts["y:1"].leader = "x:1", nil
    assert.equal("x:1", (propose()))
  end)

  it("are not dialled if the round finds a leader", function()
    local propose, hosts = aged(10)
    hosts["a:1"] = { leader = "a:1" }
    local at, _, dialled = propose()
    assert.same({ "a:1", { "b:1" } }, { at, dialled })
  end)

  it("come next, the newest first, and silent ones cost no time", function()
    local propose, hosts = aged(10)
    hosts["x:1"] = { leader = "x:1" }
    local at, seconds, dialled = propose()
    assert.same({ "x:1", "x:9", "x:8" }, { at, dialled[2], dialled[3] })
    assert.is_true(seconds < 0.5)
  end)

  it("get no command if another cluster has them", function()
    local propose, hosts = aged(2)
    hosts["x:1"] = { leader = "x:1", cluster = OTHER }
    assert.equal("not_leader", (propose()))
    hosts["a:1"].leader = "x:1"
    assert.equal("not_leader", (propose()))
  end)

  it("answer a read for which the given ones are too stale", function()
    local call, hosts = aged(1)
    hosts["x:1"] = { leader = "x:1" }
    assert.equal("x:1", (call "stale"))
    hosts["x:1"] = nil
    assert.equal("too_stale", (call "stale"))
  end)

  it("can deny a call only after a redirect", function()
    local propose, hosts = aged(2)
    hosts["x:1"] = { refusal = function() return "denied" end }
    assert.equal("not_leader", (propose()))
    hosts["a:1"].leader = "x:1"
    assert.equal("denied", (propose()))
  end)

  it("report a leader that takes no more connections", function()
    local function refusal(method)
      return method ~= "status" and "overloaded"
    end
    local propose = client_of({ ["a:1"] = { leader = "x:1" },
      ["x:1"] = { refusal = refusal } }, { addresses = { "a:1" } })
    assert.equal("overloaded", (propose()))
  end)

  it("are used soon although the first status has failed", function()
    local refusals = { "overloaded" }
    local all = { leader = "x:1",
      refusal = function() return table.remove(refusals) end }
    local at, seconds = client_of({ ["a:1"] = all, ["x:1"] = all },
      { addresses = { "a:1" } })()
    assert.same({ "x:1", true }, { at, seconds < 0.2 })
  end)

  it("cost a client without rights only one more denial", function()
    local denied = {}
    local propose = client_of({ ["a:1"] = { refusal = function(method)
      denied[#denied + 1] = method
      return "denied"
    end } }, { addresses = { "a:1" } })
    propose()
    propose()
    assert.same({ "status", "propose", "propose" }, denied)
  end)

  it("belong to the cluster last met at a given address", function()
    local propose, hosts = aged(1)
    local restored = { leader = "y:1", cluster = OTHER }
    hosts["b:1"], hosts["y:1"] = restored, restored
    assert.equal("y:1", (propose()))
    restored.leader, hosts["x:1"] = "x:1", { leader = "x:1" }
    hosts["a:1"] = nil
    assert.not_equal("x:1", (propose()))
  end)

  it("are the present members for a member's own client", function()
    local own = { leader = "a:1" }
    local hosts = { ["a:1"] = own, ["c:1"] = { leader = "c:1" },
      ["b:1"] = { leader = "b:1", cluster = OTHER } }
    local propose = client_of(hosts,
      { addresses = { "a:1", "b:1" }, is_own = true })
    assert.equal("a:1", (propose()))
    own.leader = nil
    assert.equal("not_leader", (propose()))
    own.members = { { address = "a:1" }, { address = "c:1" } }
    assert.equal("c:1", (propose()))
  end)

  it("let an own client's status of a stopped member time out", function()
    for is_connected, code in pairs { [true] = "timeout",
        [false] = "unreachable" } do
      local runtime = Runtime.new { shows_status = true, is_own = true }
      runtime.client:ask(1, "status", Runtime.encode {})
      if is_connected then
        runtime.client:connected((runtime:did_one "connect"))
      end
      runtime.client:advance(60e6)
      assert.equal(code, runtime:completed_one().code)
    end
  end)

  it("leave an own client's round with their members", function()
    local own = { members = { { address = "a:1" }, { address = "c:1" } } }
    local propose = client_of({ ["a:1"] = own, ["c:1"] = { leader = "c:1" } },
      { addresses = { "a:1", "b:1" }, is_own = true })
    local at, _, dialled = propose()
    assert.same({ "c:1", { "a:1", "c:1" } }, { at, dialled })
  end)
end)
