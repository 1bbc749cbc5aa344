-- SPDX-License-Identifier: MIT
--
-- workers.lua - runs jobs as parallel processes.
--
-- Jobs with real members mostly wait, but time out if they have to wait for the
-- processor. So they have workers of their own, and all other jobs run at a
-- lower priority, one for each core.

local input = require "raft.internal.support.input"
local shell = require "raft.internal.support.shell"
local tree = require "scripts.lib.suite.tree"

local Workers = {}
Workers.__index = Workers

local MAX_REAL = 8 -- jobs; all their members sync to one disk
local POLLS_PER_SECOND = 10

-- The shell's "times" prints the processor time of its children on its second
-- line. The file is renamed so that it is never seen half written.
local RUN = [[
base=%s
nice -n %d env %s sh -c %s < /dev/null > "$base.log" 2>&1
{ echo $?; times; } > "$base.new"
mv "$base.new" "$base.status"]]

---@class suite.Ended a job that has ended
---@field job suite.Job
---@field owner any as given to start
---@field status integer its exit code
---@field log string its output
---@field cpu number seconds of processor time
---@field is_late boolean? it was killed at its time limit

---@param cores integer
---@param variables raft.support.shell.Line set for every job: "A=1 B=2"
function Workers.new(cores, variables)
  return setmetatable({ running = {}, variables = variables,
    free = { real = math.min(cores + 1, MAX_REAL), other = cores } }, Workers)
end

local function kind_of(job)
  return job.is_real and "real" or "other"
end

--- Returns a job's command as a user would type it.
---@param job suite.Job
---@return string
function Workers:command_of(job)
  return shell.line("%s %s", self.variables, job.command).text
end

--- Starts a job, if a worker of its kind is free.
---@param job suite.Job
---@param base string while the job runs, its output is in this path + ".log"
---@param owner any
---@return boolean is_started
function Workers:start(job, base, owner)
  local kind = kind_of(job)
  if self.free[kind] == 0 then
    return false
  end
  self.free[kind] = self.free[kind] - 1
  os.remove(base .. ".status") -- an interrupted run may have left one
  local mark = tree.new_mark()
  -- A pipe, because the shell's "&" would make the job ignore Ctrl-C.
  local pipe = shell.open(RUN, base, job.is_real and 0 or 10, mark,
    self:command_of(job))
  table.insert(self.running, { job = job, base = base, owner = owner,
    pipe = pipe, mark = mark, polls = 0 })
  return true
end

local function collect(self, one, status)
  one.pipe:close()
  self.free[kind_of(one.job)] = self.free[kind_of(one.job)] + 1
  local ended = { job = one.job, owner = one.owner, cpu = 0,
    status = tonumber(status:match "^%d+"), is_late = one.is_late,
    log = input.read(one.base .. ".log") or "" }
  for minutes, whole, part in status:gmatch "(%d+)m(%d+)[.,](%d+)s" do
    ended.cpu = ended.cpu + minutes * 60 + tonumber(whole .. "." .. part)
  end
  os.remove(one.base .. ".status")
  os.remove(one.base .. ".log")
  return ended
end

-- Counts polls instead of reading the clock, so that no job is late because the
-- computer or this run was suspended.
local function enforce_limit(one)
  one.polls = one.polls + 1
  if one.polls > one.job.limit * POLLS_PER_SECOND then
    one.is_late = true
    tree.kill(one.mark)
  end
end

---@return boolean
function Workers:is_idle()
  return #self.running == 0
end

--- Waits until a job has ended.
---@return suite.Ended? ended nil after Ctrl-C
function Workers:wait()
  assert(#self.running > 0, "stages wait for each other")
  repeat
    for i, one in ipairs(self.running) do
      local status = input.read(one.base .. ".status")
      if status then
        table.remove(self.running, i)
        return collect(self, one, status)
      end
      enforce_limit(one)
    end
  until not shell.run("exec sleep %s", tostring(1 / POLLS_PER_SECOND))
  return nil
end

return Workers
