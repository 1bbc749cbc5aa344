-- SPDX-License-Identifier: MIT

local World = require "spec.client_world"

local encode = World.encode
local new = World.new
local ready = World.ready

describe("client: session", function ()
  it("is opened once, before the first proposal", function ()
    local world = new {}
    for i = 1, 3 do
      world.client:propose(encode(i))
    end
    local endpoint = world:did_one "connect"
    world.client:connected(endpoint)
    local _, open = world:did_one "send"
    assert.equal("open_session", open.method)
    world:answer(endpoint, open.id, 9)
    local sent = world:did()
    assert.equal(3, #sent)
    for i, row in ipairs(sent) do
      assert.same({ i, 9, i, 1 }, { row[3].params[1], row[3].params[2],
        row[3].params[3], row[3].params[4] })
    end
  end)

  it("acknowledges the results that it has received", function ()
    local world, endpoint = ready()
    for i = 2, 4 do
      world.client:propose(encode(i))
    end
    local sent = world:did()
    world:answer(endpoint, sent[1][3].id, "two")
    world:answer(endpoint, sent[3][3].id, "four")
    world.client:propose(encode(5))
    local _, request = world:did_one "send"
    assert.same({ 5, 3 }, { request.params[3], request.params[4] })
  end)

  it("that expired is replaced, and its commands are sent again", function ()
    local world, endpoint = ready()
    world.client:propose(encode "one")
    world.client:propose(encode "two")
    local sent = world:did()
    world:refuse(endpoint, sent[1][3].id, "session_expired")
    local _, open = world:did_one "send"
    assert.equal("open_session", open.method)
    world:refuse(endpoint, sent[2][3].id, "session_expired")
    assert.same({}, world:did())
    world:answer(endpoint, open.id, 70)
    for i, row in ipairs(world:did()) do
      assert.same({ i == 1 and "one" or "two", 70, i, 1 }, { row[3].params[1],
        row[3].params[2], row[3].params[3], row[3].params[4] })
      world:answer(endpoint, row[3].id, i)
      assert.equal("ok", world:completed_one().code)
    end
  end)

  it("that expired leaves an earlier attempt in doubt", function ()
    local world, endpoint = ready()
    world.client:propose(encode "maybe")
    world:did_one "send"
    world.client:disconnected(endpoint)
    local other = world:did_one "connect"
    world.client:connected(other)
    local _, again = world:did_one "send"
    world:refuse(other, again.id, "session_expired")
    local done = world:completed_one()
    assert.equal("session_expired", done.code)
    assert.matches("may have been applied", done.detail)
  end)

  it("is closed with the client", function ()
    local world, endpoint = ready()
    world.client:free()
    local did = world:did()
    assert.same({ "send", endpoint, "close_session", { 50 } }, { did[1][1],
      did[1][2], did[1][3].method, did[1][3].params })
    assert.same({ "disconnect", endpoint }, { did[2][1], did[2][2] })
    world = new {} -- without a session
    world.client:query(encode "x", "linear")
    world.client:connected((world:did_one "connect"))
    world:did_one "send"
    world.client:free()
    assert.equal(1, #world:did())
  end)

  it("that cannot be opened fails the waiting proposals", function ()
    local world = new {}
    world.client:propose(encode "x")
    local endpoint = world:did_one "connect"
    world.client:connected(endpoint)
    local _, open = world:did_one "send"
    world:refuse(endpoint, open.id, "disk_full")
    local done = world:completed_one()
    assert.same({ "disk_full", "refused" }, { done.code, done.detail })
    assert.same({}, world:did())
  end)

  it("is no longer requested when no call waits for it", function ()
    local world = new {}
    world.client:propose(encode "x", 300000)
    world:did_one "connect"
    world.client:advance(20e6)
    world:completed()
    world:did()
    world.client:advance(100e6)
    assert.same({}, world:did())
  end)

  it("is optional", function ()
    local world = new { no_session = true }
    world.client:propose(encode "x")
    local endpoint = world:did_one "connect"
    world.client:connected(endpoint)
    local _, request = world:did_one "send"
    assert.same({ "x", 0, 0, 0 }, { request.params[1], request.params[2],
      request.params[3], request.params[4] })
  end)
end)
