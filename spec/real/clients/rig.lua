-- SPDX-License-Identifier: MIT
--
-- rig.lua - runs programs that use the clients for Python and JavaScript.
--
-- The variables SPEC_PYTHON and SPEC_NODE name other interpreters.

local Cluster = require "spec.real.cluster"
local input = require "raft.internal.support.input"
local shell = require "raft.internal.support.shell"
local web = require "spec.real.http.web"

local rig = {}

rig.LANGUAGES = {
  { name = "Python", ending = "py", block = "python",
    command = os.getenv "SPEC_PYTHON" or "/usr/bin/python3" },
  { name = "JavaScript", ending = "mjs", block = "js",
    command = os.getenv "SPEC_NODE" or "node" },
}

--- Runs a shell command, which must succeed.
function rig.sh(format, ...)
  local code, printed = Cluster.sh(format:format(...))
  assert(code == 0, printed)
end

--- Starts members of raft.services. 'given' is as for Cluster.new.
function rig.cluster(given)
  given.member = { machine = "raft.services" }
  local cluster = Cluster.new(given)
  cluster.to = table.concat(cluster.addresses, ",")
  cluster:start_all()
  cluster:ready()
  return cluster
end

--- Starts relay.py. @return its addresses, and a pipe whose closing ends it
function rig.relay(cluster)
  local pipe = assert(io.popen(
    "exec /usr/bin/python3 spec/real/clients/relay.py " .. cluster.to))
  return assert(pipe:read "*l"), pipe
end

--- Returns the text of a program of this directory.
function rig.program(language, name)
  return web.read(("spec/real/clients/%s.%s"):format(name, language.ending))
end

-- The folder from which users copy the clients.
local _, FOLDER = assert(shell.finish(Cluster.COMMAND .. " files clients"))

--- Starts a program beside a copy of the client, as a user would have it. Its
-- output ends with "exit CODE". The proxy in its environment does not exist.
-- @param change optional { old, new }: a text to replace in the client
-- @return a pipe
function rig.start(cluster, language, program, arguments, change)
  local name = "luaraft_client." .. language.ending
  local text = web.read(FOLDER .. "/" .. name)
  if change then
    local from, to = text:find(change[1], 1, true)
    assert(from, change[1])
    text = text:sub(1, from - 1) .. change[2] .. text:sub(to + 1)
  end
  local copy = cluster.dir .. "/" .. name
  if input.read(copy) ~= text then -- Python compiles a file that is new
    web.write(copy, text)
  end
  local path = web.write(cluster.dir .. "/main." .. language.ending, program)
  local proxy = "http://" .. cluster.host .. ":1"
  return assert(shell.open("env %s timeout 120 %s %s %s 2>&1; echo exit $?", {
    "LUARAFT_TO=" .. cluster.to, "LUARAFT_TLS=" .. (cluster.member.tls or ""),
    "no_proxy=", "NO_PROXY=", "http_proxy=" .. proxy, "https_proxy=" .. proxy,
    "PYTHONDONTWRITEBYTECODE=",
  }, language.command, path, arguments))
end

--- Returns the rest of a program's output, which must end well.
function rig.finish(pipe)
  local text = pipe:read "*a"
  pipe:close()
  return (assert(text:match "^(.*)exit 0\n$", text))
end

return rig
