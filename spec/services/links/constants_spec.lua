-- SPDX-License-Identifier: MIT
--
-- Tests the constants of a service's files that its state holds.

local Rig = require "spec.services.rig"
local core = require "raft.core"
local sim_command = require "spec.support.sim_command"
local steps = require "spec.services.links.steps"

local ROLES = [[
  local ADMIN = { level = 3 }
  function S.command:add() self.role = ADMIN end
  function S.query:role() return { self.role == ADMIN, self.role.level } end
]]

describe("a constant in the state", function()
  it("is the constant again after a restart or an upgrade", function()
    local rig = steps.open(ROLES)
    rig:run "add"
    steps.restart(rig)
    assert.same({ true, 3 }, rig:ask "role")
    assert(steps.upgrade(rig, steps.code_of("\n" .. ROLES), true))
    assert.same({ true, 3 }, rig:ask "role")
  end)

  it("is found in the user's modules, and never in luaraft's", function()
    local folder = sim_command.open()
    finally(function()
      folder:close()
    end)
    folder:write("roles.lua", [[local loader = { level = 3 }
      return function() return loader end]])
    local rig = Rig.of(assert(core.machine_open { machine = folder:write(
      "main.lua", Rig.file_of [[local require, role = require, require "roles"
        function S.command:add() self.role = require and role() end]]) }))
    rig:run "add"
    assert.matches("\172roles:loader\129", steps.save(rig), 1, true)
  end)

  it("is found behind a metatable", function()
    local rig = steps.open [[
      local config = setmetatable({}, { __index = { role = {} } })
      function S.command:add() self.role = config.role end
      function S.query:is_same() return self.role == config.role end]]
    rig:run "add"
    steps.restart(rig)
    assert.is_true(rig:ask "is_same")
  end)

  it("is named after the first of its variables in the alphabet", function()
    local rig = steps.open [[
      local ZED = {}
      local ABE = ZED
      function S.command:add() self.role = ZED or ABE end]]
    rig:run "add"
    assert.matches("ABE", steps.save(rig))
  end)

  it("can keep its value if the new code defines it differently", function()
    for _, other in ipairs { "level = 4", "level = 3, more = 1", "" } do
      local rig = steps.open(ROLES)
      rig:run "add"
      assert(steps.rename(rig, Rig.file_of((ROLES:gsub("level = 3", other))),
        { ADMIN = "nil" }))
      assert.same({ false, 3 }, rig:ask "role")
    end
  end)

  it("stays as it is if migrate changes it in the state", function()
    local plans = [[
      local Plan = service.class("Plan", {})
      local BASIC, GOLD = { limits = { books = 3 } }, {}
      function S:init() self.plans = {} end
      function S.command:join(name) self.plans[name] = BASIC end
      function S.command:pay(name) self.plans[name] = GOLD end
      function S.command:leave(name) self.plans[name] = nil end
      function S.query:plan(name, other)
        local plan = self.plans[name]
        return { plan.limits, plan == self.plans[other], plan == BASIC,
          plan == GOLD, getmetatable(plan) == Plan }
      end]]
    local rig = steps.open(plans)
    rig:run("join", "ann")
    rig:run("join", "bob")
    rig:run("pay", "eve")
    assert(steps.upgrade(rig, steps.code_of(plans .. [[
      function S:migrate(image)
        image.plans.ann.limits.books = 10
        setmetatable(image.plans.eve, Plan).limits = nil
        self:restore(image)
      end]]), true))
    rig:run("join", "joe")
    rig:run("pay", "sue")
    for _ = 1, 2 do
      assert.same({ { books = 10 }, true, false, false, false },
        rig:ask("plan", "ann", "bob"))
      assert.same({ { books = 3 }, false, true, false, false },
        rig:ask("plan", "joe", "ann"))
      assert.same({ nil, false, false, false, true },
        rig:ask("plan", "eve", "sue"))
      assert.same({ nil, false, false, true, false },
        rig:ask("plan", "sue", "eve"))
      steps.restart(rig)
    end
  end)

  it("is reset after migrate, also if it had two names or is held by another",
    function()
      local rig = steps.open [[
        local INNER = { n = 1 }
        local A, B = { INNER }, { INNER }
        function S.command:add() self.a, self.b = A, B end]]
      rig:run "add"
      assert(steps.upgrade(rig, steps.code_of [[
        local INNER = { n = 1 }
        local A, OTHER = { INNER }, { INNER }
        local B = A
        function S:migrate(image)
          image.a[1].n, image.a.is_old, image.other = 2, true, OTHER
          setmetatable(INNER, { __index = { is_marked = true } })
          self:restore(image)
        end
        function S.query:get()
          return { self.b, A, B, OTHER, INNER.is_marked }
        end]]))
      local unchanged = { { n = 1 } }
      assert.same({ { { n = 2 }, is_old = true }, unchanged, unchanged,
        unchanged }, rig:ask "get")
    end)

  it("keeps what commands have changed in it", function()
    local rig = steps.open([[
      local DEFAULTS, NONE = { a = 1, b = 2 }, raft.map {}
      function S:init() self.config, self.set = DEFAULTS, NONE end
      function S.command:change()
        self.config.a, self.config.b, self.set.x = 5, nil, true
      end
      function S.command:clear() self.set.x = nil end
      function S.query:get() return { DEFAULTS, getmetatable(NONE) } end]])
    rig:run "change"
    steps.restart(rig)
    rig:run "clear"
    assert.same({ { a = 5 } }, rig:ask "get")
  end)
end)
