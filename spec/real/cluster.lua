-- SPDX-License-Identifier: MIT
--
-- cluster.lua - real members, each a process of this computer, for specs.
--
-- A Cluster has a temporary folder, and starts, kills and waits for members.
-- Specs that use it follow these rules:
--
-- Call close() in finally(). It ends all processes and removes the folder.
--
-- Never sleep. Use wait(), which polls a condition until a deadline. What
-- must succeed gets WAIT; a short timeout is for a call that must time out.
--
-- Call ready() before inspecting a particular member, because elections and
-- writes need only a majority, so that member may lag. Pass steady = true to
-- Cluster.new if the leader must not change.

local process = require "spec.real.process"
local raft = require "raft"
local shell = require "raft.internal.support.shell"

local Cluster = {}
Cluster.__index = Cluster

local WAIT = 60 -- seconds; the limit for every wait
local PORT = 7100

local LUA = rawget(_G, "jit") and "luajit" or "lua" .. _VERSION:match "%d.%d"

local function now()
  return raft.core.now() / 1e6
end
Cluster.now = now
Cluster.WAIT = WAIT

--- Returns a random address in 127.0.0.0/8, to avoid port conflicts.
function Cluster.host()
  local file = assert(io.open("/dev/urandom", "rb"))
  local a, b, c = file:read(3):byte(1, 3)
  file:close()
  return ("127.%d.%d.%d"):format(a % 250 + 2, b, c % 250 + 2)
end

--- Returns a random loopback address in the short form "127.a.b". luaraft
-- treats this form as a host name, not as an IP address.
function Cluster.name()
  local a, b, c = Cluster.host():match "%.(%d+)%.(%d+)%.(%d+)$"
  return ("127.%d.%d"):format(a, b * 256 + c)
end

function Cluster.folder()
  local pipe = assert(io.popen("mktemp -d ${TMPDIR:-/tmp}/luaraft.XXXXXX"))
  local name = pipe:read "*l"
  pipe:close()
  return assert(name)
end

local function read_all(path)
  local file = io.open(path, "rb")
  local text = file and file:read "*a" or ""
  if file then
    file:close()
  end
  return text
end

