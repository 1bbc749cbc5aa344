-- SPDX-License-Identifier: MIT
--
-- The verdicts of lint, the search and sim on correct and broken services.

local corpus = require "spec.support.corpus"
local files = require "spec.lua.harness.unit.files"
local lint = require "raft.lint"

describe("the corpus:", function()
  corpus.define("lint", it)
  corpus.define("search", it)
  corpus.define("sim", it)

  it("lint passes a sold-out shop, with one remark #slow #once", function()
    finally(files.remove)
    local report = lint.run { commands = 60, time = "1h",
      machine = files.service [[
        function S.command:buy()
          if self.sold == 3 then self:refuse "sold_out" end
          self.sold = (self.sold or 0) + 1
        end]] }
    assert.same({ true, 1 }, { report.ok, #report.remarks })
    assert.matches("since command 3 of 60", report.remarks[1].text)
  end)

  it("lint lets time pass without a timer #slow #once", function()
    finally(files.remove)
    local report = lint.run { commands = 20, time = "1h", strict = true,
      machine = files.service [[
        function S.command:bid()
          if self:time() < 1767225602000000 then self:refuse "early" end
          self.has_bid = true
        end]] }
    assert.is_nil(report.finding)
    assert.equal(report.coverage.lines, report.coverage.ran)
  end)

  it("lint covers no line that only its cluster ran #slow #once", function()
    finally(files.remove)
    local report = lint.run { commands = 1, time = "1h",
      machine = files.service [[
        function S.command:add()
          self.n = (self.n or 0) + 1
          if self.n == 50 then
            self.is_full = true
          end
        end]] }
    assert.equal(60, report.cluster_commands)
    assert.equal(report.coverage.lines - 1, report.coverage.ran)
  end)
end)
