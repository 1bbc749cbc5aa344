-- SPDX-License-Identifier: MIT
--
-- runner.lua - drives luaraft dev through pipes, as a user would.

local chaos_process = require "raft.internal.chaos.process"
local core = require "raft.core"
local input = require "raft.internal.support.input"
local process = require "spec.real.process"

local Runner = {}
Runner.__index = Runner

local ROOT = core.file_link "/proc/self/cwd"
local PATIENCE_US = 180 * 1000 * 1000

--- Waits until fn returns a true value; else raises describe().
function Runner.await(fn, describe)
  local ends = core.now() + PATIENCE_US
  while not fn() do
    assert(core.now() < ends, describe and describe() or "waited in vain")
    core.poll({}, {}, 20 * 1000)
  end
end

--- Starts luaraft dev in the directory 'dir', whose tmp/ is its TMPDIR. The
-- shell command 'how' may redirect it: 'exec "$@" < /dev/null'.
function Runner.start(dir, flags, how)
  core.file_directory(dir .. "/tmp")
  local build = os.getenv "RAFT_BUILD":gsub("^[^/]", ROOT .. "/%0")
  local words = { "/bin/sh", "-c", "exec 2>&1; " .. (how or 'exec "$@"'), "sh",
    "env", "--default-signal=HUP,INT", -- the suite may run under nohup
    chaos_process.interpreter(), ROOT .. "/scripts/luaraft", "dev",
    dir = dir, has_pipes = true,
    environment = { "TMPDIR=" .. dir .. "/tmp", "RAFT_BUILD=" .. build } }
  for _, flag in ipairs(flags or {}) do
    words[#words + 1] = flag
  end
  return setmetatable({ child = assert(core.process_start(words)), dir = dir,
    out = "", at = 1 }, Runner)
end

function Runner:read()
  repeat
    local text = self.child:read(1) or ""
    self.out = self.out .. text
  until text == ""
  return self.out
end

--- Waits for output after that of the last call, and returns its capture.
function Runner:expect(pattern)
  local last, capture, _
  Runner.await(function ()
    _, last, capture = self:read():find(pattern, self.at)
    return last
  end, function ()
    return ("expected %s, got:\n%s"):format(pattern, self.out)
  end)
  self.at = last + 1
  return capture
end

--- Types a line, and returns the first line of output after it.
function Runner:type(text)
  self.child:write(text .. "\n")
  return self:expect("> " .. text:gsub("%p", "%%%0") .. "\n([^\n]*)\n")
end

--- Returns how often a text stands in all output.
function Runner:count(text)
  return select(2, self:read():gsub(text:gsub("%p", "%%%0"), ""))
end

--- Waits for the end, and returns the exit code.
function Runner:wait()
  local _, code = self.child:ended(PATIENCE_US)
  return code, self:read()
end

--- Returns the pids of its members, and of all else that names its files.
function Runner:processes()
  return process.find(self.dir .. "/tmp/luaraft.")
end

--- Saves a file by a rename, as vim does.
function Runner.save(path, text)
  assert(core.file_store(path .. "~", text, false))
  assert(os.rename(path .. "~", path))
end

--- Replaces a text in a file.
function Runner.edit(path, old, new)
  local text = assert(input.read(path))
  local first, last = assert(text:find(old, 1, true))
  Runner.save(path, text:sub(1, first - 1) .. new .. text:sub(last + 1))
end

return Runner
