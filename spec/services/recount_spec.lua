-- SPDX-License-Identifier: MIT
--
-- recount_spec.lua - which accounts an upgrade counts anew after migrate.

local Rig = require "spec.services.rig"
local version = require "raft.internal.member.upgrade.version"
local workshop = require "spec.support.workshop"

local ASK = 'require "raft.compact_migrate"\n'

-- Each count is a byte too high, so an account shows whether it was counted.
local NOTES = [[
  function S:init() self.notes, self.fee = service.compact(), 0 end
  local ordered = require "raft.ordered"
  local function count(self) return ordered.count(self.notes) end
  service.account(S, "any", count)
  service.account(S, "notes", count, { "notes" })
  function S.command:add(key)
    self.notes[key] = true
    service.add_bytes(self, "any", 2)
    service.add_bytes(self, "notes", 2)
  end
  function S.timer:later() end
  function S.query:bytes()
    return { self._service.accounts.any, self._service.accounts.notes }
  end
]]

local function migrate(body)
  return "function S:migrate(image) " .. body .. " end"
end

local function bytes_after(source, semantics)
  local rig = Rig.new(ASK .. NOTES)
  rig:run("add", "a")
  rig:upgrade(source, nil, semantics or 7)
  return rig:ask "bytes"
end

describe("after migrate, an upgrade counts", function ()
  for _, case in ipairs {
    { "one account", "self:restore(image)", { 1, 2 } },
    { "one account", "self:restore(image) self.notes.a = true", { 1, 2 } },
    { "one account", "self:restore(image) self:after('1s', 'later')",
      { 1, 2 } },
    { "one account", "self:restore(image) self.fee = 1", { 1, 2 } },
    { "one account", "self:restore(image) self.fee = nil", { 1, 2 } },
    { "one account", "self:restore(image) self.new = 1", { 1, 2 } },
    { "both", "self:restore(image) self.notes.a = false", { 1, 1 } },
    { "both", "image.notes.a = nil self:restore(image)", { 0, 0 } },
    { "both", "self:restore(image) service.map(self, 'm').a = 1", { 1, 1 } },
    { "both", "self:restore(image) service.recount(self, 'any')", { 1, 1 } },
    { "both", "self.notes = image.notes", { 1, 1 } },
  } do
    it(case[1] .. " for " .. case[2], function ()
      assert.same(case[3], bytes_after(ASK .. NOTES .. migrate(case[2])))
    end)
  end

  it("one account for a new, empty map of init", function ()
    assert.same({ 1, 2 }, bytes_after(ASK
      .. NOTES:gsub("init%(%)", "%0 service.map(self, 'm')")
      .. migrate "self:restore(image)"))
  end)

  it("with the new function of an account that names no fields", function ()
    assert.same({ 7, 2 }, bytes_after(ASK
      .. NOTES:gsub("return ordered.count", "return 7 * ordered.count")
      .. migrate "self:restore(image)"))
  end)

  -- A member that has restarted since has no hash function either.
  it("both if a command calls migrate later", function ()
    local rig = Rig.new(ASK .. NOTES)
    rig:run("add", "a")
    rig:upgrade(ASK .. NOTES .. migrate ""
      .. " function S.command:again() self:migrate(self) end", nil, 7)
    rig:run("add", "b")
    rig:run "again"
    assert.same({ 1, 1 }, rig:ask "bytes")
  end)

  -- An older member has no hash function, and must get the same state.
  it("both under semantics 6, and if migrate gets plain tables", function ()
    local source = NOTES .. migrate "self:restore(image)"
    assert.same({ 1, 1 }, bytes_after(ASK .. source, 6))
    assert.same({ 1, 1 }, bytes_after(source))
  end)
end)

describe("a built-in service", function ()
  for _, case in ipairs {
    { "store", "items", "keys", { "set", "a", 1 } },
    { "queue", "jobs", "jobs", { "put", "q", 1 } },
    { "lock", "locks", "locks", { "acquire", "a", "ann", "1h" } },
    { "rate", "permits", "permits", { "permit", "a", 5, "1h" } },
  } do
    local part, field, account, command = case[1], case[2], case[3], case[4]
    local FILE = ASK .. [[local service = require "raft.service"
      local S = service.new((require "raft.services.%s"))
      function S.command:skew(name) service.add_bytes(self, name, 1) end
      function S.query:bytes() return self._service.bytes end
      function S:migrate(image) self:restore(image) %s end
      return S]]

    local function upgrade(rig, body)
      local path = workshop.write(FILE:format(part, body))
      local code = version.collect({ machine = path }, { semantics = 7 })
      os.remove(path)
      assert(rig.machine:prepare { code = code, number = 2, time = rig.time })
      assert(rig.machine:switch())
      return rig:ask "bytes"
    end

    if part == "queue" then
      it("counts its jobs if migrate changes which are free", function ()
        local rig = Rig.of(assert(workshop.open(FILE:format(part, ""))))
        assert(rig:apply { command = command })
        local bytes = rig:ask "bytes"
        rig:run("skew", account)
        assert.equal(bytes, upgrade(rig, "self.free_jobs = service.compact()"))
      end)
    end

    it("counts its " .. field .. " only if migrate changes them", function ()
      local rig = Rig.of(assert(workshop.open(FILE:format(part, ""))))
      assert(rig:apply { command = command })
      rig:run("skew", account)
      assert.equal(rig:ask "bytes", upgrade(rig, "self.fee = 1"))
      local left = part == "rate" and 405 or 0 -- the timer of its permit
      assert.equal(left,
        upgrade(rig, "self." .. field .. " = service.compact()"))
    end)
  end
end)
