-- SPDX-License-Identifier: MIT
--
-- handlers_spec.lua - why a handler has never succeeded.

local warnings = require "raft.internal.member.watcher.warnings"
local watched = require "spec.lua.member.watcher.watched"

local function text_of(machine)
  return warnings.text(warnings.of_all(machine.handle:notes(), true))
end

describe("a handler that never succeeds", function ()
  for _, refuse in ipairs { 'self:refuse("%s", "at " .. n)',
                            'error("%s at " .. n, 0)' } do
    it("has its commonest refusal: " .. refuse, function ()
      local machine = watched.open(watched.service(
        "function S.command:go(n) if n < 3 then " .. refuse:format "early"
        .. " end\n" .. refuse:format "usual" .. " end"))
      for n = 1, 9 do
        machine:propose("go", n)
      end
      assert.matches("usual.* at 3, among other reasons %(9 times%)",
        text_of(machine))
    end)
  end

  it("does not fill the notes with codes", function ()
    local machine = watched.open(watched.service
      'function S.command:go(n) self:refuse("no" .. n) end')
    for n = 1, 100 do
      machine:propose("go", n)
    end
    assert.is_true(#machine.handle:notes() < 30)
  end)

  it("may be a timer that is unset, set or cancelled", function ()
    local machine = watched.open(watched.service [[
      function S.command:set() self:after("1min", "ring") end
      function S.command:stop() self:cancel "ring" end
      function S.timer:ring() end]])
    machine:propose "stop"
    assert.matches("due; no command has left it set", text_of(machine))
    machine:propose "set"
    assert.matches("due; it was set%. ", text_of(machine))
    machine:propose "stop"
    assert.matches("due; it was set and cancelled", text_of(machine))
  end)
end)
