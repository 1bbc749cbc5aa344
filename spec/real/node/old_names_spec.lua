-- SPDX-License-Identifier: MIT
--
-- Members whose file still uses a name that luaraft 2.0 has removed.

local Cluster = require "spec.real.cluster"
local raft = require "raft"
local workshop = require "spec.support.workshop"

local SOURCE = [[
  local S = require("raft.service").new()
  function S:init() self.n = 0 end
  function S.command:add() self.n = self.n + 1 end
  function S.%s:n() return self.n end
  return S]]
local ADVICE = "S%.question was removed in luaraft 2%.0: write S%.query"

describe("a file with S.question #once", function ()
  local cluster, client

  local function write(noun)
    return workshop.write(SOURCE:format(noun), cluster.dir .. "/machine.lua")
  end

  before_each(function ()
    cluster = Cluster.new { count = 1 }
    client = cluster:client()
  end)

  after_each(function ()
    client:close()
    cluster:close()
  end)

  it("starts no new cluster", function ()
    local code, _, err = cluster:luaraft("serve %s --dir %s", write "question",
      cluster:dir_of(1))
    assert.equal(1, code)
    assert.matches(ADVICE, err)
  end)

  it("lets a member whose log has a version start, with a warning", function ()
    cluster:start(1, nil, { machine = write "query" })
    assert(client:propose { "add" })
    cluster:kill(1)
    cluster:start(1, nil, { machine = write "question" })
    assert.same({ true, 1 }, { client:query { "n" } })
    cluster:await_log(1, ADVICE)
  end)

  it("lets an empty host join, with a warning", function ()
    cluster:start(1, nil, { machine = write "query", admit = true })
    assert(client:propose { "add" })
    local warning
    local node = assert(raft.node { dir = cluster.dir .. "/new",
      listen = Cluster.host() .. ":7101", join = cluster.addresses[1],
      machine = write "question",
      on_log = function (record)
        if record.kind == "machine.file" then
          warning = record.text
        end
      end })
    finally(function () node:close() end)
    cluster:wait("the warning", function ()
      assert(node:step "10ms")
      return warning
    end)
    assert.matches(ADVICE, warning)
  end)
end)
