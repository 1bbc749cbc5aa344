-- SPDX-License-Identifier: MIT
--
-- The fault log of a system that elects its leader has each member's own claim.

local connection = require "raft.chaos.driver.connection"
local elected = require "raft.internal.chaos.external.elected"
local fault_log = require "raft.internal.chaos.external.fault_log"

describe("the leaders of a service", function ()
  it("may be two, and a restarted one leads no longer", function ()
    local terms, book = {}, fault_log.new(10)
    local poll, close = connection.poll, connection.close
    finally(function ()
      connection.poll, connection.close = poll, close
    end)
    function connection.poll(conn)
      return "ok", terms[conn.id]
    end
    function connection.close() end
    local roles = elected.new({ driver = { leads = print },
      member_count = 2 }, {
      fault_log = book,
      places = { connection_to = function (_, id)
        return { id = id }
      end },
      processes = { is_running = function ()
        return true
      end } })
    for _, answers in ipairs { { 1 }, { 1, 2 }, { 1, 2 }, { false, 2 } } do
      terms = answers
      roles:run_once()
    end
    roles:forget(2)
    local claims = {}
    for i, change in ipairs(book.leaders) do
      claims[i] = change.member .. " " .. tostring(change.leads)
    end
    assert.same({ "1 true", "2 true", "1 false", "2 false" }, claims)
    assert.equal(2, book.records.elections)
  end)
end)
