-- SPDX-License-Identifier: MIT
--
-- What semantics 7 changes, beside what semantics 6 did.

local Project = require "spec.lua.machine.libraries.project"
local probe = require "raft.probe"
local workshop = require "spec.support.workshop"

local ATOMIC = 'local atomic = require "raft.atomic"\n'

-- Returns the result of one command, or why the machine does not load.
local function result(semantics, body, top)
  local machine, message = workshop.open(workshop.around(body, top),
    { semantics = semantics })
  if not machine then
    return message
  end
  local value = assert(machine:apply { {} })[1].value
  machine:close()
  return value
end

describe("semantics 7", function()
  it("loads a chain of 250 modules", function()
    local project = Project.new()
    finally(function() project:remove() end)
    project:put("m0.lua", "return 0")
    for i = 1, 250 do
      workshop.write(("return require 'm%d' + 1"):format(i - 1),
        ("%s/m%d.lua"):format(project.dir, i))
    end
    local machine = assert(probe.machine_open { semantics = 7,
      machine = project:put("main.lua",
        workshop.around("return depth", "local depth = require 'm250'\n")) })
    assert.equal(250, machine:apply { {} }[1].value)
    machine:close()
  end)

  it("hides the lines of the loader, and keeps the machine's own", function()
    local top = [[
      local texts = ""
      for level = 3, 9 do texts = texts .. select(2, pcall(error, "", level))
      end ]]
    assert.matches("raft/machine/", result(6, "return texts", top))
    assert.not_matches("raft/", result(7, "return texts", top))
    assert.matches("^lua_%w+:%d+: own$", result(7, "error 'own'"))
    assert.equal("my/raft/sandbox.lua:1: x",
      result(7, "error('my/raft/sandbox.lua:1: x', 0)"))
  end)

  it("keeps the errors of preloaded modules", function()
    local top = [[require "package"
      function package.preload.blames() error("wrong", 2) end
      function package.preload.again() local _ = require "again" end
      local _, blames = pcall(require, "blames")
      local _, again = pcall(require, "again") ]]
    for semantics = 6, 7 do
      assert.equal("wrong", result(semantics, "return blames", top))
      assert.matches("requires itself", result(semantics, "return again", top))
    end
  end)

  it("has a debug.traceback that returns its message", function()
    local body = [[
      return { select(2, xpcall(error, debug.traceback, "why", 0)),
        debug.traceback(), debug.traceback(coroutine.create(function() end),
          "thread"), debug.traceback { 1 } }]]
    assert.same({ "why", "", "thread", { 1 } }, result(7, body))
    assert.matches("traceback is not in the sandbox", result(6, body))
  end)

  it("gives loadstring to a file that cannot load without it", function()
    local top = "local one = loadstring 'return 1'()\n"
    if _VERSION == "Lua 5.1" then
      assert.equal(1, result(7, "return one", top))
    else
      assert.matches("loadstring", result(7, "return one", top))
    end
    assert.is_true(result(7, "return loadstring == nil",
      "local _ = loadstring or load\n"))
  end)

  it("lets no atomic query remove __mode for good", function()
    local function modes(semantics)
      local machine = assert(workshop.open(ATOMIC .. [[
        local weak = { __mode = "k" }
        local function use(_, fails)
          setmetatable({}, weak)
          local is_weak = getmetatable(setmetatable({}, weak)).__mode
          assert(not fails)
          return is_weak or "strong"
        end
        return { new = function() return { query = use,
          apply = function() return weak.__mode or "gone" end } end }]],
        { semantics = semantics }))
      local seen = { (select(2, machine:query(false))) }
      seen[2] = machine:apply { {} }[1].value
      assert.equal("apply_failed", machine:query(true))
      seen[3] = machine:apply { {} }[1].value
      machine:close()
      return seen
    end
    assert.same({ "strong", "k", "k" }, modes(7))
    assert.same({ "strong", "gone", "gone" }, modes(6))
  end)

  for _, top in ipairs { "", ATOMIC } do
    it("lets no query make a table weak: " .. top, function()
      local machine = assert(workshop.open(top .. [[
        local meta, cache = {}, nil
        local function weak()
          meta.__mode = "v"
          return setmetatable({}, meta)
        end
        local function query() cache = weak() return true end
        local function apply()
          cache = cache or weak()
          cache.entry = {}
          for _ = 1, 100000 do local _ = {} end
          return cache.entry ~= nil
        end
        return { new = function() return { query = query, apply = apply } end }
        ]], { semantics = 7 }))
      finally(function() machine:close() end)
      for _ = 1, 2 do -- the second query finds the metatable in use
        assert.same({ "ok", true }, { machine:query(1) })
        assert.is_true(machine:apply { {} }[1].value)
      end
    end)
  end

  -- Each call passes about 6,400 bytes of s, or copies them.
  for call, least in pairs {
    ["utf8.offset(s, 6400)"] = 800, ["utf8.offset(s, 9999)"] = 800,
    ["utf8.offset(s, -6400)"] = 800, ["utf8.offset(s, -9999, -1)"] = 799,
    ["utf8.codes(s)"] = 903, ["tonumber(s)"] = 800, ["s:match '1'"] = 800,
    ["pcall(error, s)"] = 100,
    ["utf8.offset(s, 2, 3000)"] = 0, ["utf8.offset(s, -1)"] = 0,
    ["s:match('0', 3000)"] = 0,
  } do
    if rawget(_G, "utf8") or not call:find "^utf8" then
      it("takes steps for the bytes of " .. call, function()
        local function steps(semantics)
          return result(semantics, "local before = atomic.steps() " .. call
            .. " return atomic.steps() - before",
            ATOMIC .. "local s = ('0'):rep(6400) .. '1'\n")
        end
        assert.near(least, steps(7) - steps(6), 2)
      end)
    end
  end
end)
