-- SPDX-License-Identifier: MIT
--
-- Tests under which conditions a node may restart a member that stopped because
-- its state had diverged.

local Cluster = require "spec.real.cluster"
local diverged = require "raft.node.diverged"
local whole_file = require "spec.support.whole_file"

describe("the file diverged", function()
  local dir, file

  local function handle_of(version)
    return { status = function() return { machine_version = version } end }
  end

  local function refusal(o, handle)
    return diverged.new(dir, o):refusal(handle)
  end

  before_each(function()
    dir = Cluster.folder()
    file = dir .. "/machine.lua"
    whole_file.write(file, "return 1")
  end)

  after_each(function()
    Cluster.sh("rm -r " .. dir)
  end)

  it("allows a start only with a changed file that takes effect", function()
    local o = { machine = file }
    local run = diverged.new(dir, o)
    whole_file.write(file, "return 2") -- not the code that has diverged
    run:record "it differed"
    assert.is_nil(refusal(o))
    assert.is_nil(refusal(o, handle_of(0)))
    assert.is_string(refusal(o, handle_of(1)))
    assert.is_string(refusal({}, handle_of(0)))
    whole_file.write(file, "return 1")
    assert.matches("it differed.*replace_state", refusal(o))
  end)

  it("takes no file for changed if the last start had none", function()
    diverged.new(dir, {}):record "it differed"
    assert.is_string(refusal { machine = file })
    assert.is_nil(refusal { replace_state = true })
  end)
end)
