-- SPDX-License-Identifier: MIT
--
-- Under raft.atomic, patterns have the results and errors of this Lua, and slow
-- ones run out of steps.

local Rig = require "spec.services.rig"
local helper = require "spec.support.helper"
local workshop = require "spec.support.workshop"

-- Runs inside and outside the sandbox. It shows all results and callbacks.
local SHOW = [[
local seen
local function note(...)
  for i = 1, select("#", ...) do
    local value = select(i, ...)
    seen[#seen + 1] = type(value) .. " " .. tostring(value)
  end
  seen[#seen + 1] = ";"
  return ...
end
local LONG = ("0123456789"):rep(30000)
local VALUES = { a = "<%1>", b = false, ab = 1.5, " ", 2, ["1"] = {}, c = true }
local REPLACEMENTS = {
  table = VALUES, call = function(...) return VALUES[note(...)] end,
  long = function(...) note(...) return #seen % 3 > 0 and #seen .. LONG end,
}
local function run(name, s, pattern, third, fourth)
  if name == "gmatch" then
    local next_match = string.gmatch(s, pattern, third)
    while note(next_match()) do end
    note(next_match())
  elseif name == "gsub" then
    note(string.gsub(s, pattern, REPLACEMENTS[third] or third, fourth))
  elseif name == "find" then
    note(string.find(s, pattern, third, fourth))
  else
    note(string.match(s, pattern, third))
  end
end
return function(c)
  seen = {}
  note(pcall(run, c.name, c.subject, c.pattern, c.third, c.fourth))
  local text = table.concat(seen, "|")
  if #text > #LONG then -- too long for an answer
    text = #text .. text:gsub("0123456789", "")
  end
  return text
end]]

local BYTES = { "a", "a", "a", "b", "b", "c", " ", " ", "1", "A", "(", ")", "]",
  "-", "^", "%", "\0", "\n", "\200", "$", "g", "z" }
local SINGLES = { "a", "a", "b", ".", ".", " ", "%a", "%s", "%S", "%w", "%W",
  "%d", "%p", "%z", "%g", "%%", "%(", "[ab]", "[^a]", "[a-c]", "[%s%d]", "[]]",
  "[^]a]", "[a-]", "[%a-z]", "[ -%%]", "[b-\255]", "[%]a]", "[%%%]]" }
local OTHERS = { "()", "%b()", "%baa", "%f[%w]", "%f[^a]", "%f[%z]", "%1",
  "%2" }
local DAMAGE = { "(", ")", "[", "]", "[^", "%", "%b", "%f", "%0", "^", "$", "*",
  "+", "-", "?", "\0", "a", "b" }
local QUANTIFIERS = { "", "", "*", "+", "-", "?" }
local TEMPLATES = { "x", "yz", "%0", "%0", "%1", "%1", "%2", "%%", "%", "\0" }

local function text_of(random, parts, most)
  local text = ""
  for _ = 1, random:integer(0, most) do
    text = text .. random:pick(parts)
  end
  return text
end

local function items_of(random, most)
  local text = ""
  for _ = 1, random:integer(0, most) do
    if random:one_in(4) then
      text = text .. "(" .. items_of(random, 2) .. ")"
    elseif random:one_in(6) then
      text = text .. random:pick(OTHERS)
    elseif random:one_in(12) then
      text = text .. text_of(random, DAMAGE, 5)
    else
      text = text .. random:pick(SINGLES) .. random:pick(QUANTIFIERS)
    end
  end
  return text
end

local function case_of(random)
  local case = { name = random:pick { "find", "match", "gmatch", "gsub" },
    subject = text_of(random, BYTES, 12),
    pattern = random:pick { "", "", "^" } .. items_of(random, 4)
      .. random:pick { "", "", "", "$" } }
  if random:one_in(8) then
    case.pattern = text_of(random, BYTES, 3)
  end
  if case.name == "gsub" then
    case.third = random:pick { "table", "call", text_of(random, TEMPLATES, 3) }
  elseif random:one_in(2) then
    case.third = random:integer(-14, 14)
  end
  if random:one_in(5) then
    case.fourth = random:integer(-1, 3)
  end
  if random:one_in(20) then
    case[random:pick { "subject", "pattern", "third", "fourth" }]
      = random:pick { true, false, 1, 1.5, "2", "x" }
  end
  return case
end

describe("patterns under raft.atomic equal Lua's", function()
  local show = assert((rawget(_G, "loadstring") or load)(SHOW, "=show"))()
  local rig
  before_each(function()
    rig = Rig.of(assert(workshop.open(workshop.around("return show(command)",
      ('require "raft.atomic" local show = load(%q, "=show")()')
        :format(SHOW)))))
  end)
  after_each(function()
    rig.machine:close()
  end)

  local function compare(case)
    local expected, got, message = show(case), rig:apply { command = case }
    if expected ~= got then
      assert.same({ case, expected }, { case, got or message })
    end
  end

  it("for random patterns", function()
    helper.check(20, function(random)
      for _ = 1, 500 do
        compare(case_of(random))
      end
    end)
  end)

  it("for each class and byte", function()
    local all = ""
    for byte = 0, 255 do
      all = all .. string.char(byte)
    end
    for name in all:gmatch "." do
      compare { name = "gsub", subject = all, pattern = "%" .. name,
        third = "" }
    end
  end)

  it("at the limits of captures and of depth", function()
    -- Lua 5.1 has no limit of depth, but its sandbox has.
    local deepest = pcall(string.find, "", (".-"):rep(300))
      and _VERSION == "Lua 5.1" and 200 or 201
    for _, item in ipairs { "a?", "a-", "b*", "b?", "a+,", "a?a,", "()", "(.)" }
    do
      for _, count in ipairs { 32, 33, 199, 200, deepest } do
        compare { name = "find", pattern = "^" .. item:rep(count),
          subject = (item:find "," and "a," or "a"):rep(300) }
      end
    end
  end)

  it("for a result that is measured before it is built #slow", function()
    for _, pattern in ipairs { "%a", "a*", "", "()b?", "^.*" } do
      for _, third in ipairs { "long", ("0123456789"):rep(30000) .. "%1%0" } do
        for _, most in ipairs { 4, 99 } do
          compare { name = "gsub", subject = "ab aab, c abba.",
            pattern = pattern, third = third, fourth = most }
        end
      end
    end
    compare { name = "gsub", subject = "<" .. ("0123456789"):rep(999) .. ">",
      pattern = "%d+", third = ("%0,"):rep(300) }
  end)
end)

describe("a pattern under raft.atomic", function()
  local function run(body, semantics)
    local rig = Rig.of(assert(workshop.open(workshop.around(
      "atomic.limit(1500) " .. body .. " return 'fits'", [[
      local atomic = require "raft.atomic"
      local s = "a" .. (" "):rep(3000) .. "b"
      local set, empties = "[" .. ("x"):rep(3000) .. " ]", ("%1"):rep(3000)]]),
      { semantics = semantics })))
    local answer, message = rig:run()
    rig.machine:close()
    return answer or message
  end

  for _, body in ipairs {
    "s:match '^%s*(.-)%s*$'", "s:find '%s+$'", "s:gsub('%s+$', '')",
    "for _ in s:gmatch ' -x' do end", "s:find '%b x'", "s:find '.*x'",
    "s:sub(1, 600):find '( +)%1x'", "s:find(set .. '+')", "s:find('%f' .. set"
    .. " .. 'x')", "s:gsub('(x?)', empties)", "pcall(s.find, s, '%s+$')",
    "s:find('^a' .. (' ?'):rep(20) .. 'x')",
  } do
    it("runs out of steps from semantics 6 on: " .. body, function()
      assert.matches("^more than %d+ steps", run(body, 6))
      assert.equal("fits", run(body, 5))
    end)
  end

  it("takes no more steps once gmatch has ended", function()
    assert.equal("fits", run "local f = s:gmatch 'x' for _ = 1, 99 do f() end")
  end)

  it("pays once for a gsub that it measures first", function()
    local rig = Rig.new [[local atomic = require "raft.atomic"
      local s, long = "y" .. ("x"):rep(999), ("z"):rep(2 ^ 21)
      function S.command:steps(is_long)
        local before = atomic.steps()
        s:gsub("x*y", is_long and long or "")
        return atomic.steps() - before
      end]]
    assert.equal(2 ^ 21 / 64, rig:run("steps", true) - rig:run("steps", false))
    rig.machine:close()
  end)

  it("fits if it trims as the manual says", function()
    assert.equal("fits", run "s:match('^.*%S', s:find '%S' or 1)")
  end)

  -- Lua's own find would take an hour.
  it("takes linear time for a plain string", function()
    local rig = Rig.new [[require "raft.atomic"
      function S.command:find()
        local part = ("a"):rep(8e6)
        return ((part .. part .. "b"):find(part .. "b", 1, true))
      end]]
    assert.equal(8e6 + 1, rig:run "find")
    rig.machine:close()
  end)

  it("cannot overflow the C stack in init", function()
    assert.matches("stack is full", (select(2, Rig.new [[require "raft.atomic"
      local function f() string.gsub("a", "a", f) end
      function S:init() f() end]])))
  end)
end)
