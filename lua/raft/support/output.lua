-- SPDX-License-Identifier: MIT
--
-- output.lua - writes the output files of luaraft's subcommands.
--
-- A mistyped command must not destroy a source file. So an existing file is
-- replaced only if it holds output of the same kind, such as an earlier HTML
-- report. When luaraft chooses a file name itself, it picks an unused name.
--
-- The name "-" means standard output. Pipes and devices are written to, and
-- links are followed; neither is ever replaced.

local core = require "raft.core"

local output = {}

-- Bytes read from an existing file to recognise its kind.
local HEAD_BYTES = 65536
local MAX_LINKS = 40 -- as in Linux

-- Maps each kind of output file to its name in messages, and to a function that
-- recognises such a file by its first bytes.
local KINDS = {
  page = { "a page of luaraft", function (text)
    return text:find('<html lang="en" data-theme="light">', 1, true)
  end },
  schedule = { "a recorded schedule", function (text)
    return text:find '^local raft = require "raft"%s+return raft.scenario {\n'
      and text:find("\n  schedule = {", 1, true)
      or text:find '^local raft = require "raft"%s+%-%- Recorded by its seed'
  end },
  history = { "a history", function (text)
    return text:find '^%s*%[?%s*{' and text:find("process", 1, true)
      and text:find("type", 1, true)
  end },
  records = { "JSON lines", function (text)
    return text:find '^%s*{"'
  end },
  junit = { "a JUnit report", function (text)
    return text:find "^<%?xml[^>]*>%s*<testsuite"
  end },
  tap = { "a TAP report", function (text)
    return text:find "^TAP version %d"
  end },
  lcov = { "a tracefile of LCOV", function (text)
    return text:find "^TN:" or text:find "^SF:"
  end },
  metrics = { "metrics", function (text)
    return text:find "^# HELP raft_"
  end },
  backup = { "a backup", function (text)
    return text:sub(1, 8) == "luasnap\0"
  end },
  -- The kind "own" may overwrite any file. Use it only in directories that
  -- belong to luaraft.
  own = { "a file", function ()
    return true
  end },
}

-- Reads a whole file, or only its first 'bytes' bytes. Returns nil and a
-- message if it cannot be opened.
local function read(path, bytes)
  local file, message = io.open(path, "rb")
  if not file then
    return nil, message
  end
  local text
  text, message = file:read(bytes or "*a")
  file:close()
  return text or "", message
end

--- Returns whether a path names standard output, as "-" and /dev/stdout do.
---@param path string
---@return boolean
function output.is_stdout(path)
  local what, id = core.file_look(path)
  return path == "-"
    or what ~= nil and id == select(2, core.file_look "/dev/stdout")
end

--- Returns the name to which a new file must be renamed in order to replace
--- 'path': the end of its chain of links. Returns nil if 'path' can only be
--- written to, as a pipe or a device.
---@param path string
---@return string?
function output.target(path)
  local what, id = core.file_look(path)
  if what == "other" or output.is_stdout(path) then
    return nil
  end
  for _ = 0, MAX_LINKS do
    local link = core.file_link(path)
    if not link then -- a link in /dev/fd may lead to a file that has no name
      return id == select(2, core.file_look(path)) and path or nil
    end
    path = (link:find "^/" and "" or path:match "^(.-)[^/]*$") .. link
  end
  return nil
end

--- Returns whether output of this kind may be written to a path. Subcommands
-- also call this before a long run, so that they do not learn only at the end
-- that they cannot save the result.
---@param path string
---@param kind string a key of KINDS: "page", "schedule", "history", …
---@param inputs string[]? files that the same command reads, and that it must
--- not overwrite
---@return boolean? ok
---@return string? message
function output.check(path, kind, inputs)
  if path == "-" then
    return true
  end
  local what, id = core.file_look(path)
  for _, input in ipairs(inputs or {}) do
    if what and select(2, core.file_look(input)) == id then
      return nil, ("%s: this command reads it: expected another name for %s")
        :format(path, KINDS[kind][1])
    end
  end
  if what ~= "file" or kind == "own" or output.is_stdout(path) then
    return true -- no file, or a device; opening a directory fails later
  end
  local text, message = read(path, HEAD_BYTES)
  if not text then
    return nil, message
  elseif text ~= "" and not KINDS[kind][2](text) then
    return nil, ("%s: it exists and is not %s: choose another name, or remove"
      .. " it first"):format(path, KINDS[kind][1])
  end
  return true
