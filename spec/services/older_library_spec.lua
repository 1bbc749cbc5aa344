-- SPDX-License-Identifier: MIT
--
-- A library refuses a state whose layout is newer than its own.

local Rig = require "spec.services.rig"
local first_library = require "spec.services.first_library"

local SOURCE = [[S = service.new((require "raft.services"))
  function S.command:doom() self:after(0, "fail") end
  function S.timer:fail() error "broken" end
  function S.command:age() self._service.layout = self._service.layout + 1 end]]
local ADVICE = "needs the service library of luaraft 2.0 or later"

-- A failed timer makes some libraries count all timers anew.
local function fill(rig)
  for _, command in ipairs { { "put", "mail", "a" }, { "put", "mail", "b" },
                             { "take", "mail", "1h" }, { "doom" },
                             { "acquire", "door", "ann", "1h" } } do
    assert(not select(2, rig:apply { command = command }))
  end
  rig:pass(1000)
  return rig
end

local function upgrade(rig, code)
  return rig.machine:prepare { code = code, number = 3, index = rig.index + 1,
    time = rig.time, trial = true }
end

for _, release in ipairs { "c24d013f", "93dc9ac4", "1.1.0", "1.5.0", "1.9.0",
                           "1.10.0" } do
  describe("the library of " .. release .. " #slow", function()
    it("refuses a state of this one", function()
      local old = fill(first_library.rig(SOURCE, nil, release))
      local code = old.machine:code()
      old:upgrade(SOURCE)
      for _, rig in ipairs { old, fill(Rig.new(SOURCE)) } do
        local digest = rig.machine:digest()
        local ok, message = upgrade(rig, code)
        assert.is_nil(ok)
        assert.matches(ADVICE, message, 1, true)
        assert.equal(digest, rig.machine:digest())
        assert.equal("b", rig:run("take", "mail", "1h").value)
      end
    end)
  end)
end

describe("this library", function()
  it("refuses a state with a later layout", function()
    local rig = Rig.new(SOURCE)
    rig:run "age"
    local ok, message = upgrade(rig, rig.machine:code())
    assert.is_nil(ok)
    assert.matches("got one with the layout 6", message)
  end)
end)
