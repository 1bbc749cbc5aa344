-- SPDX-License-Identifier: MIT
--
-- Tests the decisions of the relay that a service cannot observe exactly.

local network = require "raft.internal.chaos.relay.network"

describe("the relay #once", function()
  local net, arrived, told

  before_each(function()
    arrived, told = {}, {}
    net = network.new { last = 2, seed = 1, deliver = function(host, packet)
      arrived[#arrived + 1] = { host, packet }
    end, tell = function(line) table.insert(told, line) end }
  end)

  local function packet(protocol, from, to, body)
    return "\69\0\0\0\0\0\0\0\64" .. string.char(protocol) .. "\0\0\10\77\0"
      .. string.char(from) .. "\10\77\0" .. string.char(to) .. body
  end

  local function send_datagrams(count)
    for _ = 1, count do
      net:send(1, packet(17, 1, 2, ("x"):rep(980)), 0)
    end
  end

  it("holds up a link for at most tail_us", function()
    net:order "set tail 100"
    net:order "set tail_us 1000000"
    send_datagrams(1000)
    net:advance(10000)
    assert.is_true(#arrived > 0 and #arrived < 1000)
    assert.is_nil(net:advance(1000000))
    assert.equal(1000, #arrived)
  end)

  it("loses what would wait too long for the bandwidth", function()
    net:order "set bandwidth 10000"
    send_datagrams(100)
    assert.equal(200000, net:advance(100000))
    net:advance(math.huge)
    assert.equal(6, #arrived)
  end)

  it("loses the packets that are under way when a link is cut", function()
    net:order "slow 1 2 1000"
    send_datagrams(1)
    net:order "cut 1 2"
    net:advance(1000)
    assert.same({}, arrived)
  end)

  it("corrupts only the header of a fragment", function()
    net:order "set corrupt 1000"
    local whole = packet(17, 1, 2, ("x"):rep(980))
    for i, flags in ipairs { "\32\0", "\0\185", "\1\0", "\64\0" } do
      local sent = whole:sub(1, 6) .. flags .. whole:sub(9)
      net:send(1, sent, 0)
      assert.is_true(arrived[i][2] ~= sent)
      assert.equal(flags ~= "\64\0", arrived[i][2]:sub(21) == sent:sub(21))
    end
  end)

  local SYN, RST, ACK, FIN_ACK, SYN_ACK = 2, 4, 16, 17, 18

  -- Returns the receiver and the flags of the packet that arrives, if any.
  local function tcp(from, flags)
    arrived = {}
    net:send(from, packet(6, from, 3 - from, "ppppseq.ack.\80"
      .. string.char(flags) .. "\0\0\0\0\0\0"), 0)
    return arrived[1] and { arrived[1][1], arrived[1][2]:byte(34) }
  end

  local function connect()
    tcp(1, SYN)
    tcp(2, SYN_ACK)
    tcp(1, ACK)
  end

  it("tells once who calls whom, and that a cut holds a packet", function()
    tcp(2, SYN) -- nobody accepts it
    connect()
    connect()
    net:order "cut 1 2"
    send_datagrams(2)
    assert.same({ "calls 1 2", "held" }, told)
  end)

  it("resets a connection until its close is acknowledged", function()
    local function resets(is_acknowledged)
      connect()
      tcp(1, FIN_ACK)
      tcp(2, FIN_ACK)
      if is_acknowledged then
        tcp(1, ACK)
      end
      arrived = {}
      net:order "reset 1 2"
      return #arrived
    end
    assert.equal(2, resets(false))
    assert.equal(0, resets(true))
  end)

  it("tells a peer of a power loss only after the restart", function()
    connect()
    net:order "power 2 0"
    assert.same({ 2, RST }, tcp(2, FIN_ACK))
    assert.is_nil(tcp(1, ACK))
    net:order "power 2 1"
    assert.is_nil(tcp(2, RST))
    assert.same({ 1, RST }, tcp(1, ACK))
    connect()
    assert.same({ 1, ACK }, tcp(2, ACK))
  end)

  it("resets an end again if its sequence number has moved on", function()
    local function send(flags, expects)
      net:send(1, packet(6, 1, 2, "portseq." .. expects .. "\80"
        .. string.char(flags) .. "\0\0\0\0\0\0"), 0)
    end
    send(2, "none")
    send(16, "old.")
    arrived = {}
    net:order "reset 2 1"
    send(16, "new.")
    assert.equal(2, #arrived)
    for i, number in ipairs { "old.", "new." } do
      assert.same({ 1, "rtpo" .. number, 4 }, { arrived[i][1],
        arrived[i][2]:sub(21, 28), arrived[i][2]:byte(34) })
    end
  end)
end)
