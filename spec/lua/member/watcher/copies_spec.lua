-- SPDX-License-Identifier: MIT
--
-- copies_spec.lua - changes to copies from compact maps that are never stored.

local Rig = require "spec.services.rig"
local raft = require "raft"
local warnings = require "raft.internal.member.watcher.warnings"
local watched = require "spec.lua.member.watcher.watched"
local workshop = require "spec.support.workshop"

local BANK = [[function S:init()
    self.map = service.compact { a = { n = 1, tags = { "x" } } }
    self.other, self.plain = service.compact(), {}
  end
  local function find(self) return self.map.a end
  function S.timer:lose() find(self).n = 2 end
  function S.timer:fail() find(self).n = 2 self:refuse "no" end
  function S.query:look() (find(self) or {}).n = 2 end
]]

local function source_of(body, head)
  return watched.service((head or "") .. BANK
    .. "function S.command:run() local a = find(self) " .. body .. " end")
end

local function losses(handle)
  local found = {}
  for _, warning in ipairs(warnings.of(handle:notes())) do
    assert(warning.kind ~= "unwatched", warning.text)
    if warning.kind == "lost_write" then
      found[#found + 1] = warning
    end
  end
  return found
end

local LOST = {
  { "a.frozen = true", "copy.frozen" },
  { "a.n = nil", "copy.n" },
  { "a.n = a.n + 1", "copy.n" },
  { "if a and a.n > 0 then a.n = 0 end", "copy.n" },
  { 'table.insert(a.tags, "y")', "copy.tags[2]" },
  { "a.tags[1] = nil", "copy.tags[1]" },
  { "a.n = 2 return a.tags", "copy.n" },
  { "a.n = 2 self.map.a = a a.late = 1", "copy.late" },
  { "a.n = 2 self.map.a = find(self)", "copy.n" },
  { "for _, one in pairs(self.map) do one.n = 2 end", "copy.n" },
  { 'self:after("1s", "lose")', "copy.n" },
}

-- The command may have changed its copy only to compute something.
local SCRATCH = {
  "a.n = a.n + 1 return a.n",
  "a.tags[2] = 'a' table.sort(a.tags) self.least = a.tags[1]",
  "self.last = table.remove(a.tags)",
  "local function f(r) r.n = 2 return r.n end self.n = f(a)",
  "while a.n < 3 do self.n = a.n a.n = a.n + 1 end",
  "local all = { a } a.n = 2 return all[1].n",
  "local function f() return a.n end a.n = 2 return f()",
}

local KEPT = {
  "a.n = 1.0",
  "a.n = 2 self.map.a = a",
  "a.n = 2 self.map.a = { n = a.n * 2 }",
  "a.n = 2 self.map.a = nil",
  "a.n = 4 / 2 return { list = { a } }",
  "a.tags[1] = nil return a.tags",
  'a.n = 2 self:publish("t", { account = a })',
  "a.n = 2 self.other.b = { a }",
  "a.n = 2 self.other = service.compact { a }",
  "a.n = 2 self.plain.b = a",
  "a.n = 2 for key, value in pairs(a) do self.plain[key] = value end",
  'a.n = 2 self:refuse "no"',
  'a.n = 2 pcall(self.refuse, self, "no")',
  "a.n = 2 return false",
  'self:after("1s", "fail")',
  'a.n = 2 self.other.b = { a, ("x"):rep(2 ^ 20) }',
}

local RECORDS = {
  { "all:get(1).n = 2", line = 3 },
  { "for r in all:range() do r.n = 2 end", line = 3 },
  { "all:first { reverse = true }.n = 2", line = 3 },
  { "all:page().records[1].n = 2", line = 3 },
  { 'all:by("n"):page().records[1].n = 2', line = 3 },
  { 'local r = all:by("n"):page().records[1] r.n = 2 all:put(r)' },
  { "local r = all:get(1) r.n, r.x = 2, raft.null all:put(r)" },
  { "local r = all:get(1) r.n = 2 all:update(1, { n = r.n })" },
  { "local r = all:get(1) r.id, r.n = nil, 2 all:put(r)" },
  { "all:delete(1).n = 2" },
}

describe("a changed copy without rollback", function ()
  local head = workshop.NO_ROLLBACK

  local function losses_of(body)
    local machine = watched.open(source_of(body, head))
    local result = machine:propose "run"
    assert(result.status == "ok" or result.value:find "^refused")
    machine:wait()
    assert.equal("ok", (machine.handle:query({ "look" }, { index = 3 })))
    return losses(machine.handle), machine:remarks()
  end

  for _, case in ipairs(LOST) do
    it("is lost after " .. case[1], function ()
      local found = losses_of(case[1])
      assert.equal(1, #found)
      assert.equal(case[2], found[1].text:match "changed (%S+),")
    end)
  end

  for _, body in ipairs(SCRATCH) do
    it("gets only a remark after " .. body, function ()
      local found, remarks = losses_of(body)
      assert.same({}, found)
      assert.matches("never stored the copy", remarks[1].text)
    end)
  end

  for _, body in ipairs(KEPT) do
    it("is no mistake in " .. body, function ()
      assert.same({ {}, {} }, { losses_of(body) })
    end)
  end

  for _, case in ipairs(RECORDS) do
    it("of a record: " .. case[1], function ()
      local machine = watched.open(watched.service(head .. [[
        require("raft.records").define(S, "all", {indexes = {n = {"n"}}})
        function S.command:run() local all = self.all all:put { n = 1 }
        ]] .. case[1] .. " end"))
      assert.equal("ok", machine:propose("run").status)
      assert.equal(case.line, (losses(machine.handle)[1] or {}).line)
      if not case.line then
        assert.same({}, machine:remarks())
      end
    end)
  end

  it("is named with the lines that have read it", function ()
    local found = losses_of("a.n = 2")[1]
    assert.equal(5, found.line)
    assert.matches(":5, from .*:9$", found.traceback)
    assert.matches("^the command run got a copy", found.text)
  end)
end)

describe("a changed copy with rollback", function ()
  local function losses_of(body)
    local machine = watched.open(source_of(body))
    local status = machine:propose("run").status
    machine:wait()
    return losses(machine.handle), status
  end

  it("gets no warning where the handler fails", function ()
    assert.same({ {}, "apply_failed" }, { losses_of "a.n = 2" })
    assert.same({ {}, "ok" }, { losses_of 'self:after("1s", "lose")' })
  end)

  it("is lost if the write of its key leaves the change out", function ()
    local found, status = losses_of "a.n = 2 self.map.a = { n = 1, m = 2 }"
    assert.equal("ok", status)
    assert.matches("changed copy.n,", found[1].text)
  end)
end)

describe("the search for lost writes", function ()
  it("covers a migrate without rollback", function ()
    local rig = Rig.new(BANK)
    rig.machine:watch()
    rig:upgrade(workshop.NO_ROLLBACK .. 'require "raft.compact_migrate" '
      .. BANK .. "function S:migrate(image) find(image).n = 2"
      .. " self:restore(image) end")
    assert.matches("^migrate got a copy", losses(rig.machine)[1].text)
  end)

  it("leaves a long loop its memory and instructions #slow", function ()
    local source = source_of("for _ = 1, 40000 do find(self).n = 2 end",
      workshop.NO_ROLLBACK) -- an undo log would hold the copies
    local options = { memory = 8 * 1024 * 1024, instructions = 10000000 }
    local machine = watched.open(source, options)
    local unwatched = Rig.of(assert(workshop.open(source, options)))
    assert.equal("ok", machine:propose("run").status)
    unwatched:run "run"
    assert.equal(unwatched.machine:status().instructions,
      machine.handle:status().instructions)
    assert.equal(1, losses(machine.handle)[1].count)
  end)

  it("lets a strict lint pass with remarks #slow", function ()
    local path = workshop.write(workshop.NO_ROLLBACK .. watched.service [[
      function S:init() self.bids = service.compact { tea = { 3, 1, 2 } } end
      local function median(list) table.sort(list) return list[2] end
      function S.command:settle() return median(self.bids.tea) ^ 3 end
      function S.commands() return { "settle" } end]])
    local report = require("raft.lint").run { machine = path, strict = true,
      commands = 20 }
    os.remove(path)
    assert.is_true(report.ok)
    assert.matches("never stored", report.remarks[#report.remarks - 1].text)
    assert.matches("^x ^ y", report.remarks[#report.remarks].text)
  end)

  it("fails only a strict unit test", function ()
    local path = workshop.write(source_of("a.n = 2", workshop.NO_ROLLBACK))
    local write = stub(warnings, "write")
    finally(function ()
      write:revert()
      os.remove(path)
    end)
    assert(raft.unit(path, { allow = { "lost_write" } }):propose { "run" })
    assert.stub(write).called(0)
    assert(raft.unit(path):propose { "run" })
    assert.stub(write).called(1)
    assert.error_matches(function ()
      raft.unit(path, { strict = true }):propose { "run" }
    end, ":5: the command run got a copy")
  end)
end)
