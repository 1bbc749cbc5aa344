-- SPDX-License-Identifier: MIT
--
-- handler.lua - the output handler of busted in a slice of specs. It adds the
-- lines of slice.lua to the plain output.

local busted = require "busted"
local plain = require "busted.outputHandlers.plainTerminal"
local slice = require "scripts.lib.search.slice"

return function (options)
  local handler, path = plain(options), nil

  local function on(event, report)
    busted.subscribe(event, function (...)
      report(...)
      return nil, true
    end)
  end

  -- The text leaves the message out, since ports and paths in it would make
  -- equal failures look different.
  local function failed(element, _, message)
    slice.say("failed", ("%s: %s"):format(path or "cannot load",
      handler.getFullName(element)))
    print(tostring(message))
    io.flush()
  end

  on({ "file", "start" }, function (element)
    path = element.name
  end)
  on({ "test", "end" }, function (_, _, status)
    if status == "success" then
      slice.say("passed", 1)
    end
  end)
  on({ "failure" }, failed)
  on({ "error" }, failed)
  on({ "suite", "end" }, function ()
    slice.say "done"
  end)
  return handler
end
