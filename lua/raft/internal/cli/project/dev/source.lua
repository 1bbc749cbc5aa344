-- SPDX-License-Identifier: MIT
--
-- source.lua - finds the machine of a project, and notices changes of its
-- files. It compares contents, so it does not matter how an editor saves.

local core = require "raft.core"
local files = require "raft.machine.files"
local input = require "raft.internal.support.input"
local ordered = require "raft.ordered"
local rocks = require "raft.machine.rocks"
local version = require "raft.internal.member.upgrade.version"

---@class raft.dev.Source
---@field machine string a file or a module
---@field variables table<string, string>?
---@field renames table<string, string>? until an upgrade has used them
---@field options any for the machine; nil: those in force
---@field path string? of the machine's own file
---@field texts table<string, string|false> by path, as they were last loaded
---@field stamps table<string, string> by path; tells when they were saved
---@field is_broken boolean? they did not load
local Source = {}
Source.__index = Source

local LISTED_MAX = 2000 -- names, in a search for Lua files
local QUIET_US = 100 * 1000 -- files that stay the same so long are complete

--- Lists the Lua files of the current directory that no machine requires.
---@return string[] machines those that load as one
---@return table<string, string> problems why each other does not, by file
function Source.list()
  local names, loaded, is_part, problems = core.file_list "." or {}, {}, {}, {}
  table.sort(names)
  for _, name in ipairs(names) do
    if name:find "^[^.].*%.lua$" and not name:find "_spec%.lua$" then
      local code, message = version.collect({ machine = name }, {})
      if code then
        loaded[#loaded + 1] = name
        for module in pairs(version.decode(code).sources) do
          is_part[module .. ".lua"] = true
        end
      else
        problems[name] = message
      end
    end
  end
  local paths = {}
  for _, name in ipairs(loaded) do
    if not is_part[name] then
      paths[#paths + 1] = name
    end
  end
  for name in pairs(is_part) do
    problems[name] = nil
  end
  return paths, problems
end

--- Returns the only machine of the current directory.
---@return string? file
---@return string? message
function Source.find()
  local paths, problems = Source.list()
  local text = ""
  for _, message in ordered.pairs(problems) do
    text = text .. "\n  " .. message
  end
  if #paths == 1 then
    return paths[1]
  elseif paths[1] then
    return nil, ("expected one machine here, found %s; name one: luaraft dev"
      .. " FILE"):format(table.concat(paths, ", "))
  end
  return nil, "found no machine in this directory; name its file, or make a"
    .. " project: luaraft new DIR" .. text
end

---@param machine string
---@param options any
---@param variables table<string, string>? as for admin:upgrade
---@param renames table<string, string>? likewise
---@return raft.dev.Source
function Source.new(machine, options, variables, renames)
  return setmetatable({ machine = machine, options = options, texts = {},
    stamps = {}, variables = variables, renames = renames }, Source)
end

-- Reads the Lua files in and below a directory, the upper ones first.
---@param dir string with a slash at the end
---@param texts table<string, string|false> receives them
local function read_below(dir, texts)
  local dirs, count = { dir }, 0
  for _, at in ipairs(dirs) do
    for _, name in ipairs(core.file_list(at) or {}) do
      count = count + 1
      if count > LISTED_MAX then
        return
      elseif name:find "^[^.]" then
        local kind = core.file_look(at .. name)
        if kind == "directory" then
          dirs[#dirs + 1] = at .. name .. "/"
        elseif kind == "file" and name:find "%.lua$" then
          texts[at .. name] = input.read(at .. name) or false
        end
      end
    end
  end
end

-- Code that does not load cannot tell which files it requires, so then all
-- files near it count.
---@param is_wide boolean?
---@return table<string, string|false>
function Source:read(is_wide)
  self.path = self.path or files.find(self.machine, package.path)
  local texts = {}
  for path in pairs(self.texts) do
    texts[path] = input.read(path) or false
  end
  if is_wide and self.path then
    texts[self.path] = input.read(self.path) or false
    read_below(files.folder(self.path), texts)
  end
  return texts
end

local function differ(old, new)
  for path, text in pairs(new) do
    if old[path] ~= text then
      return true
    end
  end
  return false
end

--- Returns whether the files differ from those that were last loaded.
---@return boolean
function Source:has_changed()
  return differ(self.texts, self:read(self.is_broken))
end

--- Returns whether a file was saved since the last load, even if unchanged.
---@return boolean
function Source:was_saved()
  for path in pairs(self.texts) do
    if core.file_stamp(path) ~= self.stamps[path] then
      return true
    end
  end
  return false
end

--- Waits until no file is being written.
function Source:settle()
  repeat
    local before = self:read(true)
    core.poll({}, {}, QUIET_US)
  until not differ(before, self:read(true))
end

--- Loads the files.
---@param in_force { code: string? }
---@return string? code an encoded raft.machine.Code
---@return string? message
function Source:load(in_force)
  self.texts = self:read(true)
  local code, message = version.collect({ machine = self.machine,
    machine_options = self.options, variables = self.variables,
    renames = self.renames }, in_force)
  self.is_broken = not (code and self.path) -- it may have appeared just now
  if not code or self.is_broken then
    return code, message
  end
  local sources = version.decode(code).sources
  local beside = files.beside(self.machine, self.path)
  self.texts = { [self.path] = sources[""] }
  for name, text in pairs(sources) do
    if name ~= "" and not name:find "^raft%." then
      local path = files.search(name, beside) or rocks.find(name, self.path)
      self.texts[path or name] = text
    end
  end
  for path in pairs(self.texts) do
    self.stamps[path] = core.file_stamp(path)
  end
  return code
end

return Source
