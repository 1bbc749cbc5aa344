-- SPDX-License-Identifier: MIT
--
-- user_line.lua - finds the line in a user's file that caused an error.
--
-- Scenarios, models and drivers are user code, so a stack can mix user frames
-- and luaraft frames. An error message should point to the innermost user
-- frame.

local user_line = {}

local getinfo, pairs, rawget, type = debug.getinfo, pairs, rawget, type

-- The maximum number of stack levels to search. Searching the whole stack of an
-- infinite recursion would be slow.
local LEVELS = 250

--- The prefix, such as "@lua/raft/", that identifies luaraft's own functions in
-- the field 'source' of debug.getinfo.
user_line.prefix = getinfo(1, "S").source:match("^(.*/)internal/support/")
  or "@raft/"

-- Returns whether a function belongs to luaraft.
local function is_ours(info)
  return info.source:sub(1, #user_line.prefix) == user_line.prefix
end

local function info_at(thread, level)
  if thread then
    return getinfo(thread, level, "Sl")
  end
  return getinfo(level + 2, "Sl") -- skips this function and its caller
end

--- Returns the innermost line of user code on the stack.
---@param thread thread? a suspended or dead coroutine; default: the current one
---@return string? place "file.lua:12: "; nil: the stack has no user code
function user_line.place(thread)
  for level = 0, LEVELS do
    local info = info_at(thread, level)
    if not info then
      return nil
    elseif info.currentline > 0 and not is_ours(info) then
      return ("%s:%d: "):format(info.short_src, info.currentline)
    end
  end
end

local function pass_on(...)
  return ...
end

--- Calls a user's function, and returns its results. If that ends in a tail
--- call, this frame tells user_line.caller that user code has made it.
---@param fn function
---@return any ...
function user_line.call(fn, ...)
  return pass_on(fn(...))
end

--- Returns the line that has called the running function, if that is user code.
---@param fallback string if a tail call has left no caller on the stack
---@return string? place
function user_line.caller(fallback)
  for level = 3, LEVELS do
    local info = getinfo(level, "Slf")
    if not info or info.func == user_line.call then
      return user_line.place() or fallback
    elseif info.currentline > 0 then
      return not is_ours(info)
        and ("%s:%d: "):format(info.short_src, info.currentline) or nil
    end
  end
end

--- Returns the file of the innermost user code on the stack. Unlike in
--- user_line.place, a long name is not shortened.
---@return string? path
function user_line.file()
  for level = 0, LEVELS do
    local info = info_at(nil, level)
    if not info then
      return nil
    elseif info.currentline > 0 and not is_ours(info) then
      return info.source:match "^@(.*)"
    end
  end
end

--- Returns the line where a function is defined.
---@param fn any
---@return string place "file.lua:12: "; "" if fn is not a Lua function
function user_line.function_place(fn)
  local info = type(fn) == "function" and getinfo(fn, "S")
  return info and info.what ~= "C"
    and ("%s:%d: "):format(info.short_src, info.linedefined) or ""
end

--- Raises an error that names the innermost line of user code.
---@param message string
function user_line.raise(message)
  error((user_line.place() or "") .. message, 0)
end

-- Returns whether a message begins with a source location inside luaraft. Lua
-- may have replaced the start of a long file name by "...", as in
-- "...tree/share/lua/5.1/raft/scenario.lua:62: ".
local function begins_with_ours(text)
  local dir = text:match("^([^\n]-/)[^/\n]*:%d+: ")
  local cut = dir and dir:match("^%.%.%.(.+)")
  if cut then
    -- The shortened name starts somewhere inside user_line.prefix, so it is
    -- compared with each suffix of that prefix.
    for size = math.min(#cut, #user_line.prefix), #"/raft/", -1 do
      if cut:sub(1, size) == user_line.prefix:sub(-size) then
        return true
      end
    end
    return false
  end
  return text:sub(1, #user_line.prefix - 1) == user_line.prefix:sub(2)
end

-- Removes a leading "file:line: " from a message if it points into luaraft.
local function without_ours(thread, text)
  if begins_with_ours(text) then
    return (text:gsub("^[^\n]-:%d+: ", ""))
  end
  for level = 0, LEVELS do
    local info = getinfo(thread, level, "Sl")
    local head = info and info.short_src .. ":"
    if not info then
      break
    elseif is_ours(info) and text:sub(1, #head) == head then
      return (text:sub(#head + 1):gsub("^%d+: ", ""))
    end
  end
  return text
end

-- Returns the "file.lua:12: " at the beginning of a text, or nil. The file name
-- must not contain ": ". Otherwise the network address in
-- "connect: 10.0.0.1:7000: refused" would be taken for a source location.
local function place_before(text)
  local place = text:match("^[^\n]-:%d+: ")
  return place and not place:find(": .") and place or nil
end

--- Formats the error that ended a coroutine as one line of text. It begins with
-- the file and line number in the user's code: "file.lua:12: ".
---@param thread thread
---@param text string the error message
---@param fallback string? location to report if the stack has no user code
---@return string
function user_line.explain(thread, text, fallback)
  text = without_ours(thread, text)
  if not place_before(text) then
    text = (user_line.place(thread) or fallback or "") .. text
  end
  local place = place_before(text)
  if place and text:sub(#place + 1, 2 * #place) == place then
    -- On some VMs, coroutine.wrap adds the same location a second time.
    text = text:sub(#place + 1)
  end
  return (text:gsub("[\r\n]+", " "))
end

-- Maps each wrapper made by user_line.wrap to the object that it wraps. Keys
-- and values are both weak. Lua 5.1 has no ephemeron tables, so with strong
-- values it would never collect an object that refers to its own wrapper. While
-- a wrapper exists, the closures in its metatable keep the object alive.
local objects = setmetatable({}, { __mode = "kv" })

--- Returns the object behind a wrapper from user_line.wrap. Any other value is
-- returned unchanged.
function user_line.unwrap(wrapper)
  return objects[wrapper] or wrapper
end

--- Makes a wrapper through which user code sees the methods of an object, but
-- not its fields. Reading a field or setting one raises an error at the line
-- that does it. Code of luaraft can access the fields.
---@param what string the object's name in error messages: "cluster"
---@param object table
---@return table wrapper
function user_line.wrap(what, object)
  local wrapper = setmetatable({}, {
    __index = function(_, key)
      if rawget(object, key) ~= nil and not is_ours(getinfo(2, "S")) then
        user_line.raise(('%s has no "%s"'):format(what, tostring(key)))
      end
      return object[key]
    end,
    __metatable = what,
    __newindex = function(_, key, value)
      if not is_ours(getinfo(2, "S")) then
        user_line.raise(("%s: its fields cannot be set, got '%s': use a local"
          .. " variable"):format(what, tostring(key)))
      end
      object[key] = value
    end,
  })
  objects[wrapper] = object
  return wrapper
end

--- Raises an error if a method has got too many arguments.
---@param what string the object's name
---@param name string the method's
---@param most number? nil: it takes any number
---@param count integer
function user_line.check_count(what, name, most, count)
  if most and count > most then
    user_line.raise(("%s:%s: expected at most %d argument%s, got %d"):format(
      what, name, most, most == 1 and "" or "s", count))
  end
end

--- Adds checks to each method of a class. The method then accepts a wrapper
-- from user_line.wrap as 'self', and raises an error if the user wrote a dot in
-- place of the colon, or passed too many arguments.
---@param what string the object's name in error messages: "cluster"
---@param class table<string, function>
---@param most table<string, integer>? the maximum argument count of each
--- method; a method that is not in the table takes any number
function user_line.check_calls(what, class, most)
  for name, method in pairs(class) do
    class[name] = type(method) ~= "function" and method
      or function(self, ...)
        if getmetatable(self) ~= what then
          user_line.raise(("%s.%s: expected a colon, %s:%s(…), got a dot")
            :format(what, name, what, name))
        end
        user_line.check_count(what, name, most and most[name], select("#", ...))
        return method(objects[self] or self, ...)
      end
  end
end

--- Makes a function for __index that raises an error for an unknown name, and
-- suggests a similar one.
---@param what string the table's name in error messages: "raft.nemesis"
---@param names table<string, any> the names that exist
---@return fun(t: table?, key: any): nil
function user_line.strict(what, names)
  local messages = require "raft.internal.support.messages"
  return function(_, key)
    if type(key) ~= "string" then
      return nil
    end
    local list = {}
    for name in pairs(names) do
      list[#list + 1] = name
    end
    table.sort(list)
    local near = messages.nearest(key, list)
    user_line.raise(('%s has no "%s"%s'):format(what, key,
      near and (', did you mean "%s"?'):format(near) or ""))
  end
end

return user_line
