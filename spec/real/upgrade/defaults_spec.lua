-- SPDX-License-Identifier: MIT
--
-- Members of the previous release run this one's service library from the log.

local Cluster = require "spec.real.cluster"
local earlier = require "spec.support.earlier"
local raft = require "raft"
local workshop = require "spec.support.workshop"

local SERVICE = [[local S = require("raft.service").new %s
local FREE = {}
function S:init() self.n, self.kind = 0, FREE end
function S.command:add() self.n = self.n + 1 end
function S.command:spoil() self.n = self.n + 100 self:refuse "no" end
function S.command:grow() return #("x"):rep(2 ^ 26 + 1) end
function S.%s:n() return self.kind == FREE and self.n end
return S]]

describe("the defaults of 1.9 beside the previous release #full", function()
  it("hold after an upgrade and a restart, and end with the next", function()
    local cluster = Cluster.new { steady = true }
    local client = cluster:client()
    finally(function() client:close() cluster:close() end)
    local function file(name, ...)
      return workshop.write(SERVICE:format(...), cluster.dir .. "/" .. name)
    end
    local old = file("old.lua", "()", "question")
    local new = file("new.lua", '{ defaults = "1.9" }', "query")
    local release = earlier.build(earlier.PREVIOUS)
    cluster:start(1, nil, { machine = old })
    release:start(cluster, 2, { machine = old })
    release:start(cluster, 3, { machine = old })
    cluster:ready()
    local admin = raft.admin(cluster:dir_of(1))
    assert(client:propose { "add" })
    assert(admin:upgrade { machine = new })
    assert(admin:snapshot())
    cluster:kill(2)
    release:start(cluster, 2, { machine = new })
    cluster:ready()
    cluster:transfer(2)
    assert.equal("no", select(3, client:propose { "spoil" }))
    assert.matches("too large", (select(2, client:propose { "grow" })))
    assert.same({ true, 1 }, { client:query { "n" } })

    assert(admin:upgrade { machine = old })
    client:propose { "spoil" }
    assert.same({ true, 101 }, { client:query { "n" } })
  end)
end)
