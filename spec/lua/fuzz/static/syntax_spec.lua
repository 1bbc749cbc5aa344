-- SPDX-License-Identifier: MIT
--
-- syntax_spec.lua - lint's parser finds the same globals as Lua's compiler, in
-- the files of the product and in damaged copies that still compile.

local input = require "raft.internal.support.input"
local parser = require "raft.machine.syntax.parser"
local random = require "raft.internal.support.random"

local load_text = rawget(_G, "loadstring") or load

local FILES = { "lua/raft/machine/tokens.lua",
  "lua/raft/internal/support/json.lua",
  "lua/raft/services/rate.lua", "spec/fixture/library/library.lua" }
local PIECES = { "--", "[[", "]]", "[=[", "]=]", "'", '"', "\\", "local ",
  "do ", " end ", " function() ", "(", ")", ",", "=", " x ", "0x", "e", ".",
  "\n" }
local NAMES_AT_ONCE = 50 -- Lua 5.1 allows 60 upvalues

-- The naive twin: a name is global if a local around the file would catch it.
local function compilers_globals(text)
  local names, seen, globals = {}, { _ENV = true }, {}
  for name in text:gmatch "[%a_][%w_]*" do
    if not seen[name] and load_text("local " .. name) then
      names[#names + 1], seen[name] = name, true
    end
  end
  for first = 1, #names, NAMES_AT_ONCE do
    local last = math.min(first + NAMES_AT_ONCE - 1, #names)
    local inner = assert(load_text(("local %s return function(...) %s\nend")
      :format(table.concat(names, ",", first, last), text)))()
    for number = 1, debug.getinfo(inner, "u").nups do
      globals[debug.getupvalue(inner, number)] = true
    end
  end
  globals._ENV = nil
  return globals
end

local function parsers_globals(text)
  local globals = {}
  for _, node in ipairs(assert(parser.read(text), text).names) do
    if not node.variable then
      globals[node.name] = true
    end
  end
  return globals
end

describe("lint's parser", function()
  for _, path in ipairs(FILES) do
    it("agrees with the compiler on " .. path, function()
      local text = assert(input.read(path))
      assert.same(compilers_globals(text), parsers_globals(text))
    end)
  end

  it("agrees with the compiler on damaged files", function()
    local numbers, original = random.new(1), assert(input.read(FILES[1]))
    local text, compared = original, 0
    while compared < 150 do
      local at = numbers:number(#text)
      local damaged = text:sub(1, at) .. PIECES[numbers:number(#PIECES)]
        .. text:sub(at + numbers:number(12))
      if load_text(damaged) then
        assert.same(compilers_globals(damaged), parsers_globals(damaged),
          damaged)
        compared = compared + 1
        text = compared % 15 == 0 and original or damaged
      end
    end
  end)
end)
