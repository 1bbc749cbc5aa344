-- SPDX-License-Identifier: MIT
--
-- owner.lua - checks that only the directory that owns a struct changes it.
--
-- The structs that a header named internal.h defines belong to its directory:
--
--   core/replica/internal.h       struct replica       core/replica/*.c
--   core/replica/log/internal.h   struct replica_log   core/replica/log/*.c
--
-- Only that directory and those below it may include the header. So a struct is
-- an incomplete type everywhere else, and the compiler refuses to look into it.
-- Directories below may read the struct, and must call functions to change it.
-- This file checks that code in those subdirectories does not assign through a
-- pointer to the struct, or take a non-const address of a field. The check
-- reads text, so it misses an array field that is passed to a function other
-- than memset, memcpy and their like.

local source = require "scripts.lib.rules.source"

local owner = {}

--- The structs that subdirectories may change too. They are not checked.
owner.SHARED = { wal = true, real_server = true }

--- For a struct's name, one subdirectory that may change the struct too.
owner.PARTNERS = { replica = "core/replica/common" }

local function directory_of(path)
  return path:match("^(.*)/[^/]*$")
end

-- Whether a file is in a directory or below it.
local function is_within(path, directory)
  return path:sub(1, #directory + 1) == directory .. "/"
end

-- Returns a map from each struct's name to the directory that owns it.
local function owners(files)
  local found = {}
  for _, file in ipairs(files) do
    if file.path:find("^core/.*/internal%.h$") then
      for name in source.bare_c(file.text):gmatch("\nstruct ([%w_]+) {") do
        found[name] = not owner.SHARED[name] and directory_of(file.path)
      end
    end
  end
  return found
end

local function check_includes(file, found)
  for number, line in ipairs(source.lines(file.text)) do
    local directory = line:match('^%s*#%s*include%s*"(.-)/internal%.h"')
    if directory and not is_within(file.path, "core/" .. directory)
      and not is_within(file.path, directory) then
      found[#found + 1] = { path = file.path, line = number, text =
        ("%s/internal.h is private to its directory"):format(directory) }
    end
  end
end

-- Whether the text after "variable->field" changes the field.
local function is_written(after)
  return after:find("^=[^=]") or after:find("^[%+%-%*/%%&|%^]=")
    or after:find("^<<=") or after:find("^>>=")
    or after:find("^%+%+") or after:find("^%-%-")
end

-- Functions that write to their first argument.
local WRITERS = { memcpy = true, memmove = true, memset = true, snprintf = true,
  strcpy = true, raft_copy_bytes = true, raft_zero = true }

-- Whether the text before "variable->field" can change the field, as ++ or
-- taking a non-const address does.
local function is_exposed(before)
  local statement = before:match("[^;{}]*$")
  return before:find("%+%+%s*$") or before:find("%-%-%s*$")
    or WRITERS[before:match("([%w_]+) %(%s*$")]
    or (before:find("[^&]&%s*$") and not statement:find("%f[%w]const%f[%W]"))
end

-- Returns the C code 'bare' with other spellings, such as "(*variable).field",
-- rewritten as "variable->field", so that one pattern finds them all. A
-- statement that overwrites the whole struct becomes an assignment to an
-- imaginary field 'everything'.
local function normalised(bare, variable)
  for _, pattern in ipairs { "%(%*@%)%.", "%(@%)%->", "%f[%w_]@%[0%]%." } do
    bare = bare:gsub(pattern:gsub("@", variable), variable .. "->")
  end
  for _, pattern in ipairs { "([;{}]%s*)%*@ =", "(%s)memset %(@,",
      "(%s)memcpy %(@,", "(%s)raft_zero %(@," } do
    bare = bare:gsub(pattern:gsub("@", variable),
      "%1" .. variable .. "->everything = ")
  end
  return bare
end

--- Lists the places where C code may change a struct through 'variable'. Each
--- has a 'field' and a 'line', and 'is_passed' if the field's address is an
--- argument of a function whose effect is unknown.
function owner.writes(text, variable)
  local bare = normalised(source.bare_c(text), variable)
  local writes, at = {}, 1
  while true do
    local first, last, field
      = bare:find("%f[%w_]" .. variable .. "%->([%w_]+)", at)
    if not first then
      return writes
    end
    local after = bare:sub(last + 1, last + 200):gsub("%b[]", "")
      :gsub("^[%w_%.%s]*", "")
    local before = bare:sub(math.max(1, first - 400), first - 1)
    if not after:find("^%->") -- the field points to a different struct
      and (is_written(after) or is_exposed(before)) then
      local _, line = bare:sub(1, first):gsub("\n", "")
      local is_passed = before:find("[(,]%s*&$")
        and not WRITERS[before:match("([%w_]+) %(&$")]
      writes[#writes + 1]
        = { field = field, line = line + 1, is_passed = is_passed }
    end
    at = last + 1
  end
end

local function check_writes(file, variable, name, directory, found)
  for _, write in ipairs(owner.writes(file.text, variable)) do
    found[#found + 1] = { path = file.path, line = write.line, text =
      ("only %s changes '%s' of struct %s: call a function")
        :format(directory, write.field, name) }
  end
end

-- Iterates over the pointers to structs that C code declares. Each step returns
-- the names of the struct and of the variable.
function owner.pointers(text)
  local bare = source.bare_c(text):gsub("%*const ", "*")
  repeat -- turns "struct s *a, *b" into two declarations
    local count
    bare, count = bare:gsub("(struct [%w_]+ )(%*[^,;(){}]*),%s*%*", "%1%2; %1*")
  until count == 0
  return bare:gmatch("struct ([%w_]+) %*([%w_]+)")
end

--- Reports code that changes a struct owned by another directory.
-- @param files all files of the project, each with its 'path' and 'text'
function owner.check(files)
  local found, structs = {}, owners(files)
  for _, file in ipairs(files) do
    if file.path:find("%.[ch]$") then
      check_includes(file, found)
    end
    local seen = {}
    local is_core = file.path:find("^core/.*%.[ch]$")
    for name, variable in owner.pointers(is_core and file.text or "") do
      local directory = structs[name]
      if directory and directory ~= directory_of(file.path)
        and owner.PARTNERS[name] ~= directory_of(file.path)
        and not seen[variable] then
        seen[variable] = true
        check_writes(file, variable, name, directory, found)
      end
    end
  end
  return found
end

return owner
