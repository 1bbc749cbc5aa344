-- SPDX-License-Identifier: MIT
--
-- The calls that lint and the simulator make from declared arguments.

local Commands = require "raft.internal.fuzz.generate.commands"
local Rig = require "spec.services.rig"
local raft = require "raft"
local sim_command = require "spec.support.sim_command"
local workshop = require "spec.support.workshop"

local ARGS = 'local args = require "raft.arguments"\n'

-- Returns the successful calls by name, and the counts of refusals by code.
local function drive(source, count)
  local path = workshop.write(Rig.file_of(ARGS .. source))
  local commands = Commands.new(path, { seed = 1, sandbox = true })
  local rig, done, refused = assert(Rig.new(ARGS .. source)), {}, {}
  os.remove(path)
  for _ = 1, count do
    local call, _, is_query = commands:draw()
    local caller = commands:caller()
    local answer, code
    if is_query then
      answer, code = rig:ask(call[1], call[2])
    else
      answer, code = rig:apply { command = call, client = caller }
    end
    if code then
      refused[code] = (refused[code] or 0) + 1
    else
      commands:note(call, answer, caller)
      done[call[1]] = done[call[1]] or {}
      table.insert(done[call[1]], call)
    end
  end
  commands:close()
  return done, refused
end

describe("generated calls", function()
  it("are valid, reach the bounds, and repeat #slow", function()
    local source = [[
      args.command(S, "all", { a = args.integer { min = -7e9, max = 1e15 } },
        { a = args.string { max = 9 } }, { b = args.optional(args.boolean()) },
        { c = args.object { a = args.number { min = 0.25, max = 0.5 },
          b = args.duration { max = "1h" }, c = args.any(),
          d = args.enum { 1, "x" }, e = args.integer { min = -9, max = -2 } } },
        { a = args.string { pattern = "%u%d", examples = { "A1" } } },
        { d = args.list(args.list(args.string { min = 20, max = 1e6 })) })
      function S.command:all() return 0.75 end]]
    local done, refused = drive(source, 300)
    assert.same({}, refused)
    local seen = {}
    for _, call in ipairs(done.all) do
      seen[call[2]], seen[call[3]], seen[call[4]] = true, true, true
    end
    for _, edge in ipairs { -7e9, 1e15, "", "zzzzzzzzz", true, false,
      raft.null } do
      assert.is_true(seen[edge], tostring(edge))
    end
    assert.same(done.all[30], drive(source, 30).all[30])
  end)

  for _, row in ipairs {
    { "a field", "{ token = token }", "", 10 },
    { "a bare answer", "token", "", 1 },
    { "the answer of 'from'", "token", 'from = "take"', 25 },
  } do
    it("collide, and give a name its token from " .. row[1], function()
      local done, refused = drive(([[
        function S:init() self.tokens = {} end
        args.command(S, "take", { name = args.string() })
        function S.command:take(name)
          local token = self:token()
          self.tokens[name] = token
          return %s
        end
        args.command(S, "use", { name = args.string() },
          { token = args.integer { %s } })
        function S.command:use(name, token)
          if self.tokens[name] ~= token then self:refuse "stale" end
          self.tokens[name] = nil
        end]]):format(row[2], row[3]), 400)
      assert.is_true(#done.use >= row[4], #done.use)
      assert.is_true(refused.stale > 0)
    end)
  end

  it("often come from the owner, and sometimes from others", function()
    local done, refused = drive([[
      require("raft.callers").test_as(S, { "a", "b", "c", "d", "e", "f", "g" })
      function S:init() self.owners = {} end
      function S.command:open()
        table.insert(self.owners, self:caller())
        return #self.owners
      end
      args.command(S, "use", { id = args.integer { from = "open" } })
      function S.command:use(id)
        if self.owners[id] ~= self:caller() then self:refuse "denied" end
      end]], 300)
    assert.is_true(#done.use > 45, #done.use)
    assert.is_true(refused.denied > 20)
  end)

  it("have short durations that cause no warning #slow", function()
    local source = [[require "raft.atomic"
      args.command(S, "set", { ttl = args.duration { max = "5ms" } })
      function S.command:set(ttl) self:after(ttl, "ring") end
      function S.timer.ring() end]]
    local path = workshop.write(Rig.file_of(ARGS .. source))
    finally(function() os.remove(path) end)
    local unit = raft.unit(path)
    assert(unit:propose { "set", "3ms" })
    for _, call in ipairs(drive(source, 5).set) do
      assert(unit:propose(call))
    end
    unit:close()
  end)

  it("are not made from a wrong declaration, whose line sim shows", function()
    local folder = sim_command.open()
    finally(function() folder:close() end)
    folder:write("s.lua", ARGS .. "args.string { most = 1 }")
    local _, out, err = folder:shell "luaraft sim s.lua"
    assert.matches("s.lua:2: raft.arguments: expected", out .. err)
  end)

  it("fill in for a generator, and guess what is not declared", function()
    local done, refused = drive([[
      args.command(S, "easy", { side = args.enum { "buy" } })
      function S.command:easy() end
      function S.command:plain(count) return count + 1 end
      args.query(S, "look", { n = args.integer() })
      function S.query:look() end
      function S.commands(random)
        if random(4) == 1 then return { "line.leave", "own" } end
      end]], 80)
    assert.same({}, refused)
    assert.truthy(done.easy and done.plain and done.look and done["line.leave"])
  end)

  it("lead luaraft sim to the user's handler and line #slow", function()
    local folder = sim_command.open()
    finally(function() folder:close() end)
    folder:write("part.lua", Rig.file_of "")
    folder:write("s.lua", ARGS .. [[local S = require "part"
      args.command(S, "add", { n = args.optional(args.integer { max = 9 }) })
      function S.command:add(n) return n + 1 end
      return S]])
    local code, out, err = folder:shell(
      "luaraft sim s.lua --seed 1 --strict --no-shrink")
    assert.equal(1, code, out .. err)
    assert.matches("s.lua:4: Lua error in the command add", out .. err)
    assert.not_matches("guessed", out .. err)
  end)
end)
