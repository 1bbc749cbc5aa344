-- SPDX-License-Identifier: MIT
--
-- raft.unit: what a machine prints, and how its mistakes fail a test.

local files = require "spec.lua.harness.unit.files"
local raft = require "raft"

teardown(files.remove)

-- Returns the message that fn raises, which must name a line of this file.
local function raised_by(fn)
  local ok, message = pcall(fn)
  assert.is_false(ok)
  return assert(message:match "^[^:]*mistakes_spec.lua:%d+: (.*)", message)
end

describe("print in raft.unit", function()
  local lines, real_print

  before_each(function()
    lines, real_print = {}, print
    rawset(_G, "print", function(text) lines[#lines + 1] = text end)
  end)

  after_each(function() rawset(_G, "print", real_print) end)

  local TALKER = [[
    function S.command:say(it) print("said", it); self:after("1s", "echo") end
    function S.query:ask() print "asked" end
    function S.timer:echo() print "echo"; self:after("1s", "quiet") end
    function S.timer:quiet() self:after("1s", "quiet") end]]

  it("shows each line once, when it is printed #slow", function()
    local talker = raft.unit(files.service(TALKER))
    assert(talker:propose { "say", { 1, 2 } })
    assert.same({ "said {1, 2}" }, lines)
    assert(talker:query { "ask" })
    talker:restart()
    talker:advance "2h"
    assert.same({ "said {1, 2}", "asked", "echo" }, lines)
  end)

  it("needs no time to pass for more lines", function()
    local talker = raft.unit(files.service(TALKER))
    for _ = 1, 1100 do
      assert(talker:query { "ask" })
    end
    assert.equal(1100, #lines)
  end)
end)

describe("raft.unit raises an error", function()
  it("for a file that does not load", function()
    local path = files.service "function S.command:a( end"
    assert.matches("^raft.unit: .*%.lua:2: ", raised_by(function()
      raft.unit(path)
    end))
  end)

  local TYPOS = [[
    local function price(self) return self.prices.apple end
    function S.command:buy() return price(self) + 1 end
    function S.query:price() return price(self) + 1 end
    function S.command:later() self:after("1h", "buy") end
    function S.timer:buy() return price(self) + 1 end
    function S.command:pay() self.paid = true; self:refuse "closed" end]]

  it("for each Lua error in a command or question, with a traceback", function()
    local shop = raft.unit(files.service(TYPOS))
    assert.matches("^unit:query: [^:]*:2: Lua error in the query price: "
      .. "attempt to index.*\n  at [^:]*:2, from [^:]*:4\n",
      raised_by(function() shop:query { "price" } end))
    assert.matches("^unit:propose: [^:]*:2: again, ",
      raised_by(function() shop:propose { "buy" } end))
    assert(shop:propose { "later" })
  end)

  it("for a Lua error in a timer", function()
    local shop = raft.unit(files.service(TYPOS))
    assert(shop:propose { "later" })
    assert.matches("^unit:advance: [^:]*:2: Lua error in the timer buy: ",
      raised_by(function() shop:advance "1d" end))
  end)

  it("for another warning, unless its kind is allowed", function()
    local path = files.service('require "raft.no_rollback" ' .. TYPOS)
    assert.matches('changed self.paid and then refused.*allow = { "changed" }',
      raised_by(function() raft.unit(path):propose { "pay" } end))
    local shop = raft.unit(path, { allow = { "changed", "error" } })
    assert.equal("closed", select(3, shop:propose { "pay" }))
    assert.equal("apply_failed", select(3, shop:propose { "buy" }))
  end)

  it("for a broken invariant, with its traceback", function()
    local bank = raft.unit(files.service [[
      local function check(sum) assert(sum >= 0, "in debt") end
      service.invariant(S, "solvent", function(self) check(self.sum) end)
      function S:init() self.sum = 1 end
      function S.command:take() self.sum = self.sum - 1 end]])
    assert(bank:propose { "take" })
    assert.matches('^unit:propose: [^:]*:3: "solvent" is broken after .*in debt'
      .. "\n  at [^:]*:2, from [^:]*:3$",
      raised_by(function() bank:propose { "take" } end))
  end)

  it("for a broken invariant, and then shows the state", function()
    local bank = raft.unit(files.service [[
      function S.command:open() self:after("1h", "fee", 7) end
      function S.timer:fee(n) self.debt = n end
      service.invariant(S, "solvent", function(s) return not s.debt end)]])
    assert(bank:propose { "open" })
    assert.matches("is broken after entry %d+, the timer fee%(7%)",
      raised_by(function() bank:advance "2h" end))
    bank:state().debt = 0 -- a copy
    assert.same({ debt = 7 }, bank:state())
    assert.matches("the machine has failed before",
      raised_by(function() bank:propose { "open" } end))
  end)

  it("for a command or a timer that breaks a rule about a step", function()
    local path = files.service [[
      function S:init() self.n = 0 end
      function S.command:add(by) self.n = self.n + by; return self.n end
      function S.command:later() self:after("1h", "drop") end
      function S.timer:drop() self.n = -1 end
      service.invariant(S, "rises", function(self)
        local old = self.n
        return function(_, _, answer)
          return self.n >= old, old .. ", then " .. tostring(answer)
        end
      end)]]
    local counter = raft.unit(path)
    assert(counter:propose { "add", 5 })
    assert.matches('^unit:propose: .*"rises" is broken .*: 5, then 3',
      raised_by(function() counter:propose { "add", -2 } end))
    assert.same({ n = 3 }, counter:state())
    counter = raft.unit(path)
    assert(counter:propose { "later" })
    assert.matches("the timer drop: 0, then nil",
      raised_by(function() counter:advance "2h" end))
  end)

  it("for the state, if an upgrade has broken an invariant", function()
    local bank = raft.unit(files.service "function S:init() self.n = 1 end")
    local broken = files.service [[
      function S:migrate(image) self:restore(image); self.n = -1 end
      service.invariant(S, "solvent", function(s) return s.n ~= -1 end)]]
    assert.matches("is broken after an upgrade",
      raised_by(function() bank:upgrade(broken) end))
    assert.matches("the machine has failed before",
      raised_by(function() bank:state() end))
  end)

  it("for an endless loop that halts, and at each later call", function()
    local spinner = raft.unit(files.service [[
      require "raft.no_rollback" function S.command:spin() while 1 do end end]],
      { instructions = 1000000 })
    assert.matches("^unit:propose: .*%.lua:2: more than 1000000 instructions",
      raised_by(function() spinner:propose { "spin" } end))
    assert.matches("^unit:state: the machine has failed before: ",
      raised_by(function() spinner:state() end))
  end)
end)
