-- SPDX-License-Identifier: MIT
--
-- Refusals that quote what a client has sent.

local Cluster = require "spec.real.cluster"
local command_line = require "spec.support.command_line"
local core = require "raft.core"
local shell = require "raft.internal.support.shell"

local MACHINE = [[
local S = require("raft.service").new()
function S.command:no(text) self:refuse("bad", text) end
function S.query:why(text) self:refuse("bad", text) end
return S
]]

describe("the text of a refusal #slow", function ()
  local dir, cluster

  lazy_setup(function ()
    dir = Cluster.folder()
    assert(core.file_store(dir .. "/no.lua", MACHINE))
    cluster = Cluster.new { count = 1, member = { machine = dir .. "/no.lua" } }
    cluster:start(1)
    cluster:leader()
  end)

  lazy_teardown(function ()
    cluster:close()
    shell.run("rm -rf -- %s", dir)
  end)

  for verb, name in pairs { propose = "no", query = "why" } do
    local function shown(text)
      return select(3, command_line.run { verb, "--to", cluster.addresses[1],
        "--timeout", "60s", ('["%s", "%s"]'):format(name, text) })
    end

    it("is cut between characters, for " .. verb, function ()
      assert.matches("é %(bad%)", shown(("é"):rep(600)))
    end)

    it("is printed without control characters by " .. verb, function ()
      assert.matches("\\x1B[2J", shown "\\u001b[2J", 1, true)
    end)
  end
end)
