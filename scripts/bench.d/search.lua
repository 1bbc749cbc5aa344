-- SPDX-License-Identifier: MIT
--
-- search.lua - the calls per second of luaraft lint --search [TIME].

local input = require "raft.support.input"
local lint = require "raft.lint"
local output = require "raft.support.output"

local function measure(name, path)
  local report = assert(lint.run { machine = path, search = arg[1] or "5s" })
  assert(report.ok, report.finding and report.finding.text)
  print(("  %-12s %8.0f %7.1f%%"):format(name,
    report.search.calls / report.search.seconds, report.coverage.percent))
end

local base = os.tmpname()
local template = assert(output.create(base .. ".lua",
  assert(input.read "lua/raft/cli/project/template/seats.txt")))
print "  on one core   calls/s    lines"
measure("template", template)
os.remove(template)
os.remove(base)
measure("exchange", "docs/examples/exchange/exchange.lua")
