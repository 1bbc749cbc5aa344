-- SPDX-License-Identifier: MIT
--
-- difference.lua - says in words how a machine's file differs from the version
-- in force, and which command would activate the file.

local is_library = require("raft.machine.code").is_library
local json = require "raft.internal.support.json"
local settings = require "raft.internal.member.upgrade.checks.settings"
local shell = require "raft.internal.support.shell"
local version = require "raft.internal.member.upgrade.version"

local difference = {}

local LIBRARY = "luaraft's service library"

local function has_other_options(old, new)
  return version.encode(old.options) ~= version.encode(new.options)
end

-- Returns what a source is called in a message.
---@param code raft.machine.Code
---@param name string its key in code.sources
local function title_of(code, name)
  local module = name
  if name == "" then
    module = code.module or ""
  end
  if is_library(module) then
    return LIBRARY
  elseif name == "" then
    return "its text"
  end
  return "the module " .. name
end

---@param old raft.machine.Code
---@param new raft.machine.Code
---@return string[] parts that differ
local function parts_of(old, new)
  if old.sandbox ~= new.sandbox then
    return { "the use of the sandbox" } -- one has hashes in place of texts
  end
  local parts, is_listed = {}, {}
  for _, code in ipairs { old, new } do
    for name in pairs(code.sources) do
      local title = title_of(new, name)
      if old.sources[name] ~= new.sources[name] and not is_listed[title] then
        parts[#parts + 1], is_listed[title] = title, true
      end
    end
  end
  table.sort(parts)
  if old.name ~= new.name or old.module ~= new.module then
    parts[#parts + 1] = "its name"
  end
  if has_other_options(old, new) then
    parts[#parts + 1] = "its options"
  end
  return parts
end

---@param old raft.machine.Code
---@param new raft.machine.Code
---@return boolean
local function is_kv_outdated(old, new)
  local function kv_of(code)
    return code.sources[code.module == "raft.kv" and "" or "raft.kv"]
  end
  return kv_of(old) ~= nil and kv_of(new) ~= nil and kv_of(old) ~= kv_of(new)
end

--- Returns whether the file or one of the user's modules has another text.
---@param code string the file's encoded code
---@param now raft.upgrade.Active
---@return boolean
function difference.has_other_text(code, now)
  local old, new = version.decode(now.code), version.decode(code)
  for name, text in pairs(new.sources) do
    if old.sandbox == new.sandbox and old.sources[name] ~= text
       and title_of(new, name) ~= LIBRARY then
      return true
    end
  end
  return false
end

--- Returns a sentence such as "shop.lua differs from version 2 (…) in its
--- options".
---@param machine string the file, as the user has named it
---@param code string? its encoded code; nil: it does not load
---@param now raft.upgrade.Active
---@return string
function difference.text(machine, code, now)
  local stored = ("version %.0f (active since entry %.0f)"):format(now.number,
    now.index)
  local text = ("%s differs from %s"):format(machine, stored)
  if not code then
    return text
  end
  local old, new = version.decode(now.code), version.decode(code)
  local parts = table.concat(parts_of(old, new), ", ")
  if is_kv_outdated(old, new) then
    return text .. ", which has an earlier raft.kv"
  elseif parts == LIBRARY then
    return ("%s is unchanged, but %s stores another text of %s"):format(machine,
      stored, LIBRARY)
  elseif parts == "its text" or parts == "" then
    return text
  end
  return text .. " in " .. parts
end

--- Returns the command that activates the file, and what that would drop.
---@param options table the options of raft.node
---@param code string
---@param now raft.upgrade.Active
---@return string
function difference.command(options, code, now)
  local old, new = version.decode(now.code), version.decode(code)
  local words = { "luaraft upgrade", shell.typed(options.machine), "--dir",
    shell.typed(options.dir) }
  if old.sandbox ~= new.sandbox then
    words[#words + 1] = new.sandbox and "--sandbox" or "--no-sandbox"
  end
  if has_other_options(old, new) then
    words[#words + 1] = "--machine-options "
      .. shell.typed(json.encode(new.options))
  end
  local dropped = settings.dropped(old, new)
  if dropped[1] then
    words[#words + 1] = "# drops the options " .. table.concat(dropped, ", ")
  end
  return table.concat(words, " ")
end

return difference
