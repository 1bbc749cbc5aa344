-- SPDX-License-Identifier: MIT
--
-- chaos_runs.lua - runs the command luaraft chaos for specs.
--
-- A Runs object has a temporary folder for scenarios and their results. It
-- reports the command's exit code, its output and any leftover processes. The
-- caller must call close(), which removes the folder.

local Cluster = require "spec.real.cluster"
local core = require "raft.core"
local input = require "raft.internal.support.input"
local process = require "spec.real.process"
local whole_file = require "spec.support.whole_file"

local Runs = {}
Runs.__index = Runs

local LUA = rawget(_G, "jit") and "luajit" or "lua" .. _VERSION:match "%d.%d"

local ROOT = select(2, Cluster.sh "pwd"):gsub("%s+$", "")

function Runs.new()
  return setmetatable({ dir = Cluster.folder() }, Runs)
end

--- Writes a file of Lua. @return its path
function Runs:write(name, text)
  local path = ("%s/%s.lua"):format(self.dir, name)
  return whole_file.write(path, text)
end

-- Defines three functions for scenarios. Their code is joined into the
-- scenario's first line, because specs check the scenario's line numbers.
--
-- client_of(cluster, id) returns a client whose calls may take a minute instead
-- of 3 s. If 'id' is given, the client talks only to that member.
--
-- await_faults(cluster) waits until all members answer a status request. A
-- member that answers has also read all earlier commands to inject faults.
--
-- ready(cluster) waits until all members have machine version 1 and have
-- durably recorded their peers, and returns the leader.
local PRELUDE = ([[
local function client_of(cluster, id)
  return cluster:client(id, { only = id and true, timeout = "60s" })
end
local function await_faults(cluster)
  for _, id in ipairs(cluster:members()) do
    assert(cluster:wait_until(function() return cluster:status(id).term end))
  end
end
local function ready(cluster)
  local handle =
    require("raft.internal.support.user_code.user_line").unwrap(cluster).handle
  for _, id in ipairs(cluster:members()) do
    assert(cluster:wait_until(function()
      return cluster:status(id).machine_version == 1
        and (handle.member_count < 3 or handle:may_lose(id))
    end))
  end
  return cluster:await_leader()
end ]]):gsub("%s+", " ")

--- Writes a scenario. @return its path
function Runs:scenario(name, text)
  return self:write(name, PRELUDE .. "local raft = require \"raft\"\n" .. text)
end

--- Writes a scenario whose workload ends when it has the evidence that 'wanted'
-- describes (see enough.lua). @return its path
function Runs:until_enough(wanted, name, text)
  self:write("enough", assert(input.read "spec/real/enough.lua"))
  return self:scenario(name, ('require("enough").demand %s %s'):format(
    Cluster.source(wanted), text))
end

-- Builds the shell command for a run, with the members' data under self.dir.
local function line_of(self, arguments, through)
  local environment = ("unset LUA_PATH LUA_CPATH; export TMPDIR=%s/tmp"
    .. " RAFT_BUILD=%s/%s"):format(self.dir, ROOT, os.getenv("RAFT_BUILD")
      or "build/gcc")
  return ("mkdir -p %s/tmp && cd %s && %s; exec env --default-signal=HUP"
    .. " %s %s %s/scripts/luaraft chaos %s"):format(self.dir, self.dir,
    environment, through or "", LUA, ROOT, arguments)
end

--- Runs luaraft chaos and waits for it to exit.
-- @param through an optional wrapper command, such as "unshare -U"
-- @return the exit code and the output
function Runs:run(arguments, through)
  return Cluster.sh("( " .. line_of(self, arguments, through) .. " )")
end

--- Returns a wrapper for Runs:run that lets Lua code follow the creation of the
-- members' directory. The code may change the results 'dir' and 'message'.
function Runs:after_directory(code)
  self:write("hook", ([[
    local plain_require = require
    function require(name)
      if name == "raft.internal.support.file_tree"
         and not package.loaded[name] then
        local core = plain_require "raft.core"
        local temporary = core.file_temporary
        function core.file_temporary(template)
          local dir, message = temporary(template)
          %s
          return dir, message
        end
      end
      return (plain_require(name))
    end]]):format(code))
  return ("env LUA_INIT=@%s/hook.lua"):format(self.dir)
end

--- Starts luaraft chaos in the background. @return its process id
function Runs:start(arguments, through)
  local base = self.dir .. "/run"
  Cluster.sh(("( ( %s ) > %s.out 2>&1 < /dev/null & p=$!; echo $p > %s.pid;"
    .. " wait $p; echo $? > %s.code ) > /dev/null 2>&1 &\n"
    .. "while [ ! -s %s.pid ]; do sleep 0.01; done"):format(
      line_of(self, arguments, through), base, base, base, base))
  return self:read "run.pid":match "%d+"
end

--- Waits for the background run to exit. @return the exit code and the output
function Runs:finish()
  local code = Runs.wait("the command to end", function ()
    return tonumber(self:read "run.code" or "") -- the file starts empty
  end)
  return code, self:read "run.out"
end

--- Polls fn until it returns a true value. 'what' names the awaited condition
-- in the error after a timeout.
function Runs.wait(what, fn)
  local ends = Cluster.now() + Cluster.WAIT
  repeat
    local result = fn()
    if result then
      return result
    end
    core.poll({}, {}, 50000)
  until Cluster.now() > ends
  error(("waited %d s for %s"):format(Cluster.WAIT, what), 0)
end

-- Lists the process ids of the members whose data is under self.dir.
local function members_of(self)
  local pids = {}
  for _, pid in ipairs(process.find(self.dir .. "/tmp")) do
    if process.read(pid, "cmdline"):find "chaos.member" then
      pids[#pids + 1] = pid
    end
  end
  return pids
end

--- Returns the names of the run's temporary folders as one string, and the
-- number of its member processes. After the run, these must be "" and 0.
function Runs:left()
  local names = {}
  for _, name in ipairs(core.file_list(self.dir .. "/tmp") or {}) do
    names[#names + 1] = name ~= "." and name ~= ".." and name or nil
  end
  return table.concat(names, "\n"), #members_of(self)
end

--- Returns whether a member's process is stopped by a signal.
function Runs:read_paused()
  for _, pid in ipairs(members_of(self)) do
    if process.is_stopped(pid) then
      return true
    end
  end
  return false
end

function Runs:read(name)
  local file = io.open(self.dir .. "/" .. name, "rb")
  local text = file and file:read "*a"
  if file then
    file:close()
  end
  return text
end

--- Kills a background run that has not ended, and removes the folder. A run has
-- ended once its shell has written the exit code to the file run.code.
function Runs:close()
  local pid = self:read "run.pid"
  if pid and not self:read "run.code" then
    Cluster.sh("kill -KILL " .. pid)
    self:finish()
  end
  Cluster.sh("rm -rf " .. self.dir)
end

return Runs
