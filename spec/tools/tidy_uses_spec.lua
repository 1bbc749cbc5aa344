-- SPDX-License-Identifier: MIT
--
-- The modules that replicate load none of those for testing and learning.

local uses = require "scripts.lib.rules.uses"

local DOCUMENT = [[
#### Replicate
| `lua/raft/node` | a member |
| `lua/raft/cli` | the command |
#### Test
| `lua/raft/check` | histories |
| `lua/raft/sim` | the simulator |
| `lua/raft/cli/sim` | its command |
#### Learn
| `lua/raft/lab` | the course |
]]

local function said(name, text, document)
  local lines = {}
  for i, one in ipairs(uses.check(document or DOCUMENT, {
    { path = "lua/raft/node/log.lua", text = "" },
    { path = "lua/raft/" .. name .. ".lua", text = text },
  })) do
    lines[i] = ("%d: %s"):format(one.line, one.text)
  end
  return table.concat(lines, "\n")
end

describe("tidy: the three uses", function ()
  it("rejects each way in which a member could load the others", function ()
    assert.equal('2: a module under "Replicate" must not load raft.lab.course,'
      .. ' which is under "Learn" in docs/internals/directories.md',
      said("node", '\nlocal course = require "raft.lab.course"\n'))
    for _, line in ipairs { '  require("raft.cli.sim").run()', "raft.sim.new()",
      'pcall(require, "raft.sim")', 'require("raft").sim', 'require "raft".sim',
      "raft.check_report.text()", 'f(require "raft.node", require "raft.sim")',
    } do
      assert.matches('under "Test"', said("cli/serve", line), line)
    end
  end)

  it("accepts the other direction, comments and messages", function ()
    assert.equal("", said("lab", 'require "raft.sim"\nrequire "raft.node"'))
    assert.equal("", said("cli/serve", 'require "raft.node"\nraft.node {}\n'
      .. '-- require "raft.sim"\nerror "see raft.sim"\nstatus.raft.sim = 1'))
  end)

  it("makes no exception for the dispatcher", function ()
    assert.matches("must not", said("cli", '  require "raft.cli.sim"'))
  end)

  it("does not pass because a heading was renamed", function ()
    assert.matches("found none",
      said("node", "", (DOCUMENT:gsub("Replicate", "Members"))))
  end)
end)
