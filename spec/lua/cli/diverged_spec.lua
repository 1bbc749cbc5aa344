-- SPDX-License-Identifier: MIT
--
-- Tests under which conditions luaraft serve may restart a member that stopped
-- because its state had diverged.

local Cluster = require "spec.real.cluster"
local diverged = require "raft.cli.member.serve.diverged"
local whole_file = require "spec.support.whole_file"

describe("the file diverged", function()
  local dir, file

  local function write(text)
    whole_file.write(file, text)
  end

  local function node_of(version)
    return { status = function()
      return true, { machine_version = version }
    end }
  end

  before_each(function()
    dir = Cluster.folder()
    file = dir .. "/machine.lua"
    write "return 1"
  end)

  after_each(function()
    Cluster.sh("rm -r " .. dir)
  end)

  it("allows a start only with a changed file that takes effect", function()
    local given = { dir = dir, machine = file }
    diverged.record(given, "it differed")
    assert.matches("it differed", diverged.refusal(given, node_of(0)))
    assert.is_string(diverged.refusal({ dir = dir }, node_of(0)))
    write "return 2"
    assert.is_nil(diverged.refusal(given))
    assert.is_nil(diverged.refusal(given, node_of(0)))
    assert.is_string(diverged.refusal(given, node_of(1)))
  end)

  it("takes no file for changed if the last start had none", function()
    diverged.record({ dir = dir }, "it differed")
    assert.is_string(diverged.refusal { dir = dir, machine = file })
    assert.is_nil(diverged.refusal { dir = dir, replace_state = true })
  end)
end)
