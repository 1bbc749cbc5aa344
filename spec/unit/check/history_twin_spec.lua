-- SPDX-License-Identifier: MIT
--
-- history_twin_spec.lua - compares the parsers of core/history with simple Lua
-- parsers on thousands of random texts, most of them nearly valid.

local core = require "raft.core"
local helper = require "spec.support.helper"
local json = require "raft.internal.support.json"
local naive_edn = require "spec.support.naive_edn"

local SPACE = {
  edn = { "", " ", ", ", "\n", " ; note\n", " #_ 7 ", " #_[1 #_ 2 ] " },
  json = { "", "", " ", "\n\t" },
}

local SCALARS = {
  edn = { "nil", "true", "false", "0", "-7", "+12", "1.5", "-2.5e3", "1e-7",
    "123456789012", ":read", ":a/b", "symbol", '"text"', '"a\\"\\n\\\\b"',
    '"é"', '""', "#tag 3", "#inst \"2024\"" },
  json = { "null", "true", "false", "0", "-7", "1.5", "-2.5e3", "1E-7",
    "123456789012", '"text"', '"a\\"\\n\\\\b"', '"é"', '""', '"\\u00e9"',
    '"\\ud83d\\ude00"', "0.1", "100" },
}

local text_of

local function pieces(random, form, depth)
  return random:list(0, 4, function ()
    return text_of(random, form, depth + 1)
  end)
end

-- Generates the text of a list, or of a map with distinct keys.
local function container_of(random, form, depth)
  local list = pieces(random, form, depth)
  if random:boolean() then
    return "[" .. table.concat(list, form == "json" and "," or " ") .. "]"
  end
  for i, text in ipairs(list) do
    local key = form == "json" and ('"k%d":'):format(9 - i)
      or random:pick { ":k%d ", '"k%d"' }:format(9 - i)
    list[i] = key .. text
  end
  return "{" .. table.concat(list, ",") .. "}"
end

function text_of(random, form, depth)
  local body
  if depth < 3 and random:boolean() then
    body = container_of(random, form, depth)
  else
    body = random:pick(SCALARS[form])
  end
  return random:pick(SPACE[form]) .. body .. random:pick(SPACE[form])
end

-- Deletes one byte, duplicates one byte, or leaves the text unchanged.
local function damaged(random, text)
  local at = random:integer(1, math.max(1, #text))
  return text:sub(1, at - (random:boolean() and 1 or 0))
    .. text:sub(at + (random:boolean() and 1 or 0))
end

describe("the parsers of histories", function ()
  local TWINS = { json = json.decode, edn = naive_edn.read }

  for form, twin in pairs(TWINS) do
    it("read " .. form .. " like simple ones", function ()
      local read, refused = 0, 0
      helper.check(1500, function (random)
        local text, is_damaged = text_of(random, form, 0), random:one_in(3)
        if is_damaged then
          text = damaged(random, text)
        end
        local ok, got = core.parse(text, form)
        -- A history may have half a surrogate pair, but a value may not.
        local rest = text:gsub("\\ud83d\\ude00", "")
        if ok and not (is_damaged and rest:find "\\ud") then
          local expected, value = twin(text)
          assert.is_true(expected, text)
          local can_be_encoded, bytes = core.encode(value)
          if can_be_encoded then -- false if a list is used as a map key
            assert.equal(bytes, select(2, core.encode(got)), text)
          end
          read = read + 1
        else
          assert.is_true(is_damaged, text)
          refused = refused + 1
        end
      end)
      assert.is_true(read > 300)
      assert.is_true(refused > 50)
    end)
  end

  it("read numbers as Lua does", function ()
    helper.check(1000, function (random)
      local digits = random:list(1, 25, function ()
        return random:integer(0, 9)
      end)
      local text = ("%d.%se%d"):format(random:integer(0, 9),
        table.concat(digits), random:integer(0, 40) - 20)
      local ok, value = core.parse(text, "json")
      assert.is_true(ok)
      assert.equal(tonumber(text), value, text)
    end)
  end)
end)
