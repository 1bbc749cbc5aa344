-- SPDX-License-Identifier: MIT
--
-- earlier.lua - recognises a machine file that has been an earlier version.
--
-- A cluster keeps only the hash of an earlier version, which covers its service
-- library. So the file is hashed with each library that the member can find.

local core = require "raft.core"
local input = require "raft.internal.support.input"
local is_library = require("raft.machine.code").is_library
local log_replay = require "raft.internal.member.log_replay"
local semantics = require "raft.machine.semantics"
local version = require "raft.internal.member.upgrade.version"
local word_rule = require "raft.internal.member.upgrade.word_rule"

local earlier = {}

local ANSWER_US = 5 * 1000 * 1000
local READ_MAX = 32 -- versions from the log, since clients wait meanwhile

--- Returns the set of hashes that this code has under all semantics
--- (machine/semantics.lua). Their number is part of the hash, but different
--- semantics alone must not count as a changed file. Nor must the rollback that
--- they bring.
---@param decoded raft.machine.Code
---@param hashes table<string, boolean> is added to
---@return table<string, boolean>
function earlier.hashes_of(decoded, hashes)
  local has_signals, steps = semantics.has_signals(decoded), decoded.atomic
  for number = 1, semantics.NEWEST do
    semantics.set(decoded, number, has_signals)
    hashes[core.machine_hash(version.encode(decoded))] = true
    if steps and number < semantics.SINCE.rollback then
      decoded.atomic = nil
      hashes[core.machine_hash(version.encode(decoded))] = true
      decoded.atomic = steps
    end
  end
  return hashes
end

local function library_of(code)
  local library = {}
  for name, text in pairs(version.decode(code).sources) do
    if is_library(name) then
      library[name] = text
    end
  end
  return library
end

-- Adds the hashes of the code with another library: with the modules that the
-- file loads today, and with all of them.
local function add_hashes_with(library, code, hashes)
  local decoded = version.decode(code)
  for _, names in ipairs { library_of(code), library } do
    for name in pairs(names) do
      decoded.sources[name] = library[name]
    end
    earlier.hashes_of(decoded, hashes)
  end
end

-- Returns the set of the encoded libraries that the member has, and the number
-- of the latest version that it has not read. 'of_files' gets the hashes that
-- the versions would have without their choice about variables, by number.
local function find_libraries(dir, now, ask, of_files)
  local libraries = { [version.encode(library_of(now.code))] = true }
  for _, name in ipairs(core.file_list(dir) or {}) do
    local hash = name:match "^library%-(%x+)$"
    local bytes = hash and input.read(dir .. "/" .. name)
    if bytes and core.machine_hash(bytes) == hash then
      libraries[bytes] = true
    end
  end
  for i = #(now.earlier or {}), 1, -1 do
    local older = now.earlier[i]
    -- A version after the first is active from the entry that follows its code.
    local index = older.number == 1 and older.index or older.index - 1
    local ok, entries = ask("read_log", { index }, ANSWER_US)
    local entry = ok and core.survey_entry(entries[1])
    if not (entry and entry.intact and entry.kind == "version")
       or now.number - older.number > READ_MAX then
      return libraries, older.number
    end
    local stored = log_replay.stored(index, entry.payload)
    libraries[version.encode(library_of(stored.code))] = true
    of_files[older.number]
      = core.machine_hash(version.without_choice(stored.code))
  end
  return libraries
end

-- Saves a library of another luaraft, which the log will lose. If that fails,
-- the member merely recognises fewer files.
local function save_if_other(dir, bytes, installed)
  local path = dir .. "/library-" .. core.machine_hash(bytes)
  for name, text in pairs(version.decode(bytes)) do
    if (installed[name] or text) ~= text then
      if input.read(path) ~= bytes then
        os.remove(path)
        core.file_store(path, bytes, false)
      end
      return
    end
  end
end

--- Finds an earlier version with the same code as the member's machine file. A
--- version's hash covers its options, so the file is hashed with the active
--- version's options, and with those that this member was started with. That
--- version may also have had another rule for words than the active one.
---@param options table the options of raft.node
---@param code string of the file
---@param now raft.upgrade.Active
---@param ask raft.upgrade.Ask
---@return integer? number
---@return integer? doubtful without a number: the versions up to this one may
--- have had the file with an unknown library
function earlier.find(options, code, now, ask)
  local installed, of_files = library_of(code), {}
  local libraries, unread = find_libraries(options.dir, now, ask, of_files)
  if not next(installed) then
    libraries, unread = {}, nil
  end
  if options.upgrade then
    for bytes in pairs(libraries) do
      save_if_other(options.dir, bytes, installed)
    end
  end
  local hashes, with_stored, active = {}, {}, version.decode(now.code)
  active.sources = nil -- or the file would keep their rule
  for _, in_force in ipairs { {}, { code = version.encode(active) } } do
    local collected = version.collect(options, in_force) or code
    collected = version.without_choice(collected)
    local decoded = version.decode(collected)
    earlier.hashes_of(decoded, hashes)
    if word_rule.use_first(decoded.sources) then
      earlier.hashes_of(decoded, hashes)
    end
    for bytes in pairs(libraries) do
      add_hashes_with(version.decode(bytes), collected, with_stored)
    end
  end
  local is_active = with_stored[core.machine_hash( -- only the library differs
    version.without_choice(now.code))]
  for _, one in ipairs(now.earlier or {}) do
    local hash = of_files[one.number] or one.hash
    if hashes[hash] or with_stored[hash] and not is_active then
      return one.number
    end
  end
  return nil, not is_active and unread or nil
end

return earlier
