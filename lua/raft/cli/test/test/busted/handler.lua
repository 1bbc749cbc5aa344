-- SPDX-License-Identifier: MIT
--
-- handler.lua - an output handler for busted. It writes to descriptor 3, where
-- no spec prints. A record is a kind, a file, a name and a text. A NUL ends
-- each of them.

return function(options)
  local busted = require "busted"
  local handler = require "busted.outputHandlers.base"()
  local results = assert(io.open("/dev/fd/3", "w"))
  io.stdout:setvbuf "line" -- a remark on stderr then begins a line

  local function write(...)
    for _, field in ipairs { ... } do
      results:write((tostring(field):gsub("[^\1-\255]", "?")), "\0")
    end
    results:flush()
    return nil, true -- other subscribers get the event too
  end

  local function on_failure(element, _, message)
    if not element.descriptor then -- busted has found no file
      return write(options.arguments[1], "", "busted", tostring(message))
    end
    local file = element
    while file.descriptor ~= "file" and busted.parent(file) do
      file = busted.parent(file)
    end
    return write("failed", file.name or "", handler.getFullName(element),
      tostring(message))
  end

  busted.subscribe({ "failure" }, on_failure)
  busted.subscribe({ "error" }, on_failure)
  busted.subscribe({ "exit" }, function()
    return write("passed", "", "", handler.successesCount)
  end)
  return handler
end