end

-- Returns an iterator over a list of strings. If 'chunks' is already an
-- iterator, it is returned unchanged.
local function each(chunks)
  local at = 0
  return type(chunks) == "function" and chunks or function ()
    at = at + 1
    return chunks[at]
  end
end

--- Writes an output file. An existing file is replaced only if it is of the
-- same kind.
---@param path string
---@param kind string a key of KINDS
---@param chunks string[]|fun(): string? the text, in parts
---@return boolean? ok
---@return string? path on failure: the error message
function output.write(path, kind, chunks)
  ---@type any, string?
  local ok, message = output.check(path, kind)
  if not ok then
    return nil, message
  end
  -- Opening standard output again would write over what is there already.
  ---@type file*?
  local file = io.stdout
  if not output.is_stdout(path) then
    file, message = io.open(path, "wb")
  end
  if not file then
    return nil, message
  end
  for chunk in each(chunks) do
    ok, message = file:write(chunk)
    if not ok then
      break
    end
  end
  local closed, why = (file == io.stdout and file.flush or file.close)(file)
  if not ok or not closed then
    return nil, ("%s: %s"):format(path, message or why)
  end
  return true, path
end

-- Adds a number to a file name, so that "a/fail.lua" becomes "a/fail-2.lua".
local function numbered(path, number)
  local stem, extension = path:match "^(.*[^/])(%.[^./]+)$"
  return ("%s-%d%s"):format(stem or path, number, extension or "")
end

--- Writes a text to a new file: to the first of a.lua, a-2.lua, a-3.lua, … that
-- does not exist. If one of them already has the same text, nothing is written.
---@param path string the first name: "a.lua"
---@param text string
---@param number integer? the first number to try; default 1: the name itself
---@return string? path of the file with the text
---@return string? message
---@return boolean? is_new the file was written now
function output.create(path, text, number)
  number = number or 1
  while true do
    local name = number == 1 and path or numbered(path, number)
    local ok, message, code = core.file_create(name)
    if ok then
      ok, message = output.write(name, "own", { text })
      return ok and name or nil, message, true
    elseif code ~= "exists" then
      return nil, message
    elseif core.file_look(name) == "file" and read(name) == text then
      return name
    end
    number = number + 1
  end
end

--- Writes a result to a path that the user gave. If the file already holds a
--- different result, the old one is kept under a numbered name such as a-2.lua.
---@param path string
---@param kind string a key of KINDS
---@param write fun(): boolean?, string? writes the result to the path
---@return boolean? ok
---@return string? message the error; or a text that tells the user where the
--- earlier result is, "" if there is none
function output.keep(path, kind, write)
  local ok, message = output.check(path, kind)
  local before = ok and output.target(path) and read(path) or ""
  local earlier, is_new
  if before ~= "" then
    earlier, message, is_new = output.create(path, before, 2)
    ok = earlier ~= nil
  end
  if ok then
    ok, message = write()
  end
  if not ok then
    return nil, message
  elseif earlier and read(path) == before then
    if is_new then
      os.remove(earlier) -- the new result is equal to the earlier one
    end
    earlier = nil
  end
  return true, earlier and (" (the earlier one: %s)"):format(earlier) or ""
end

--- Replaces a file atomically: other processes read either the old text or the
-- new one. A device such as /dev/stdout is written to, not replaced.
---@param path string
---@param kind string a key of KINDS
---@param text string
---@return boolean? ok
---@return string? message
function output.swap(path, kind, text)
  local target = output.target(path)
  if not target then
    return output.write(path, kind, { text })
  end
  local new = target .. ".new"
  local ok, message = output.check(path, kind)
  if ok then
    ok, message = output.write(new, kind, { text })
  end
  if ok then
    ok, message = os.rename(new, target)
    if not ok then
      os.remove(new)
      -- Some versions of Lua put the name of the new file before the reason.
      message = path .. ": " .. tostring(message):gsub("^.*: ", "")
    end
  end
  return ok and true or nil, message
end

return output
