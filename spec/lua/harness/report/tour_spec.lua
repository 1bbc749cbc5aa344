-- SPDX-License-Identifier: MIT
--
-- Tests the table of a tour in the HTML page.

local report = require "raft.report"

describe("the page of a tour", function()
  it("links each visited cell to its time, and escapes its text", function()
    local _, page = report.html { nodes = 1, now = 9000000, records = {},
      tour = {
        { row = "a>b", fault = "kill", verdict = "lost", is_bad = true,
          operation = "<7>", text = "<i>", from_us = 2000000, at_us = 3500000,
          injections = 4, mid_job = 3 },
        { row = "c", fault = "stop", verdict = "untested" } } }
    local section = page:match '<section id="tour".-</section>'
    assert.matches('a&gt;b</th>\n<td>-</td>\n<td class="bad"><a href="#t='
      .. '3500000us&amp;w=3000000us" data-operation="&lt;7&gt;">LOST &lt;7&gt;'
      .. "</a> <small>3 of 4</small>", section, 1, true)
    assert.matches('<td class="open">untested</td>', section, 1, true)
    assert.matches("kill</a>: &lt;i&gt;.", section, 1, true)
  end)
end)
