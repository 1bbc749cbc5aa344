-- SPDX-License-Identifier: MIT
--
-- The times that luaraft state accepts.

local moment = require "raft.internal.member.state.moment"
local time = require "raft.internal.member.state.time"

describe("state: a moment", function ()
  it("is an ISO date, in UTC unless it has an offset", function ()
    for text, utc in pairs {
      ["2032-02-29"] = "2032-02-29T00:00:00.000Z",
      ["2031-05-17 09:30"] = "2031-05-17T09:30:00.000Z",
      ["2031-05-17T09:30:01.25Z"] = "2031-05-17T09:30:01.250Z",
      ["2031-05-17T09:30:01.123456Z"] = "2031-05-17T09:30:01.123Z",
      ["2031-05-17T01:30:00+02:00"] = "2031-05-16T23:30:00.000Z",
      ["2031-05-17T09:30-0330"] = "2031-05-17T13:00:00.000Z",
    } do
      assert.equal(utc, time.text(moment.read(text, 1).time_us))
    end
  end)

  it("is nothing else but an index or a time ago", function ()
    for _, value in ipairs { "2031-02-29", "2100-02-29",
      "2031-05-17T24:00", "1h", "1 ago",
      "2031-05-17T09:30 CET", "", 0, 1.5, true } do
      assert.matches("^expected an index from 1, or a time",
        (select(2, moment.read(value, 1))))
    end
    assert.matches('"5min ago"', (select(2, moment.read("5m ago", 1))))
  end)
end)
