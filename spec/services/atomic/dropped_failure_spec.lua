-- SPDX-License-Identifier: MIT
--
-- A command that returns nil and a message fails, since its client would get a
-- success.

local Rig = require "spec.services.rig"
local semantics = require "raft.machine.semantics"
local try = require "spec.services.try_upgrade"
local workshop = require "spec.support.workshop"

local EARLIER = { semantics = semantics.SINCE.no_dropped_failures - 1 }

local SERVICE = [[function S:init() self.left = 5 end
  function S.command:take(answer, message)
    self.left = self.left - 1
    return answer, message
  end
  function S.query:left() return self.left end
]]
local PLAIN = [[local M = {}
  M.__index = M
  function M.new() return setmetatable({ left = 5 }, M) end
  function M:apply(command)
    self.left = self.left - 1
    return command[2] == true or nil, command[3]
  end
  function M:query() return self.left end
  return M
]]
local NULL = require("raft.core").null

for kind, source in pairs {
  service = Rig.file_of(SERVICE), ["plain machine"] = PLAIN,
} do
  describe("a command of a " .. kind, function()
    local function open(options)
      return Rig.of(assert(workshop.open(source, options)))
    end

    it("is rolled back if it returns nil and a message", function()
      local rig = open()
      assert.matches("got nil and the message 'sold out'; to refuse",
        (select(2, rig:run("take", NULL, "sold out"))))
      assert.equal(5, (rig:ask "left"))
    end)

    it("may return other pairs of results", function()
      local rig = open()
      assert.same({ true }, { rig:run("take", true, "more") })
      assert.same({}, { rig:run("take", NULL, 7) })
      assert.equal(3, (rig:ask "left"))
    end)

    it("succeeds under earlier semantics, and refuses the upgrade", function()
      local rig, command = open(EARLIER), { "take", NULL, "sold out" }
      assert.same({}, { rig:apply { command = command } })
      assert.equal(4, (rig:ask "left"))
      local path = workshop.write(source)
      finally(function() os.remove(path) end)
      assert.equal("error:take",
        (try(rig, nil, { machine = path, commands = { command } })))
    end)
  end)
end

it("an upgrade is refused if a command would drop its refusal", function()
  local dropping = SERVICE:gsub("return answer, message",
    'require("raft.service").refusal("sold_out", "none is left")')
  assert.equal("error:take",
    (try(assert(Rig.new(SERVICE)), dropping, { commands = { { "take" } } })))
end)

it("a waiting command fails if it returns nil and a message", function()
  local rig = assert(Rig.new(SERVICE))
  assert.matches("got nil and the message",
    (select(2, rig:run("line.try", { "take", NULL, "sold out" }))))
end)
