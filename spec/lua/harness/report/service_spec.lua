-- SPDX-License-Identifier: MIT
--
-- Tests the figures and labels on the page of a service's run.

local Cluster = require "spec.real.cluster"
local command_line = require "spec.support.command_line"
local picture = require "raft.internal.harness.scenario.result.picture"
local report = require "raft.report"
local whole_file = require "spec.support.whole_file"

local SERVICE = [[
  local service = require "raft.service"
  local Seats = service.new()
  function Seats.command:book(seat)
    if self[seat] then
      self:refuse("taken", seat .. " is taken")
    elseif seat == "X" then
      self:refuse("odd", "\255\n\27[2J")
    end
    self[seat] = true
  end
  service.invariant(Seats, "<B> is free", function(self)
    return not self.B
  end)
  return Seats]]

local SCENARIO = [[
  local steps = {}
  for i = 1, 20 do
    steps[i] = { "propose", { "book", "A" .. math.ceil(i / 2) },
      may_fail = true }
  end
  table.insert(steps, 11, { "sleep", "25h", "leap" })
  table.insert(steps, { "propose", { "book", %q }, may_fail = true })
  return require("raft.drive").scenario { machine = "seats.lua", seed = 3,
    name = "seats.lua, seed 3: invariant", steps = steps }]]

describe("the page of a service's run #once", function()
  local dir

  lazy_setup(function()
    dir = Cluster.folder()
    whole_file.write(dir .. "/seats.lua", SERVICE)
  end)

  lazy_teardown(function()
    os.execute("rm -rf " .. dir)
  end)

  local function view(last_seat)
    local path = ("%s/%s"):format(dir, last_seat)
    whole_file.write(path .. ".lua", SCENARIO:format(last_seat))
    local _, out = command_line.run { "sim", path .. ".lua", "--no-shrink",
      "--view=" .. path .. ".html", "--trace", "text" }
    return whole_file.read(path .. ".html"), out
  end

  it("has figures for the time of the calls, and shows refusals", function()
    local page, out = view "C"
    local rate, outage = page:match("(%d+) successful calls per second, 100.0%%"
      .. " of the writes answered, 10 with a refusal, longest time without an"
      .. " answer (%S+) ms")
    assert.is_true(tonumber(rate) > 10 and tonumber(outage) < 500)
    assert.matches(">book</td><td>11</td><td>10</td><td>0</td><td>0</td>", page)
    assert.matches('"outcome":"fail","refusal":"taken: A1 is taken"', page)
    assert.matches("“book A1” is refused %(taken: A1 is taken%)", page)
    assert.matches("answer: refused: taken: A1 is taken", out)
  end)

  it("has a verdict, unless the run has failed", function()
    assert.matches('<p id="verdict"><b>This run passed.</b>', (view "C"))
    assert.not_matches('<p id="verdict">', (view "B"))
    local run = { nodes = 1, records = {}, now = 1 }
    picture.add_verdict(run, { unknown = "<no> answer" })
    assert.matches("This run is inconclusive.</b><br>&lt;no&gt; answer",
      select(2, report.html(run)), 1, true)
  end)

  it("shows a refusal whose message is no text", function()
    local page, out = view "X"
    assert.truthy(page:find("“book X” is refused (odd: \\\\xFF", 1, true))
    assert.truthy(out:find("refused: odd: \\xFF \\x1B[2J", 1, true))
  end)

  it("names a failure's seed once, and begins with the failure", function()
    assert.matches('<h1>seats.lua, seed 3: invariant</h1>\n'
      .. '<p class="failure">[^<]*&lt;B&gt; is free[^<]*</p>\n<table>',
      (view "B"))
  end)
end)
