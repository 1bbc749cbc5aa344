-- SPDX-License-Identifier: MIT

--- story.lua - helpers for specs that compare a simulation with an expected
-- trace.
--
-- Such a spec drives raft.sim and ends with the expected trace, which is the
-- same to the microsecond on every Lua and compiler. If an engine change is
-- meant to alter the trace, run the spec with RAFT_RECORD=1, which rewrites the
-- expected trace in the spec file.

local sim = require("raft.sim")

local story = {}

--- Starts a simulation and awaits a leader. @return simulation, leader, client
function story.begin(options)
  local cluster = sim.new(options)
  cluster:start_all()
  return cluster, assert(cluster:await_leader(), "no leader"), cluster:client()
end

--- Proposes and waits. @return the machine's result
function story.propose(client, value)
  assert(client:propose(value))
  local done = assert(client:wait())
  assert(done.ok, done.code)
  return done.result
end

--- Makes a linearizable read and waits. @return the machine's result
function story.query(client, value)
  assert(client:query(value))
  local done = assert(client:wait())
  assert(done.ok, done.code)
  return done.result
end

-- Wraps a long trace record. Continuation lines start with a plus sign.
local function fold(line)
  local folded, width = "", 0
  for word in line:gmatch("%S+") do
    if width > 0 and width + #word > 64 then
      folded, width = folded .. "\n+ " .. word, #word
    else
      folded = folded .. (width > 0 and " " or "") .. word
      width = width + #word + 1
    end
  end
  return folded
end

-- Replaces the expected trace in the spec file with the actual trace.
local function record(path, expected, said)
  local file = assert(io.open(path))
  local source = file:read("*a")
  file:close()
  local first, last = source:find(expected, 1, true)
  local margin = expected:match("^ *")
  local text = margin .. said:gsub("\n", "\n" .. margin)
    .. expected:match("%s*$")
  file = assert(io.open(path, "w"))
  file:write(source:sub(1, first - 1), text, source:sub(last + 1))
  file:close()
end

--- Asserts that the trace records matching 'pattern' equal the lines of
-- 'expected'.
function story.told(cluster, pattern, expected)
  local lines = {}
  for _, line in ipairs(cluster:conversation(pattern)) do
    lines[#lines + 1] = fold((line:gsub("raft%.", "")))
  end
  local said = table.concat(lines, "\n")
  if os.getenv("RAFT_RECORD") == "1" then
    return record(debug.getinfo(2, "S").source:sub(2), expected, said)
  end
  local wanted = expected:gsub("^%s+", ""):gsub("\n%s+", "\n")
    :gsub("%s+$", "")
  assert(said == wanted, "expected the talk\n" .. wanted .. "\ngot\n" .. said)
end

return story
