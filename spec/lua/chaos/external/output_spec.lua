-- SPDX-License-Identifier: MIT
--
-- Tests how the output of another service gets on the time line.

local chaos_records = require "raft.internal.chaos.records"
local printable = require "raft.internal.support.printable"
local service_output = require "raft.internal.chaos.external.output"
local sim_command = require "spec.support.sim_command"

describe("printable.text", function()
  it("keeps UTF-8, and escapes all other bytes", function()
    local valid = "a\t\né€\239\191\189\240\159\152\128\244\143\191\191"
    assert.equal(valid, printable.text(valid))
    assert.equal("\\x00\\x1B\\x7F\\xE9 é\\xA9\\xC0\\x80\\xC2\\x9B"
      .. "\\xED\\xA0\\x80\\xEF\\xBF\\xBF\\xF4\\x90\\x80\\x80\\xE2\\x82",
      printable.text("\0\27\127\233 é\169\192\128\194\155"
        .. "\237\160\128\239\191\191\244\144\128\128\226\130"))
  end)
end)

describe("the output of a service", function()
  local folder, records, output

  before_each(function()
    folder = sim_command.open()
    records = chaos_records.new { member_count = 0, wall = 1e15, keep = 10 }
    output = service_output.new(folder.folder,
      { { id = 1, log = folder.folder .. "/1.log" } }, records)
  end)

  after_each(function()
    output:close(1e9)
    folder:close()
  end)

  local function prints(now, bytes)
    local file = assert(io.open(folder.folder .. "/1.log", "ab"))
    file:write(bytes)
    file:close()
    output:read(now)
  end

  local function lines(to)
    local list = {}
    for i, record in ipairs(output:merge(records:merged(10),
      { now = 1e8, from = 0, to = to or math.huge })) do
      list[i] = ("%.0f %s"):format(record.time,
        record.fields.text or record.kind)
    end
    return list
  end

  it("has the times at which lines ended, between the faults", function()
    prints(10, "\27[31mred\27[0m\r\n\nha")
    records:note(15, "sim.kill", 1)
    prints(20, "lf caf\233\t\0\nprompt")
    output:read(300000)
    prints(300001, ("é"):rep(600) .. "\n")
    assert.same({ "10 red", "15 sim.kill", "20 half caf\\xE9 \\x00",
      "300000 prompt", "300001 " .. ("é"):rep(500) .. "…" }, lines())
    assert.matches("^1000000000000010\t1\t0\tservice.log red\t{.-}\n"
      .. "1000000000000015\t1\t0\tsim.kill\t", folder:read "all.log")
  end)

  it("is skipped while it floods the log", function()
    prints(10, ("line\n"):rep(3000))
    for _ = 2, 20 do -- 100 lines at a time
      output:read(10)
    end
    prints(20, ("x"):rep(2 ^ 21))
    output:read(2e6)
    prints(4e6, "calm\n")
    local list = lines()
    assert.equal(2003, #list)
    assert.same({ "10 line",
      "10 (too much output: 5000 bytes are only in members/1.log)",
      "2000000 (too much output: 2097152 bytes are only in members/1.log)",
      "4000000 calm" }, { list[2000], list[2001], list[2002], list[2003] })
  end)

  it("gives a report the last lines before its end", function()
    local most = service_output.REPORT_LINES
    finally(function() service_output.REPORT_LINES = most end)
    service_output.REPORT_LINES = 2
    for i = 1, 6 do
      prints(i, "line " .. i .. "\n")
    end
    assert.same({ "4 (3 earlier lines are only in all.log)", "4 line 4",
      "5 line 5" }, lines(5))
  end)
end)
