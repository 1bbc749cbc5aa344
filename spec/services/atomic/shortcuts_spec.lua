-- SPDX-License-Identifier: MIT
--
-- The shortcuts of slow patterns change no result and no payment of steps.

local Rig = require "spec.services.rig"
local helper = require "spec.support.helper"
local probe = require "raft.probe"

local PIECES = { "a", "a", "@", " ", "a@", "a.", "(", "(", ")", "(a)", "b",
  "a ", "." }
local LENGTHS = { 2, 8, 60, 70, 300, 600, 2500 }
local SINGLES = { ".", ".", ".", "a", "@", " ", "%a", "%s", "%S", "%w", "[a@]",
  "[^@]", "[%w%.%-_]", "[^%s]", "%.", "b" }
local QUANTIFIERS = { "", "*", "+", "+", "-", "?" }
local OTHERS = { "()", "%b()", "%b()", "%ba@", "%baa", "%f[%w]" }

local function subject_of(random)
  local text = ""
  for _ = 1, random:integer(1, 5) do
    local count = random:integer(1, random:pick(LENGTHS))
    text = text .. random:pick(PIECES):rep(count)
  end
  return text
end

local function pattern_of(random)
  local text = random:pick { "", "", "^" }
  for _ = 1, random:integer(2, 6) do
    local item = random:pick(SINGLES) .. random:pick(QUANTIFIERS)
    if random:one_in(8) then
      item = random:pick(OTHERS)
    elseif random:one_in(5) then
      item = "(" .. item .. ")"
    end
    text = text .. item
  end
  return text .. random:pick { "", "$" }
end

-- Returns the number of rows that the search has used.
local function compare(subject, pattern, steps, rows)
  local walked = probe.search_pattern(subject, pattern, steps, 0)
  local got, used = probe.search_pattern(subject, pattern, steps, rows)
  assert.equal(walked, got, pattern)
  return used
end

describe("a search with shortcuts equals one without", function()
  it("for random patterns, also if memory is short #long #all", function()
    local slow = 0
    helper.check(3000, function(random)
      local used = compare(subject_of(random), pattern_of(random),
        random:integer(100, 6000), random:pick { 99, 99, 1, 2 })
      slow = slow + math.min(used, 1)
    end)
    assert.is_true(slow > 200)
  end)

  for _, case in ipairs {
    { ("@"):rep(99), ".+@.+%.%a+$", rows = 2 },
    { ("<"):rep(500), "<.->", rows = 1 },
    { ("a"):rep(500), "[%w_]+@", rows = 2 },
    { ("("):rep(900) .. ("a)"):rep(400), "%b()", rows = 1 },
    { "x" .. (" "):rep(90) .. "x", ".-%s*$", rows = 3 },
    { ((" "):rep(99) .. "y x"):rep(20), "%s+x", rows = 2 },
    { "x" .. (" "):rep(200) .. "x", ".-%s+$", rows = 3 }, -- has lumps
    { ("a"):rep(99) .. "bab", "(a+).-b%1b", rows = 0 },
    { ("a"):rep(300), "[" .. ("x"):rep(600) .. "a]+b", rows = 0 },
  } do
    it("for " .. case[2]:sub(1, 20), function()
      assert.equal(case.rows, compare(case[1], case[2], 10000, 99))
    end)
  end
end)

describe("slow patterns take the steps that semantics 6 always took", function()
  for _, case in ipairs {
    { "n = #s:match '^(.-)%s*$'", 2412, 13925 },
    { "n = #s:gsub('[%s_]+x', '%0%0')", 2420, 16708 },
    { "n = #s:gsub('%b x', '')", 2404, 5436 },
    { "n = #s:gsub(' +x', ('z'):rep(2 ^ 19))", 2099556, 112158 }, -- two passes
    { "n = #s:gsub(' +x', function() return s:find ' -z' end)", 2412, 58013 },
    { "for at in s:gmatch ' +()x' do n = n + at + s:find ' -x' end",
      8438, 34321 },
    { "pcall(s.find, s, ' +x[') n = s:sub(9):find ' +x'", 594, 5900 },
  } do
    it(case[1], function()
      local rig = Rig.new([[local atomic = require "raft.atomic"
        function S.command:run(s)
          local n, before = 0, atomic.steps()
          ]] .. case[1] .. [[
          return { n, atomic.steps() - before }
        end]])
      assert.same({ case[2], case[3] },
        rig:run("run", ((" "):rep(600) .. "y x"):rep(4)))
      rig.machine:close()
    end)
  end
end)
