-- SPDX-License-Identifier: MIT
--
-- Tests what a leader reports about a voter that has never answered it.

local cli_status = require "raft.internal.cli.inspect.status.report"
local harness = require "spec.support.harness"

describe("replica: a voter that was gone before the election", function ()
  it("has a time of silence, and is not said to have answered", function ()
    local cluster = harness.new { members = 3 }
    local gone = harness.leader(cluster, 3)
    harness.cut_off(cluster, gone, true)
    cluster:run(5e6)
    local client = harness.client(cluster, harness.leader(cluster, 3))
    local row = client:ask("status", {}).result
    assert.is_true(row.members[gone].heard_age_us > 1e6)
    local page
    cli_status.status({ out = function (text) page = text end },
      { status = function () return true, row end },
      { to = { "a:1" }, long = true }, error)
    assert.matches("host:" .. gone .. ",[^\n]*, no answer for ", page)
    assert.matches(", answered [^\n]* ago", page)
  end)
end)