-- A table of strings, numbers and booleans as Lua source.
local function source(value)
  if type(value) ~= "table" then
    return type(value) == "string" and ("%q"):format(value)
      or tostring(value)
  end
  local parts = {}
  for key, inner in pairs(value) do
    parts[#parts + 1] = ("[%s]=%s"):format(source(key), source(inner))
  end
  return "{" .. table.concat(parts, ",") .. "}"
end
Cluster.source = source

--- Runs a shell command. @return its exit code, and stdout mixed with stderr
function Cluster.sh(command)
  local pipe = assert(io.popen("{ " .. command .. "\n} 2>&1; echo $?"))
  local text = pipe:read "*a"
  pipe:close()
  local printed, code = text:match "^(.-)(%d+)%s*$"
  return tonumber(code), printed
end

--- The shell command that runs luaraft.
Cluster.COMMAND = LUA .. " scripts/luaraft"

--- Creates the members' directories, but starts no member. Fields of 'given':
--   count       the number of members (default: 3)
--   tls         whether the members use TLS
--   host        the address to listen on; by default a random loopback address
--   member      options of raft.node for all members
--   modules     the build that the members use, such as "build/bugs/lua-5.4"
--   steady      if true, member 1 leads until it exits or transfers leadership
function Cluster.new(given)
  local self = setmetatable({
    dir = Cluster.folder(), host = given.host or Cluster.host(),
    count = given.count or 3,
    steady_count = given.steady and (given.count or 3) or 0,
    signals = {}, -- by member id: the last signal sent to the process
    member = given.member or {}, addresses = {}, pids = {}, lives = {},
    exits = {}, -- by member id: the file that receives the exit code
    environment = given.modules
      and ("LUA_CPATH='%s/?.so;;' "):format(given.modules) or "",
  }, Cluster)
  for id = 1, self.count do
    self.addresses[id] = ("%s:%d"):format(self.host, PORT + id)
  end
  for id = 1, self.count do
    assert(raft.init { id = id, dir = self:dir_of(id), name = "spec",
      members = self.addresses, limits = self.member.limits })
  end
  if given.tls then
    local tls = self.dir .. "/tls"
    self.member.tls = tls
    assert(raft.cert.authority { tls = tls, name = "spec" })
    assert(raft.cert.client { tls = tls, name = "spec", role = "admin" })
    for id = 1, self.count do
      assert(raft.cert.member { tls = tls, id = id, hosts = self.host })
    end
  end
  self.watcher = self:client { timeout = "1s", session = false }
  return self
end

function Cluster:dir_of(id)
  return self.dir .. "/" .. id
end

function Cluster:log_of(id)
  return read_all(self.dir .. "/" .. id .. ".log")
end

--- The modules that make clients.
Cluster.CLIENTS = { "raft.client", "raft.plain" }

--- Creates a client of all members. 'given' holds options for 'module', which
-- is raft.client by default.
function Cluster:client(given, module)
  local all = { tls = self.member.tls }
  for key, value in pairs(given or {}) do
    all[key] = value
  end
  if not all.timeout then
    all.timeout = WAIT .. "s"
  end
  for id, at in ipairs(self.addresses) do
    all[id] = at
  end
  return assert(require(module or "raft.client")(all))
end

-- ---- processes ------------------------------------------------------------

--- Keeps the leader from changing, by adding defaults to one member's raft.node
-- 'options'. The member starts elections only if 'leads' is true. As leader, it
-- does not step down because of silent followers or a slow sync.
-- @return options
function Cluster.make_steady(options, leads)
  local limits = { sync_stall = "1h" }
  for name, value in pairs(options.limits or {}) do
    limits[name] = value
  end
  options.limits, options.check_quorum = limits, options.check_quorum or "1h"
  options.election_spread = options.election_spread or leads and "10ms" or "1h"
  return options
end

--- Compiles spec/fixture/NAME.c, and preloads it into the members that start
-- from now on. 'variables' are its environment variables, such as "A=1 B=2".
function Cluster:preload(name, variables)
  local library = ("%s/%s.so"):format(self.dir, name)
  local code, printed = Cluster.sh(
    ("cc -shared -fPIC spec/fixture/%s.c -o %s"):format(name, library))
  assert(code == 0 and printed == "", printed)
  self.environment = ("LD_PRELOAD=%s %s ASAN_OPTIONS=$ASAN_OPTIONS:"
    .. "verify_asan_link_order=0 "):format(library, variables)
end

--- Starts a member's process with the additional raft.node options in 'more'.
-- If 'pipe' is given, such as "| head -n 1", it receives the member's output.
function Cluster:start(id, pipe, more)
  if self.signals[id] == "KILL" then
    self:wait_end(id) -- the killed process may still hold the lock
  end
  local options = { dir = self:dir_of(id) }
  for key, value in pairs(more or {}) do
    options[key] = value
  end
  for key, value in pairs(self.member) do
    options[key] = value
  end
  if id <= self.steady_count then
    Cluster.make_steady(options, id == 1)
  end
  local base = ("%s/%d"):format(self.dir, id)
  local exit = ("%s.exit-%d"):format(base, #self.lives)
  local command = ("%ssh -c 'echo $$ >&3; exec 3>&- env --default-signal=HUP"
    .. " %s spec/real/member.lua \"$0\"' %s"):format(self.environment, LUA,
    shell.quoted(source(options)))
  local starter = assert(io.popen(("( exec 3>&1 >> %s.log 2>&1 < /dev/null\n"
    .. "  { %s; echo $? > %s; } 2>&1 %s ) &"):format(base, command, exit,
    pipe or "")))
  self.pids[id], self.signals[id] = assert(starter:read "*l"), nil
  starter:close()
  self.lives[#self.lives + 1] = { pid = self.pids[id], exit = exit }
  self.exits[id] = exit
end

--- Runs luaraft. @return its exit code, stdout and stderr
function Cluster:luaraft(format, ...)
  local err = self.dir .. "/err"
  local code, out = Cluster.sh(("timeout 120 %s %s 2> %s"):format(
    Cluster.COMMAND, format:format(...), err))
  return code, out, read_all(err)
end

--- Waits until the process of a member has ended.
-- @return its exit code, or 128 plus the number of the signal that killed it
function Cluster:exit_code(id)
  return self:wait("the exit code of member " .. id, function ()
    return tonumber(read_all(self.exits[id]))
  end)
end

function Cluster:start_all()
  for id = 1, self.count do
    self:start(id)
  end
end

local has_ended = process.has_ended
Cluster.has_ended = has_ended

--- Sends a signal; "KILL" is the default. Waits for "STOP" to take effect.
function Cluster:kill(id, signal)
  if self.pids[id] then
    self.signals[id] = signal or "KILL"
    if id == 1 then
      -- Member 1 may now be unable to lead, so stop giving long election
      -- timeouts to the other members when they start.
      self.steady_count = 0
    end
    Cluster.sh(("kill -%s %s"):format(self.signals[id], self.pids[id]))
    if signal == "STOP" then
      self:wait("member " .. id .. " to be stopped", function ()
        return process.is_stopped(self.pids[id])
      end)
    end
  end
end

--- Waits until a member's process has ended and its exit code is written.
function Cluster:wait_end(id)
  local pid = self.pids[id]
  if pid then
    self:wait("the process of member " .. id .. " to end", function ()
      return has_ended(pid)
    end)
    self:exit_code(id)
    self.pids[id] = nil
  end
end

function Cluster:is_running(id)
  return self.pids[id] ~= nil and not has_ended(self.pids[id])
end

--- Returns the greeting that member 'as' would send to the running member 'id'.
function Cluster:greeting(id, as)
  local status = self:wait("member " .. id, function ()
    return self:status(id)
  end)
  return require "raft.probe".greeting_encode {
    role = "member", protocol = 1, features = status.features, group = 0,
    cluster = status.cluster, member = as, incarnation = 77,
    machine_hash = 0, vm = status.vm, bulk = false }
end

--- Connects to member 'id', posing as member 'as', which must never have run.
-- @return a descriptor for the socket functions of raft.probe
function Cluster:greet(id, as)
  local probe, greeting = require "raft.probe", self:greeting(id, as)
  local socket = assert(probe.socket_connect(self.host, PORT + id))
  assert(probe.socket_send(socket, greeting))
  assert(probe.socket_receive(socket, WAIT * 1000):find("hello", 1, true))
  return socket
end

-- ---- waiting --------------------------------------------------------------

--- Polls fn until it returns a true value, and returns that value. Meanwhile
-- runs the event loop of 'client', if given. 'what' names the awaited condition
-- in the error after a timeout.
function Cluster:wait(what, fn, client)
  local ends = now() + WAIT
  while true do
    local result = fn()
    if result then
      return result
    elseif now() > ends then
      error(("waited %d s for %s\n%s"):format(WAIT, what, self:logs()), 0)
    end
    (client or self.watcher):step "5ms"
  end
end

--- As wait(), with longer pauses. It is for an fn that starts a process, and a
-- condition that stays true.
function Cluster:wait_slowly(what, fn)
  return self:wait(what, function ()
    local result = fn()
    if not result then
      raft.core.poll({}, {}, 80000)
    end
    return result
  end)
end

--- Waits until a member's log output matches 'pattern'. The member prints from
-- a separate thread, so the line about an event can appear after a status or an
-- answer has already shown that event.
function Cluster:await_log(id, pattern)
  self:wait(("member %d to log %s"):format(id, pattern), function ()
    return self:log_of(id):find(pattern)
  end)
end

--- Returns the last lines of each member's log output, for an error message.
function Cluster:logs()
  local lines = {}
  for id = 1, self.count do
    lines[#lines + 1] = ("member %d: …%s"):format(id,
      self:log_of(id):sub(-1500))
  end
  return table.concat(lines, "\n")
end

--- Returns a member's status, or nil if it does not answer. A request that
-- times out is repeated, unless the member has ended or was sent a signal.
function Cluster:status(id, given)
  local ends, ok, status, code = now() + WAIT
  repeat
    ok, status, code = self.watcher:status(id, given)
  until code ~= "timeout" or self.signals[id] or not self:is_running(id)
    or now() > ends
  return ok and status or nil
end

--- Waits for a leader that a majority follows. @return its id, its status
function Cluster:leader()
  local found
  local id = self:wait("a leader", function ()
    local followers = {}
    found = nil
    for id = 1, self.count do
      local status = self.pids[id] and self:status(id)
      if status and status.leader ~= 0 then
        local key = status.leader .. "/" .. status.term
        followers[key] = (followers[key] or 0) + 1
        if status.role == "leader" then
          found = status
        end
      end
    end
    local key = found and found.id .. "/" .. found.term
    if key and (followers[key] or 0) * 2 > self.count then
      return found.id
    end
  end)
  return id, found
end

--- Returns whether a member knows a leader, has a machine version, and has
-- applied its whole log, which must end at index 'last'.
function Cluster.has_caught_up(status, last)
  return status.leader ~= 0 and status.machine_version >= 1
    and status.last == last and status.applied == last
end

--- Waits until the running members are connected and have applied everything,
-- including the entries that a new cluster appends without any client's
-- request.
-- @return the id of the leader, its status
function Cluster:ready()
  local leader = self:wait("all members to catch up", function ()
    local rows, found = {}, nil
    for id in pairs(self.pids) do
      local status = self:status(id)
      if not status then
        return nil
      end
      rows[#rows + 1] = status
      found = status.role == "leader" and status or found
    end
    for _, status in ipairs(rows) do
      if not found or not Cluster.has_caught_up(status, found.last)
         or status.term ~= found.term or status.links_up < #rows - 1 then
        return nil
      end
    end
    return found
  end)
  return leader.id, leader
end

--- Makes member 'heir' the leader. A leader gives a transfer up after one
-- election timeout, so this waits for the heir to catch up, and retries.
-- @param request called with the leader's id, in place of raft.admin's request
function Cluster:transfer(heir, request)
  local ends = now() + WAIT
  request = request or function (leader)
    raft.admin(self:dir_of(leader)):transfer(heir)
  end
  repeat -- without wait(), which would run the callbacks of a Site
    local own = self:status(heir)
    if own and own.role == "leader" then
      return
    end
    local leader = own and own.leader ~= 0 and self:status(own.leader)
    if leader and leader.role == "leader" and own.applied >= leader.commit then
      request(leader.id)
    end
    raft.core.poll({}, {}, 5000)
  until now() > ends
  error(("waited %d s for member %d to lead"):format(WAIT, heir), 2)
end

--- Closes 'client', which must be the last client that has a session. Unlike
-- client:close(), also waits until all members have applied the entry that ends
-- the session. An unused session may remain: if the leader is slow to answer,
-- the client repeats its request for a session, and each request opens one.
function Cluster:close_last(client)
  local before = select(2, self:ready()).sessions
  client:close()
  self:wait("the session to end", function ()
    return select(2, self:ready()).sessions < math.max(before, 1)
  end)
end

--- Waits until all members have applied everything. Returns their statuses,
-- which include state_hash.
function Cluster:settle()
  local rows
  self:wait("all members to apply the same index", function ()
    rows = {}
    for id = 1, self.count do
      -- Hashing a large state takes longer than the watcher's usual timeout.
      rows[id] = self:status(id, { state_hash = true, timeout = WAIT .. "s" })
      if not rows[id] or rows[id].state_hash_index ~= rows[id].last
         or rows[id].last ~= rows[1].last then
        return false
      end
    end
    return true
  end)
  return rows
end

-- Lists the started processes whose exit codes have not been written yet.
local function open_lives(self)
  local open = {}
  for _, life in ipairs(self.lives) do
    open[#open + 1] = read_all(life.exit) == "" and life or nil
  end
  return open
end

--- Kills all members and removes the folder. It first waits for all exit codes,
-- because a file written during the removal would be left behind.
function Cluster:close()
  for _, life in ipairs(open_lives(self)) do
    Cluster.sh("kill -KILL " .. life.pid)
  end
  local ok, message = pcall(self.wait, self, "all processes to end",
    function ()
      return #open_lives(self) == 0
    end)
  self.watcher:close()
  Cluster.sh("rm -rf " .. self.dir)
  assert(ok, message)
end

return Cluster
