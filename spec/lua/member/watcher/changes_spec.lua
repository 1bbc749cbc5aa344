-- SPDX-License-Identifier: MIT
--
-- changes_spec.lua - commands that change the state and then fail, questions
-- that change it, and what watching costs a machine.

local watched = require "spec.lua.member.watcher.watched"
local workshop = require "spec.support.workshop"

-- With rollback, neither change could stay.
local function service(body)
  return workshop.NO_ROLLBACK .. watched.service(body)
end

describe("a command that fails", function ()
  local function after_command(body)
    local machine = watched.open(service([[function S:init()
      self.n, self.deep, self.big = 1, { a = { 1 } }, service.compact()
      self.ring = {} self.ring.next = self.ring
      end function S.timer.t() end
      function S.command:run() ]] .. body .. ' self:refuse "no" end'))
    machine:propose "run"
    local found = {}
    for _, warning in ipairs(machine:warnings()) do
      if warning.kind == "changed" then
        found[#found + 1] = warning.text
      end
    end
    return table.concat(found, "\n")
  end

  for body, name in pairs { ["self.n = 2"] = "self.n",
    ["self.n = nil"] = "self.n", ["self.new = false"] = "self.new",
    ["self.deep.a[2] = 1"] = "self.deep", ["self.big.a = 1"] = "self.big",
    ["self.ring.next.x = 1"] = "self.ring",
    ['self:after("1s", "t")'] = "the timers",
    ['self:publish("t", 1)'] = "the events",
    ['service.map(self, "m").a = 1'] = "the map m" } do
    it("is a warning after " .. body, function ()
      assert.equal("the command run changed " .. name .. " and then refused;"
        .. " the change stays without rollback", after_command(body))
    end)
  end

  for _, body in ipairs { "self.n = 2 self.n = 1", "self.deep = { a = { 1 } }",
    'local _ = service.map(self, "m").a' } do
    it("is no warning after " .. body, function ()
      assert.equal("", after_command(body))
    end)
  end

  it("is not blamed for the waiters that move on", function ()
    local machine = watched.open(service [[
      function S.ready:take() return self.is_open, "t" end
      function S.command:take() self:refuse "no" end
      function S.command:open() self.is_open = true self:wake "t" end]])
    local ticket = machine:propose("line.try", { "take" }).value.ticket
    machine:propose("line.try", { "take" })
    machine:propose "open"
    assert.equal("apply_failed",
      machine:propose("line.try", { "take" }, ticket).status)
    assert.same({}, machine:lines())
  end)

  it("is found in a plain machine", function ()
    local machine = watched.open(
      workshop.around('self.n = 1 error("no", 0)', workshop.NO_ROLLBACK))
    machine:propose "any"
    assert.matches("a command changed self.n and then", machine:lines()[1])
  end)

  it("is looked at less often if the state is large", function ()
    local machine = watched.open(service [[
      function S:init() self.n, self.list = 0, {}
        for i = 1, 50000 do self.list[i] = i end end
      function S.command:often() self.n = self.n + 1 self:refuse "no" end
      function S.command:rare() self.n = self.n + 1 self:refuse "no" end]])
    for _ = 1, 200 do
      machine:propose "often"
    end
    machine:propose "rare"
    local found = machine:warnings()
    -- 200,000 steps, and 4,000 for each call, pay for 9 surveys of 100,000.
    assert.same({ 9, 1 }, { found[1].count, found[2].count })
  end)
end)

describe("a question that changes the state", function ()
  it("is a warning, as is such a guard", function ()
    local machine = watched.open(service [[
      function S.query:peek() self.seen = true end
      function S.ready:take() self.asked = true return true end
      function S.command.take() end]])
    machine.handle:query { "peek" }
    machine.handle:query { "ready", { "take" } }
    assert.same({
      "1: the query peek changed self.seen, on one member only x1",
      "2: the guard of take changed self.asked, on one member only x1",
    }, machine:lines())
  end)
end)

describe("watching", function ()
  local SOURCE = service [[
    function S:init() self.list = {} end
    function S.command.spin(_, count) for _ = 1, count do end end
    function S.command:keep()
      local record = {}
      for i = 1, 256 do record[i] = i end
      self.list[#self.list + 1] = record
    end
    service.invariant(S, "costly", function ()
      for _ = 1, 110000 do end
      return #("x"):rep(100000) > 0
    end)]]

  -- Returns how many commands a machine applies before it halts.
  local function endurance(is_watched, options, command_of)
    local handle = assert(workshop.open(SOURCE, options))
    if is_watched then
      handle:watch()
    end
    local count = 0
    while count < 2000 and handle:apply { { command = command_of(count) } } do
      count = count + 1
    end
    assert.is_nil(handle:broken())
    handle:close()
    return count
  end

  it("takes none of a command's instructions #slow", function ()
    local function spin(count)
      return { "spin", 99000 + 10 * count }
    end
    local alone = endurance(false, { instructions = 100000 }, spin)
    assert.is_true(alone > 0)
    assert.equal(alone, endurance(true, { instructions = 100000 }, spin))
  end)

  it("takes none of the machine's memory #slow", function ()
    local function keep()
      return { "keep" }
    end
    local alone = endurance(false, { memory = 3 * 2 ^ 20 }, keep)
    assert.is_true(alone > 100)
    local with = endurance(true, { memory = 3 * 2 ^ 20 }, keep)
    -- Lua 5.1 and LuaJIT halt earlier or later, depending on their garbage.
    local margin = _VERSION == "Lua 5.1" and alone / 10 or 2
    assert.is_true(with >= alone - margin, with .. " of " .. alone)
  end)
end)
