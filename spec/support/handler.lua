-- SPDX-License-Identifier: MIT
--
-- handler.lua - the output handler of busted that scripts/test uses.
--
-- It prints the plain output, the slowest specs and files, and one line of
-- counts:
--
--   specs: 120 passed, 0 failed, 2 pending
--
-- A run without that line has crashed. The exit code of busted is not enough:
-- it is the number of failures, so 256 failures give 0.

local busted = require "busted"
local plain = require "busted.outputHandlers.plainTerminal"

local SLOW = 1 -- seconds; slower specs are listed
local SHOWN = 25

local function by_duration(a, b)
  return a.duration > b.duration
end

return function (options)
  local handler = plain(options)
  local slow, files = {}, {}

  local function file_end(element)
    if element.duration and element.duration > SLOW then
      files[#files + 1] = { duration = element.duration, name = element.name }
    end
    return nil, true
  end

  local function test_end(element)
    if element.duration and element.duration > SLOW then
      slow[#slow + 1] = { duration = element.duration,
        name = handler.getFullName(element) }
    end
    return nil, true
  end

  local function suite_end()
    for _, list in ipairs { files, slow } do
      table.sort(list, by_duration)
      for i = 1, math.min(#list, SHOWN) do
        print(("slow: %5.1f s  %s"):format(list[i].duration, list[i].name))
      end
    end
    print(("specs: %d passed, %d failed, %d pending"):format(
      handler.successesCount, handler.failuresCount + handler.errorsCount,
      handler.pendingsCount))
    io.stdout:flush()
    return nil, true
  end

  busted.subscribe({ "test", "end" }, test_end)
  busted.subscribe({ "file", "end" }, file_end)
  busted.subscribe({ "suite", "end" }, suite_end)
  return handler
end
