-- SPDX-License-Identifier: MIT
--
-- plain.lua - loads the code and options of machines that have no sandbox.
--
-- Such code can do anything the process can, so it is never taken from the log.
-- The log stores only hashes, and each member runs its local files. Files are
-- found by hash, not by name, so two versions can share one directory.

local files = require "raft.machine.files"
local input = require "raft.internal.support.input"

local plain = {}

-- ---- sources ---------------------------------------------------------------

-- Finds the file with this hash. Tries 'path', then the Lua files next to it.
---@param host table
---@param path string
---@param hash string
---@return string? text
---@return string? path
local function find_near(host, path, hash)
  local text = input.read(path)
  if text and host.hash(text) == hash then
    return text, path
  end
  local folder = files.folder(path)
  for _, name in ipairs(host.file_list(folder) or {}) do
    text = name:find "%.lua$" and host.file_look(folder .. name) == "file"
      and input.read(folder .. name) or nil
    if text and host.hash(text) == hash then
      return text, folder .. name
    end
  end
end

---@param host table
---@param name string the module name
---@param hash string
---@param beside string
---@return string? text
local function find_module(host, name, hash, beside)
  for template in beside:gmatch "[^;]+" do
    local text = files.is_module(name)
      and find_near(host, files.expand(template, name), hash)
    if text then
      return text
    end
  end
end

-- Describes a file that was not found by its hash. The text is about this
-- member's files, and is never the result of a command.
---@param file_name string
---@param hash string
---@param folder string
---@param is_there boolean whether a file of that name exists
---@return string
local function not_found_text(file_name, hash, folder, is_there)
  return ("%s %s: expected a Lua file with the hash %s in %s"):format(file_name,
    is_there and "differs from the file of this version" or "is missing", hash,
    folder)
end

--- Reads the local files whose hashes the log lists. Halts if one is missing.
---@param host table functions from bindings/machine/host.c
---@param options raft.machine.Options
---@param templates string as package.path
---@return table<string, string> texts by module name
---@return string path of the machine's own file
---@return string beside search path for the modules that the machine requires
function plain.find_sources(host, options, templates)
  local stored, given = assert(options.code), options.machine
  if options.sandbox or not given then
    host.lacks(("%s runs without a sandbox: expected a member that was started"
      .. " with that file and --no-sandbox"):format(stored.name))
  end
  ---@cast given string
  local path = not files.is_path(given) and files.search(given, templates)
    or given
  local beside, texts = files.beside(given, path), {}
  for name, hash in require("raft.ordered").pairs(stored.sources) do
    local text, found
    if name == "" then
      text, found = find_near(host, path, hash)
      path = found or path
    else
      text = find_module(host, name, hash, beside)
    end
    texts[name] = text or files.find_kv(host, hash, templates)
    if not texts[name] then
      local folder = files.folder(path)
      local file_name = name == "" and stored.name
        or name:gsub("%.", "/") .. ".lua"
      local is_there = name == ""
        and host.file_look(folder .. file_name) == "file"
        or files.is_module(name) and files.search(name, beside) ~= nil
      host.lacks(not_found_text(file_name, hash, folder, is_there))
    end
  end
  return texts, path, beside
end

--- Adds to loader.sources the modules that the machine may require later, from
--- inside its functions. Only require calls with a string literal are found.
---@param loader raft.machine.Loader
function plain.add_late_sources(loader)
  local unread = {}
  for _, text in next, loader.sources do
    unread[#unread + 1] = text
  end
  while #unread > 0 do
    for name in table.remove(unread):gmatch "require[%s(,]*[\"']([%w_.-]+)" do
      if not loader.sources[name] and name ~= "raft" then
        loader.sources[name] = loader.origin.read(name)
        unread[#unread + 1] = loader.sources[name]
      end
    end
  end
end

-- ---- options ---------------------------------------------------------------

---@param class table
---@return table<string, boolean>? names nil: every option is set per member
local function local_names(class)
  local list = class.local_options
  if list == nil then
    return nil
  elseif type(list) ~= "table" then
    error("machine: local_options: expected a list of names, got a "
      .. type(list), 0)
  end
  local names = {}
  for _, name in ipairs(list) do
    names[name] = true
  end
  return names
end

--- Returns the options that all members share, which are stored in the log.
---@param class table what the machine's file returned
---@param given any
---@return any
function plain.shared_options(class, given)
  local is_local = local_names(class)
  if not is_local then
    return nil
  elseif type(given) ~= "table" then
    return given
  end
  local shared = {}
  for name, value in next, given do
    if not is_local[name] then
      shared[name] = value
    end
  end
  return next(shared) ~= nil and shared or nil
end

--- Merges the options stored in the log with this member's own, for new().
---@param class table what the machine's file returned
---@param shared any the options from the log; this table is modified in place
---@param given any
---@return any
function plain.merged_options(class, shared, given)
  local is_local = local_names(class)
  if not is_local then
    return given
  elseif type(given) ~= "table" or shared ~= nil and type(shared) ~= "table"
  then
    return shared
  end
  local merged = shared or {}
  for name in next, is_local do
    merged[name] = given[name]
  end
  return merged
end

return plain
