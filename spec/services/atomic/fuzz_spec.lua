-- SPDX-License-Identifier: MIT
--
-- Fuzzes the lexer, the parser and the rewriter, with Lua's compiler as judge.

local helper = require "spec.support.helper"
local input = require "raft.internal.support.input"
local parser = require "raft.machine.syntax.parser"
local programs = require "spec.services.atomic.programs"
local rewrite = require "raft.machine.atomic.rewrite"
local semantics = require "raft.machine.semantics"
local shell = require "raft.internal.support.shell"
local tokens = require "raft.machine.tokens"

local compile = programs.compile

-- Lua tells how many lines it has counted when it meets a mistake.
local function lines_of(text)
  return tonumber(select(2, compile(text .. " \n?", "=")):match "%d+")
end

local function check_rewritten(text, label)
  local rewritten = rewrite.source(text, semantics.NEWEST)
  assert.is_nil(select(2, compile(rewritten)) or nil, label)
  assert.equal(lines_of(text .. "\n"), lines_of(rewritten), label)
end

-- Returns the tokens on their lines, with spaces between and without comments.
local function respaced(text)
  local pieces, at = {}, 1
  for i, token in ipairs(tokens.read(text)) do
    pieces[i] = text:sub(at, token.first - 1):gsub("[^\r\n]", " ") .. " "
      .. text:sub(token.first, token.last)
    at = token.last + 1
  end
  return table.concat(pieces)
end

local function check_files(step)
  local pipe = shell.open(
    "find lua scripts spec docs -name '*.lua' | LC_ALL=C sort")
  local number, checked = helper.seed, 0
  for path in pipe:lines() do
    number = number + 1
    local text = number % step == 0 and input.read(path):gsub("^#", "--")
    if text and compile(text) then
      check_rewritten(text, path)
      checked = checked + 1
    end
  end
  pipe:close()
  assert.is_true(checked > 500 / step)
end

describe("the rewriter #slow", function()
  it("reads damaged programs as Lua does, and keeps their lines", function()
    helper.check(helper.full and 200 or 80, function(random)
      local text = programs.damaged(random, programs.body(random))
      local original = compile(text, "=")
      local again = assert(compile(respaced(text), "="), ("%q"):format(text))
      if not rawget(_G, "jit") then -- its bytecode of a table may vary
        assert.is_true(string.dump(original) == string.dump(again), text)
      end
      check_rewritten(text, text)
    end)
  end)

  it("has a parser that ends on any text, without an error", function()
    local refused = 0
    helper.check(helper.full and 200 or 80, function(random)
      local text = programs.edited(random, programs.body(random))
      text = text:sub(1, random:integer(0, 2 * #text)) .. random:bytes(0, 2)
      if not parser.read(text) then
        assert.is_nil((compile(text)), text)
        refused = refused + 1
      end
    end)
    assert.is_true(refused > 50)
  end)

  it("keeps the files of luaraft compiling", function()
    check_files(helper.stride(25))
  end)
end)
