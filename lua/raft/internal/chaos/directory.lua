-- SPDX-License-Identifier: MIT
--
-- directory.lua - saves all output of a run on real processes in one directory,
-- so that a failure can be investigated.
--
-- Start reading at summary.txt. history.edn and history.jsonl list the client
-- operations. trace.txt and trace.jsonl contain the trace records of all
-- members, sorted by time, and page.html visualizes them. members/ contains the
-- data directories and logs of the members.

local core = require "raft.core"
local file_tree = require "raft.internal.support.file_tree"
local json = require "raft.internal.support.json"
local output = require "raft.internal.support.output"
local report = require "raft.report"
local shell = require "raft.internal.support.shell"
local summary = require "raft.internal.chaos.directory.summary"

local directory = {}

-- Returns the last part of an error message of a command, such as "no space
-- left on device".
local function reason_of(text)
  return (text:match("^[^\n]*"):match("[^:]*$"):gsub("^%s+", ""):lower())
end

-- ---- choosing the directory -----------------------------------------------

--- Returns the path that serves as a lock on 'dir'. The luaraft process that
--- succeeds in creating this path owns 'dir'.
---@param dir string
---@return string
function directory.claim_of(dir)
  return dir .. "/members"
end

local function cannot_use(dir, text)
  return nil, ("cannot use the directory %s: %s"):format(dir,
    reason_of(text:match "[^\n]*$"))
end

local function not_empty(dir, name)
  return nil, ('expected an empty directory, or none, got %s with "%s" in it')
    :format(dir, name)
end

--- Creates and locks the directory in which runs will be saved. The directory
--- must be empty, so that the files of two runs are not mixed. The lock is the
--- subdirectory members/, which only one process can create.
---@param dir string
---@return true? ok
---@return string? message
function directory.claim(dir)
  local claim = directory.claim_of(dir)
  local ok, text = file_tree.make(dir)
  if not ok then
    return cannot_use(dir, text)
  end
  local code
  ok, text, code = file_tree.create(claim)
  if code == "exists" then
    return not_empty(dir, "members")
  elseif not ok then
    return cannot_use(dir, text)
  end
  local names = core.file_list(dir)
  if not names then
    directory.release(dir)
    return cannot_use(dir, "it cannot be read")
  end
  table.sort(names)
  for _, name in ipairs(names) do
    if name ~= "." and name ~= ".." and name ~= "members" then
      directory.release(dir)
      return not_empty(dir, name)
    end
  end
  return true
end

--- Releases the lock taken by directory.claim, without removing any files.
---@param dir string
function directory.release(dir)
  os.remove(directory.claim_of(dir)) -- fails harmlessly unless it is empty
end

--- Creates the first of the directories NAME, NAME-2, NAME-3, … that does not
--- exist.
---@param name string
---@return string name of the new directory; on failure, the last name tried
function directory.new(name)
  local free, count = name, 1
  while not file_tree.create(free) do
    if not core.file_look(free) then
      return free
    end
    count = count + 1
    free = ("%s-%d"):format(name, count)
  end
  return free
end

-- ---- writing --------------------------------------------------------------

-- Returns a list of functions, each of which writes one output file.
local function steps_of(run, result, head, dir)
  local recorded = result.history
  local function history(form)
    return not recorded or recorded:write(("%s/history.%s"):format(dir, form),
      form, run.faults)
  end
  return {
    function() return history("edn") end,
    function() return history("jsonl") end,
    function()
      return output.write(dir .. "/trace.txt", "own", { report.text(run) })
    end,
    function()
      return not result.evidence or output.write(dir .. "/evidence.json", "own",
        { json.encode(result.evidence), "\n" })
    end,
    function() return report.jsonl(run, dir .. "/trace.jsonl") end,
    function() return report.html(run, dir .. "/page.html") end,
    function()
      return output.write(dir .. "/summary.txt", "own",
        { summary.text(run, result, head) })
    end,
  }
end

--- Copies the directories and logs of the members to 'to'/members.
---@param from string
---@param to string
---@return boolean? ok
---@return string text the output of the command
function directory.copy_members(from, to)
  local ok, message = file_tree.make(to)
  if not ok then
    return nil, tostring(message)
  end
  return shell.finish("cp -R -- %s/. %s/members", from, to)
end

--- Saves a run for later study: writes its reports, copies the directory of the
--- members, and merges their log output into all.log.
---@param options { run: Run, result: SimResult, head: string, from: string,
--- to: string } 'head' is the start of the summary, 'from' the directory of the
--- members, and 'to' the destination directory
---@return true? ok
---@return string? message
function directory.write(options)
  local dir = options.to
  local ok, text = directory.copy_members(options.from, dir)
  if ok and options.run.service then -- see external/output.lua
    ok, text = shell.finish("mv -- %s/members/all.log %s/", dir, dir)
  elseif ok then
    ok, text = shell.finish("cd -- %s/members; cat [0-9]*.log all.log"
      .. " 2> /dev/null | grep -E '^[0-9]{14}' | sort -n -s > ../all.log", dir)
  end
  if not ok then
    return nil, ("cannot write to %s: %s"):format(dir, reason_of(text))
  end
  for _, step in ipairs(steps_of(options.run, options.result, options.head,
    dir)) do
    local is_written, message = step()
    if not is_written then
      return nil, message
    end
  end
  return true
end

return directory
