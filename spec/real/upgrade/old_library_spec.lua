-- SPDX-License-Identifier: MIT
--
-- Upgrades of a service whose versions have the library of an earlier release.

local Cluster = require "spec.real.cluster"
local Rig = require "spec.services.rig"
local earlier = require "raft.internal.member.upgrade.earlier"
local first_library = require "spec.services.first_library"
local raft = require "raft"
local request = require "raft.internal.member.admin.request"
local version = require "raft.internal.member.upgrade.version"
local workshop = require "spec.support.workshop"

local SOURCE = [[local records = require "raft.records"
  records.define(S, "items", {})
  local function count(self) self.done = self.done + 1 end
  records.task(S, "small", count, { batch = 1 })
  records.task(S, "large", count)
  function S.command:start()
    self.done = 0
    for _ = 1, 50 do self.items:put {} end
    records.start(self, "small", 1, self.items)
    for key = 1, 6 do records.start(self, "large", key, self.items) end
  end
  function S.command:done() return self.done end
]]
-- A first version that lets an older library take its state.
local FIRST = [[local BARRIER = require("raft.service.layout").BARRIER
  function S:init()
    local own = self._service
    own.layout, own.timers.kinds[BARRIER] = nil, nil
    own.timers.places[BARRIER .. "\0"] = nil
  end
]]
local ANSWER_US = 60 * 1000 * 1000

for release, name in pairs { ["1.4.0"] = "catalog", ["1.5.0"] = "shelves" } do
  describe("a service with the library of " .. release .. " #once #long",
      function()
    local cluster

    local function file(source)
      return workshop.write(Rig.file_of(source), cluster.dir .. "/shop.lua")
    end

    local function ask(method, params)
      return request.at(cluster:dir_of(1), nil, method, params, ANSWER_US)
    end

    local function upgrade(source, is_dry)
      return select(2, assert(raft.admin(cluster:dir_of(1)):upgrade {
        machine = file(source), dry_run = is_dry, backup = false }))
    end

    before_each(function()
      cluster = Cluster.new { count = 1, steady = true }
      cluster:start(1, nil, { machine = file(FIRST) })
      cluster:ready()
      local old = first_library.read_code(release, name).sources
      local code = version.decode(version.collect({ machine = file(SOURCE) },
        {}))
      old[""], code.sources = code.sources[""], old
      assert(version.propose(ask, version.encode(code), 1, {}))
    end)

    after_each(function() cluster:close() end)

    it("gives other answers in a dry run only if its file changed", function()
      local client = cluster:client()
      assert(client:propose { "start" })
      repeat
        client:sleep "10ms"
      until select(2, assert(client:propose { "done" })) > 200
      client:close()
      assert.equal(0, upgrade(SOURCE, true).differing)
      assert.not_equal(0, upgrade(SOURCE:gsub("+ 1", "+ 2"), true).differing)
    end)

    it("recognises the file of a past version, even without the log", function()
      upgrade(SOURCE .. "-- an edit")
      local given = { machine = file(SOURCE), dir = cluster:dir_of(1),
        upgrade = true }
      local _, now = assert(ask("version", {}))
      local code = assert(version.collect(given, now))
      local function no_log() end
      local damaged = version.encode { [""] = "return", ["raft.service"] = "" }
      workshop.write(damaged, given.dir .. "/library-0")
      workshop.write("", given.dir .. "/library-1")
      assert.same({ nil, 2 }, { earlier.find(given, code, now, no_log) })
      assert.is_nil(raft.core.file_look(given.dir .. "/library-"
        .. raft.core.machine_hash(damaged)))
      assert.equal(2, earlier.find(given, code, now, ask))
      assert.equal(2, earlier.find(given, code, now, no_log))
      file(SOURCE .. "-- another edit")
      assert.same({}, { earlier.find(given, code, now, ask) })
    end)
  end)
end
