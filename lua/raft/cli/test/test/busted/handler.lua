-- SPDX-License-Identifier: MIT
--
-- handler.lua - an output handler for busted. It writes to descriptor 3, where
-- no spec prints. A record is a kind, a file, a name and a text. A NUL ends
-- each of them.

return function(options)
  local busted = require "busted"
  local handler = require "busted.outputHandlers.base"()
  local results = assert(io.open("/dev/fd/3", "w"))
  local path = require "pl.path" -- busted needs it too
  local folder, has_run = path.currentdir(), {} -- a spec may leave the folder
  io.stdout:setvbuf "line" -- a remark on stderr then begins a line

  local function write(...)
    for _, field in ipairs { ... } do
      results:write((tostring(field):gsub("[^\1-\255]", "?")), "\0")
    end
    if ... ~= "ran" then -- another record follows
      results:flush()
    end
    return nil, true -- other subscribers get the event too
  end

  local function file_of(element)
    while element.descriptor ~= "file" and busted.parent(element) do
      element = busted.parent(element)
    end
    return element.name or ""
  end

  local function on_failure(element, _, message)
    if not element.descriptor then -- busted has found no file
      return write(options.arguments[1], "", "busted", tostring(message))
    end
    local file = file_of(element)
    write("ran", path.join(folder, file), file, "")
    return write("failed", file, handler.getFullName(element),
      tostring(message))
  end

  -- These records wait for the end, since pool.lua keeps only so many pieces.
  busted.subscribe({ "test", "end" }, function(element, _, status)
    if status == "success" then
      has_run[file_of(element)] = true
    end
    return nil, true
  end)
  busted.subscribe({ "failure" }, on_failure)
  busted.subscribe({ "error" }, on_failure)
  busted.subscribe({ "exit" }, function()
    for file in pairs(has_run) do
      write("ran", path.join(folder, file), file, "")
    end
    return write("passed", "", "", handler.successesCount)
  end)
  return handler
end
