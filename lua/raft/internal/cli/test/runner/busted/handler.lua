-- SPDX-License-Identifier: MIT
--
-- handler.lua - an output handler for busted. It writes to descriptor 3, where
-- no spec prints. A record is a kind, a file, a name and a text. A NUL ends
-- each of them. The last record lists the files of which a test has run, and
-- in place of a name the other files that busted has loaded.

return function(options)
  local busted = require "busted"
  local handler = require "busted.outputHandlers.base"()
  local results = assert(io.open("/dev/fd/3", "w"))
  local path = require "pl.path" -- busted needs it too
  -- A .busted may choose another directory, and a spec may leave that.
  local dir, has_run = path.currentdir(), {}
  local top = os.getenv "LUARAFT_BUSTED_TOP" -- before a spec can stub that
  io.stdout:setvbuf "line" -- a remark on stderr then begins a line

  local function write(...)
    for _, field in ipairs { ... } do
      results:write((tostring(field):gsub("[^\1-\255]", "?")), "\0")
    end
    results:flush()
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
    has_run[file_of(element)] = true
    return write("failed", file_of(element), handler.getFullName(element),
      tostring(message))
  end

  busted.subscribe({ "file", "start" }, function(element)
    has_run[element.name] = has_run[element.name] or false
    return nil, true
  end)
  busted.subscribe({ "test", "end" }, function(element, _, status)
    if status == "success" then
      has_run[file_of(element)] = true
    end
    return nil, true
  end)
  busted.subscribe({ "failure" }, on_failure)
  busted.subscribe({ "error" }, on_failure)
  busted.subscribe({ "exit" }, function()
    local files, idle = {}, {}
    for file, ran in pairs(has_run) do
      table.insert(ran and files or idle,
        path.relpath(path.join(dir, file), top))
    end
    table.sort(files)
    return write("passed", table.concat(files, "\1"), table.concat(idle, "\1"),
      handler.successesCount)
  end)
  return handler
end
