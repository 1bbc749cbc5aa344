-- SPDX-License-Identifier: MIT
--
-- shortcuts.lua - makes the most frequent assertions cheap when they hold.
--
-- luassert parses the name of an assertion and walks the stack at every call,
-- which is most of the time of a property test. An assertion that does not hold
-- is still passed to luassert, which reports it. scripts/spec loads this file.

local luassert = require "luassert"
local util = require "luassert.util"

local function shortcut(name, argument_count, holds)
  luassert[name] = function (...)
    if select("#", ...) >= argument_count and holds(...) then
      return ...
    end
    return luassert.state()[name](...)
  end
end

shortcut("equal", 2, function (a, b) return a == b end)
shortcut("same", 2, function (a, b) return util.deepcompare(a, b, true) end)
shortcut("is_true", 1, function (value) return value == true end)
shortcut("is_false", 1, function (value) return value == false end)
shortcut("is_nil", 1, function (value) return value == nil end)
shortcut("truthy", 1, function (value) return value end)
shortcut("falsy", 1, function (value) return not value end)
