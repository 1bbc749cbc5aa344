-- SPDX-License-Identifier: MIT
--
-- Tests under which conditions a node may restart a member that stopped because
-- its state had diverged.

local Cluster = require "spec.real.cluster"
local core = require "raft.core"
local diverged = require "raft.internal.member.node.diverged"
local raft = require "raft"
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

  it("keeps raft.node from opening the member", function()
    diverged.new(dir, {}):record "it differed"
    -- An attempt to open it would find that the directory has no log.
    local _, message, code = raft.node { dir = dir, machine = file }
    assert.equal("diverged", code, message)
    assert.matches("it differed", message)
  end)

  it("makes raft.node close a member whose log has the code", function()
    local o, node_start = { dir = dir, machine = file }, core.node_start
    finally(function() core.node_start = node_start end)
    local handle, is_closed = handle_of(1), false
    function handle.close() is_closed = true end
    function core.node_start() return handle end
    diverged.new(dir, o):record "it differed"
    whole_file.write(file, "return 2")
    assert.equal("diverged", (select(3, raft.node(o))))
    assert.is_true(is_closed)
    assert.is_string(refusal {}) -- the file stays
  end)
end)
