-- SPDX-License-Identifier: MIT
--
-- staging.lua - the temporary files through which a backup passes.

local core = require "raft.core"
local output = require "raft.internal.support.output"
local progress = require "raft.internal.support.progress"

local staging = {}

local PART_BYTES = 1024 * 1024 -- copied at a time between a file and a pipe

--- Returns the results of use(path), where 'path' is a new private file that is
--- removed afterwards.
---@param stem string? the start of its name; default: a name in $TMPDIR
---@param use fun(path: string): true?, any, string?
---@return true?
---@return any info on failure: the error message
---@return string? code
function staging.with_temporary(stem, use)
  local dir = os.getenv "TMPDIR" or ""
  local path, message, code = core.backup_create(stem
    or (dir ~= "" and dir or "/tmp") .. "/luaraft-backup")
  if not path then
    return nil, message, code
  end
  local ran, ok, info
  ran, ok, info, code = pcall(use, path)
  os.remove(path)
  if not ran then
    error(ok, 0)
  end
  return ok, info, code
end

--- Copies the rest of an open file to 'path', and closes it unless it is stdin.
---@param from file*
---@param path string
---@param on_step function?
---@param syncs boolean? as for output.write
---@return true?
---@return string? message
---@return string? code
function staging.copy(from, path, on_step, syncs)
  local count, part, problem = progress.counter(on_step, "copied"), nil, nil
  local ok, message = output.write(path, "own", function ()
    part, problem = from:read(PART_BYTES)
    count(part or "")
    return part
  end, syncs)
  if from ~= io.stdin then
    from:close()
  end
  if problem or not ok then
    return nil, problem or message, "io"
  end
  return true
end

--- Returns the results of use(path), where 'path' is a temporary hard link to
--- 'file' in the same directory, or a copy if no link can be made.
---@param file string
---@param use fun(path: string): true?, any, string?
---@param on_step function?
---@return true?
---@return any info on failure: the error message
---@return string? code
function staging.with_copy(file, use, on_step)
  return staging.with_temporary(file, function (path)
    os.remove(path) -- a link needs an unused name
    if core.backup_link(file, path) then
      return use(path)
    end
    local from
    local ok, message = core.file_store(path, "", true)
    if ok then
      from, message = io.open(file, "rb")
    end
    if from then
      ok, message = staging.copy(from, path, on_step, true)
    end
    if not (from and ok) then
      return nil, message, "io"
    end
    return use(path)
  end)
end

--- Returns the results of use(path), where 'path' is a regular file with the
--- contents of 'file'.
---@param file string a file, a pipe, or "-" for standard input
---@param use fun(path: string): true?, any, string?
---@param on_step function?
---@return true?
---@return any info on failure: the error message
---@return string? code
function staging.with_input(file, use, on_step)
  local what = core.file_look(file)
  if file ~= "-" and what == "file" then
    return use(file)
  end
  local from = file == "-" and io.stdin
    or what == "other" and io.open(file, "rb")
  if not from then
    return nil, file .. ": expected a backup, found no such file", "not_found"
  end
  return staging.with_temporary(nil, function (path)
    local ok, message, code = staging.copy(from, path, on_step)
    if not ok then
      return nil, message, code
    end
    return use(path)
  end)
end

return staging
