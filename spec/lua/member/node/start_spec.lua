-- SPDX-License-Identifier: MIT
--
-- The Lua side of starting a member, and of running it in luv.

local core = require "raft.core"
local luv = require "raft.internal.member.node.luv"
local raft = require "raft"
local shell = require "raft.internal.support.shell"

local function nothing() end

describe("raft.node", function()
  local node_start, dir, given = core.node_start, nil, nil
  before_each(function()
    dir = select(2, assert(shell.finish "mktemp -d"))
    function core.node_start(options)
      given = options
      return nil, "another process runs this member", "locked"
    end
  end)
  after_each(function()
    core.node_start = node_start
    shell.finish("rm -r -- %s", dir)
  end)

  it("gives a witness a small cache and small segments", function()
    raft.node { dir = dir, witness = true }
    assert.same({ 2 ^ 22, 2 ^ 22 },
      { given.limits.cached_bytes, given.limits.segment_bytes })
  end)

  it("keeps a new log that another process has opened", function()
    assert.equal("locked", (select(3, raft.node { dir = dir, create = true,
      machine = "raft.kv", listen = "127.0.0.1:1" })))
    assert.matches("log%-%d", table.concat(core.file_list(dir), " "))
  end)
end)

describe("a node in a busy loop of luv", function()
  it("gets a step after each timeout", function()
    local now, steps, prepares, due, on_timer = 0, {}, {}, nil, nil
    local uv = { now = function() return now end }
    function uv.new_prepare()
      return { start = function(_, fn) prepares[#prepares + 1] = fn end }
    end
    function uv.new_timer()
      return { start = function(_, ms, _, fn) due, on_timer = now + ms, fn end }
    end
    local node = { fd = nothing, timeout = function() return 0.125 end }
    function node.step()
      steps[#steps + 1] = now
      return true
    end
    luv.attach(uv, node, { fd = nothing, timeout = nothing }, error)
    while now < 300 do
      for _, prepare in ipairs(prepares) do
        prepare()
      end
      now = now + 1
      if now == due then
        on_timer()
      end
    end
    assert.same({ 125, 250 }, steps)
  end)
end)
