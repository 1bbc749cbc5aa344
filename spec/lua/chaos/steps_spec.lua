-- SPDX-License-Identifier: MIT
--
-- Tests how the relay finds the steps of a job, on a connection from 1 to 2.

local network = require "raft.internal.chaos.relay.network"

describe("the steps of a job #once", function()
  local SYN, ACK, SYN_ACK = 2, 16, 18
  local net, arrived, told

  -- Returns whether the packet has arrived.
  local function send(from, payload, flags)
    arrived = false
    net:send(from, "\69\0\0\0\0\0\0\0\64\6\0\0\10\77\0" .. string.char(from)
      .. "\10\77\0" .. string.char(3 - from) .. "ppppseq.ack.\80"
      .. string.char(flags or ACK) .. "\0\0\0\0\0\0" .. payload, 0)
    return arrived
  end

  before_each(function()
    net = network.new { last = 2, seed = 1,
      deliver = function() arrived = true end,
      tell = function(line) told = line end }
    send(1, "", SYN)
    send(2, "", SYN_ACK)
    net:order "steps round 0"
    for _ = 1, 3 do
      send(1, "POP jobs nil BOOK key beef COMMIT POST load save more rows")
    end
    net:order "steps idle 1"
    for _, exchange in ipairs { { "POP jobs", "nil" }, { "COMMIT", "OK" } } do
      send(1, exchange[1])
      send(2, exchange[2])
    end
    net:order "steps idle 0"
    net:order "steps armed 1"
  end)

  -- Plays three jobs, and returns the packet that blocks the link.
  local function play(kinds, job)
    net:order "steps round 1"
    net:order("steps trap 1 2 " .. kinds)
    for id = 1001, 1003 do
      for i, text in ipairs(job) do
        local payload = text:gsub("#", id)
        if not send(2 - i % 2, payload) then
          return payload .. " " .. told:match "^step 1 1 2 (%a+ %d)"
        end
      end
    end
  end

  local function sweep(kinds, job)
    local found = {}
    repeat
      local step = play(kinds, job)
      found[#found + 1] = step
    until not step
    return found
  end

  local JOB = { "POP jobs", "#", "BOOK # key-#-beef", "1", "COMMIT", "OK" }

  it("are each tested once, in the second job", function()
    assert.same({ "1002 delivery 1", "BOOK 1002 key-1002-beef request 1",
      "1 answer 1", "COMMIT request 0", "OK answer 0" },
      sweep("request answer delivery", JOB))
  end)

  it("include a request that only an earlier idle time has seen", function()
    net:order "steps idle 1"
    net:order "steps idle 0"
    assert.same({ "COMMIT request 1" }, sweep("request", { "COMMIT", "OK" }))
  end)

  it("include the repeats of a request, but not of a poll", function()
    local job = { "POP jobs", "nil", "POP jobs", "#", "BOOK # 1", "1",
      "BOOK # 2", "2", "save #", "0", "BOOK # 3", "3" }
    play("none", job)
    net:order "steps jobs 3"
    assert.equal("2 answer 1", play("answer", job))
    sweep("answer delivery", job)
    assert.equal("repeats 1 1 2", told)
    net:order "steps repeating 1"
    assert.same({ "3 answer 1", "1 answer 1" }, sweep("answer delivery", job))
    net:order "steps forget last"
    assert.same({ "1 answer 1" }, sweep("answer", job))
  end)

  it("include only five requests of a loop", function()
    local job = {}
    for i = 1, 40 do
      job[i] = "BOOK #"
    end
    play("none", job)
    net:order "steps jobs 3"
    net:order "steps repeating 1"
    assert.equal(5, #sweep("request", job))
  end)

  it("include no poll that finds nothing", function()
    assert.same({}, sweep("request answer delivery", { "POP jobs", "nil" }))
  end)

  it("are chosen by their kind, and can be tested again", function()
    assert.same({ "1 answer 1", "OK answer 0" }, sweep("answer", JOB))
    net:order "steps forget last"
    assert.same({ "OK answer 0" }, sweep("answer", JOB))
    net:order "steps forget all"
    assert.equal(2, #sweep("answer", JOB))
  end)

  it("block one direction until the next round, and only if armed", function()
    play("request", JOB)
    assert.same({ false, true }, { send(1, ""), send(2, "") })
    net:order "steps armed 0"
    assert.is_nil(play("answer", JOB))
  end)

  it("differ by an HTTP body, and not by its further packets", function()
    local head = "POST /" .. ("\r\nAccept: all"):rep(50) .. "\r\n\r\n"
    local rest = (" "):rep(1400)
    assert.equal(2, #sweep("request", { head .. "load", "1",
      head .. "save" .. rest, "", "more rows", "1" }))
  end)

  it("ignore words that the first jobs did not use", function()
    net:order "steps round 1"
    net:order "steps trap 1 2 request"
    assert.same({ true, false },
      { send(1, "BOOK ann beef"), send(1, "BOOK bob") })
    assert.equal("step 1 1 2 request 1 BOOK ", told)
  end)

  it("can be reported three times without blocking", function()
    for _, request in ipairs { "POP", "POP", "POP", "BOOK" } do
      assert.is_nil(play("passed", JOB))
      assert.matches("^step 1 1 2 passed 1 " .. request, told)
    end
  end)

  it("differ by their size if they have no words", function()
    assert.equal(2, #sweep("request", { "\1#", "\2", "\1\1#", "\2" }))
  end)
end)
