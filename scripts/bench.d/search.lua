-- SPDX-License-Identifier: MIT
--
-- search.lua - the calls per second of luaraft lint --search [TIME].

local input = require "raft.support.input"
local lint = require "raft.lint"
local output = require "raft.support.output"

local folder, time = arg[1], arg[2] or "5s"

local function measure(name, path)
  local report = assert(lint.run { machine = path, search = time })
  assert(report.ok, report.finding and report.finding.text)
  print(("  %-12s %8.0f %7.1f%%"):format(name,
    report.search.calls / report.search.seconds, report.coverage.percent))
end

local template = assert(output.create(folder .. "/seats.lua",
  assert(input.read "lua/raft/cli/begin/template/seats.txt")))
print "  on one core   calls/s    lines"
measure("template", template)
measure("exchange", "docs/examples/exchange/exchange.lua")
