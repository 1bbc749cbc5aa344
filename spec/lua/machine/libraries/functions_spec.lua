-- SPDX-License-Identifier: MIT
--
-- package, os.date, os.time and string.pack in the sandbox.

local workshop = require "spec.support.workshop"

local function open(body, top)
  local machine = assert(workshop.open(workshop.around(body, top)))
  return function(command)
    return assert(machine:apply { { command = command } })[1].value
  end
end

describe("package", function()
  it("stays nil for a file that only tests for it", function()
    assert.same({ true, true },
      open("return { is_inside, not rawget(_G, 'os') }",
        "local is_inside = not package ")())
  end)

  it("exists for a file that needs it, at no cost in steps", function()
    local atomic = " local atomic = require 'raft.atomic' "
    local body = "return separator:upper() .. atomic.steps()"
    local needs = " local separator = package.config:sub(1, 1) "
    local expected = open(body, atomic .. "local separator = '/' ")()
    assert.equal(expected, open(body, atomic .. needs)())
    assert.equal(expected, open(body, needs .. atomic)())
  end)

  it("is not made by a call", function()
    assert.is_true(open "pcall(require, 'package') return not package" ())
  end)

  it("is nil again when raft.atomic loads the file anew", function()
    assert.is_true(open("return was_nil",
      "local was_nil = not package require 'package' require 'raft.atomic' ")())
  end)

  it("lets a file load a module twice", function()
    assert.equal(2, open("return count", [[
      local count = 0
      function package.preload.a() count = count + 1 end
      require "a" package.loaded.a = nil require "a" ]])())
  end)

  it("has no path of this host in the error of a module", function()
    for level = 2, 8 do
      local message = open("return message", [[
        function package.preload.broken() error("no", ]] .. level .. [[) end
        local _, message = pcall(require, "broken")]])()
      assert.matches("no$", message)
      assert.not_matches("loading%.lua", message)
    end
  end)

  it("takes modules while the file loads, and nothing later", function()
    local call = open([[
      if command then package.loaded.c = 3 end
      return { require "a", require "b", package.loaded.os == require "os",
        rawget(_G, "warn") == warn }]], [[
      require "package"
      package.path = "./?.lua;" .. package.path
      package.preload.a = function() return 1 end
      package.preload.b = function(name) package.loaded[name] = 2 end
      require "a" require "b" ]])
    assert.same({ 1, 2, true, true }, call())
    assert.matches("only at the top of a file", call(true))
  end)
end)

describe("os.date and os.time", function()
  it("carry fields that are out of range", function()
    assert.equal("2024-02-29 11:59:00 UTC", workshop.value [[os.date("%F %T %Z",
      os.time { year = 2025, month = "-9", day = 0, min = -1 } + 0.9)]])
  end)

  it("take steps for a long format", function()
    assert.matches("^more than %d+ steps", open(
      "raft.atomic.limit(500) return os.date(command, 0)",
      "require 'raft.atomic' ")(("%c"):rep(100)))
  end)

  it("leave a table as it was after a rollback", function()
    local call = open("if command then os.time(t) error() end return t",
      "require 'raft.atomic' local t = { year = 2020, month = 13, day = 1 } ")
    call(true)
    assert.same({ year = 2020, month = 13, day = 1 }, call())
  end)
end)

describe("string.pack", function()
  if _VERSION == "Lua 5.1" then
    it("is nil where Lua lacks it", function()
      assert.is_true(workshop.value "string.pack == nil")
    end)
    return
  end

  it("has the same bytes on every host", function()
    local one, nan = "\1\0\0\0\0\0\0\0", "\0\0\0\0\0\0\248\127"
    assert.equal(one:rep(4) .. nan:rep(2) .. one .. "a", workshop.value
      "string.pack('>=!blLTdds', 1, 1, 1, 1, 0/0, -(0/0), 'a')")
  end)

  it("takes steps for what it makes", function()
    local call = open([[
      local text = ("x"):rep(64000)
      raft.atomic.limit(500)
      return string[command]("c64000", command == "pack" and "" or text)]],
      "require 'raft.atomic' ")
    assert.matches("^more than %d+ steps", call "pack")
    assert.matches("^more than %d+ steps", call "unpack")
  end)
end)
