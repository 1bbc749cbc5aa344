-- SPDX-License-Identifier: MIT
--
-- The names of the service library that luaraft 2.0 has removed.

local Rig = require "spec.services.rig"
local first_library = require "spec.services.first_library"
local workshop = require "spec.support.workshop"

local HEAD = 'local args = require "raft.arguments"'
  .. ' function S.query.n() return 7 end '

describe("a name that is gone", function()
  for source, new in pairs {
    ["function S.question:m() end"] = "S.query",
    ["local _ = S.question.n"] = "S.query",
    ["for _ in pairs(S.question) do end"] = "S.query",
    ["S.question = {}"] = "S.query",
    ['args.question(S, "n")'] = "args.query",
    ["args.text()"] = "args.string",
    ["args.whole()"] = "args.integer",
    ["args.choice { 1 }"] = "args.enum",
    ['require("raft.callers").allow(S, { ["question.n"] = true })'] = "query.n",
  } do
    it("raises an error in " .. source, function()
      local _, message = Rig.new(HEAD .. source)
      assert.matches("was removed in luaraft 2.0: write " .. new, message, 1,
        true)
    end)

    it("loads for a log without a version in " .. source, function()
      local machine = assert(workshop.open(Rig.file_of(HEAD .. source),
        { unversioned = true }))
      assert.equal(7, Rig.of(machine):ask "n")
    end)
  end

  it("is reported at the user's line", function()
    for _, source in ipairs { "args.text()", "S.question.m = print" } do
      assert.matches("FILE:3: ", (select(2, Rig.new(HEAD .. source))))
    end
  end)
end)

describe("an upgrade that renames S.question", function()
  it("keeps a constant that only queries reach", function()
    local source = [[
      do
        local FREE = { "free" }
        function S.query:is_free() return self.kind == FREE end
        function S.query.get() return FREE end
      end
      do -- with two variables of one name, a path names the constant
        local FREE = {}
        function S.query.other() return FREE end
      end
      function S.command:free() self.kind = S.query.get() end]]
    local rig = first_library.rig(source, nil, "1.10.0")
    rig:run "free"
    rig:upgrade(source)
    assert.is_true(rig:ask "is_free")
  end)
end)
