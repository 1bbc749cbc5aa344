-- SPDX-License-Identifier: MIT
--
-- launch.lua - starts the processes of an external service as its driver says:
-- with their ports, files, environment and user, and after a one-time set-up.

local connection = require "raft.chaos.driver.connection"
local core = require "raft.core"
local family = require "raft.chaos.service.family"
local fields = require "raft.chaos.driver.fields"
local messages = require "raft.support.messages"
local ordered = require "raft.ordered"
local output = require "raft.support.output"
local shell = require "raft.support.shell"
local shorten = require "raft.support.shorten"

---@class ServiceCluster
---@field account { words: string[], owner: string? }? how to become the user
---@field sweeper Sweeper?
---@field is_set_up boolean?
local ServiceCluster = {}

local PORT_STEP = 20 -- between named ports; more than there can be members
local SETUP_US = 120 * 1000 * 1000 -- longest time for one member's set-up
local POLL_US = 20 * 1000

local function refuse(self, where, what, value)
  error(("driver %s: %s: %s"):format(self.driver.name, where,
    select(2, messages.expected(what, value))), 0)
end

-- ---- the user --------------------------------------------------------------

-- Root really becomes the user if that user can reach the run's directory.
-- Otherwise it takes the user's number in a user namespace.
local function find_account(self)
  local user = self.driver.user
  if not user or select(2, shell.finish "id -u") ~= "0" then
    return { words = {} }
  end
  local uid, gid = select(2, shell.finish("id -u -- %s; id -g -- %s", user,
    user)):match "^(%d+)\n(%d+)$"
  if not uid then
    refuse(self, "user", "a user of this computer", user)
  end
  local real = { "setpriv", "--reuid=" .. uid, "--regid=" .. gid,
                 "--clear-groups" }
  if shell.finish("chgrp -- %s %s; chmod g+x -- %s; %s test -x %s", gid,
                  self.dir, self.dir, real, self.dir) then
    return { words = real, owner = uid .. ":" .. gid }
  end
  local mapped = { "unshare", "--map-user=" .. uid, "--map-group=" .. gid }
  if not shell.finish("%s true", mapped) then
    error(("driver %s: user %s cannot reach %s; install setpriv, and set TMPDIR"
      .. " to a directory that all users can enter"):format(self.driver.name,
      user, self.dir), 0)
  end
  return { words = mapped }
end

local function account_of(self)
  self.account = self.account or find_account(self)
  return self.account
end

-- Returns a command line that runs 'words' as the driver's user, and with its
-- environment.
local function wrap(self, place, words)
  local line, driver = {}, self.driver
  for i, word in ipairs(account_of(self).words) do
    line[i] = word
  end
  if line[1] or driver.environment then
    local is_other_user = line[1] ~= nil
    line[#line + 1] = "env"
    line[#line + 1] = is_other_user and "HOME=" .. place.dir or nil
  end
  for name, value in ordered.pairs(driver.environment
                                   and driver.environment(place) or {}) do
    if not tostring(name):find "^[%a_][^=]*$" then
      refuse(self, "environment", "the name of a variable", name)
    end
    line[#line + 1] = name .. "=" .. (fields.text(value)
      or refuse(self, "environment: " .. name, "a text", value))
  end
  for _, word in ipairs(words) do
    line[#line + 1] = word
  end
  return line
end

-- ---- places ----------------------------------------------------------------

--- One member, as the functions of a driver see it; see docs/drivers.md.
---@class DriverPlace
---@field service string
---@field id integer
---@field nodes integer
---@field dir string
---@field host string
---@field port integer
---@field ports table<string, integer>
---@field leader integer
---@field term integer
---@field settings table<string, string>
---@field options table<string, string>
---@field of fun(id: integer): DriverPlace
---@field host_of fun(id: integer): string
---@field port_of fun(to: integer, from: integer?): integer
---@field shared_port_of fun(id: integer): integer
---@field wrap fun(words: table): table adds the user and the environment

---@param id integer
---@return DriverPlace
function ServiceCluster:place_of(id)
  local driver = self.driver
  local place = { service = driver.name, id = id, nodes = self.nodes,
    dir = self.members[id].dir, host = self:host_of(id), port = self.port + id,
    ports = {}, leader = self.primary, term = self.term or 1,
    settings = driver.settings, options = driver.options }
  for at, name in ipairs(driver.ports or {}) do
    place.ports[name] = place.port + at * PORT_STEP
  end
  function place.of(other)
    return self:place_of(other)
  end
  function place.host_of(other)
    return self:host_of(other)
  end
  function place.port_of(to, from)
    from = from or id
    return self.proxy and from ~= to and self.proxy:port_of(from, to)
      or self:peer_port(to)
  end
  function place.shared_port_of(other)
    return self.proxy and self.proxy:port_of(nil, other)
      or self:peer_port(other)
  end
  place.door_of = place.shared_port_of -- the earlier name
  function place.wrap(words)
    return wrap(self, place, words)
  end
  return place
end

--- Returns a new connection to a member, which is not open yet.
---@param id integer
---@return DriverConnection
function ServiceCluster:connection_to(id)
  return connection.new(self:place_of(id), self.driver.handshake)
end

-- ---- files -----------------------------------------------------------------

local function read(path)
  local file = io.open(path, "rb")
  local text = file and file:read "*a"
  if file then
    file:close()
  end
  return text
end

--- Returns the end of what a member has printed, on one line.
---@param id integer
---@return string
function ServiceCluster:last_words(id)
  return (shorten.keep_last(read(self.members[id].log) or "", 300)
    :gsub("%s+", " "):gsub(" $", ""))
end

local function write_file(self, place, name, given)
  if type(name) ~= "string" or ("/" .. name .. "/"):find "/%.?%.?/" then
    refuse(self, "files", "a path below the member's directory", name)
  end
  local text = type(given) == "table" and table.concat(given, "\n") .. "\n"
    or fields.text(given)
    or refuse(self, "files: " .. name, "a text or a list of lines", given)
  local path = place.dir .. "/" .. name
  if read(path) ~= text then
    shell.run("mkdir -p -- %s", path:match "^(.*)/")
    os.remove(path) -- it may have become a link
    assert(output.write(path, "own", { text }))
  end
end

-- Touches only what must change, because a supervisor takes a file that changes
-- while its member is down as durable.
local function prepare_directory(self, place)
  local files, owner = self.driver.files, account_of(self).owner
  for name, given in pairs(files and files(place) or {}) do
    write_file(self, place, name, given)
  end
  if owner then
    shell.run("find %s ! -user %s -exec chown -h %s {} +", place.dir,
      owner:match "%d+", owner)
  end
end

-- ---- processes -------------------------------------------------------------

-- A service may start child processes. A watchdog shell in the service's
-- process group kills that group, and all processes with the member's mark,
-- when the test runner exits. The shell is detached, so that the service does
-- not see a child process that it did not start.
local WATCHED = 'exec 3<&0; (trap "" HUP; (read -r line <&3; kill -KILL $('
  .. 'grep -qs "^NSpid:.[0-9]*$" /proc/self/status &&'
  .. ' grep -lszxF "$0" /proc/[0-9]*/environ | cut -d/ -f3) 0) &);'
  .. ' exec 3<&-; export "$0"; %s; exec "$@"'

local function start_process(self, id, given)
  local member = self.members[id]
  member.mark = family.new_mark()
  self.sweeper = self.sweeper or family.new_sweeper()
  local words = { "/bin/sh", "-c", WATCHED:format(self.sweeper.tag),
    member.mark, log = member.log }
  for _, word in ipairs(given) do
    words[#words + 1] = word
  end
  local function start()
    return core.process_start(words)
  end
  local process, message
  if self.hosts then
    process, message = self.hosts:within(id, start)
  else
    process, message = start()
  end
  return process or error(("member %d: %s"):format(id, message), 0)
end

local function set_up(self, id)
  local place = self:place_of(id)
  prepare_directory(self, place)
  local words = self.driver.setup(place)
  if not words then
    return
  end
  local process = start_process(self, id, place.wrap(words))
  local ends = core.now() + SETUP_US
  local how, code
  repeat
    how, code = process:ended(POLL_US)
  until how or core.sim_interrupted() or core.now() > ends
  family.suspend(process, self.members[id].mark):kill()
  process:close()
  if not (how == "exit" and code == 0 or core.sim_interrupted()) then
    error(("member %d: its set-up %s; its log ends with: %s"):format(id,
      how and ("has ended with %s %d"):format(how, code)
        or ("takes more than %.0f s"):format(SETUP_US / 1e6),
      self:last_words(id)), 0)
  end
end

--- Starts the process of a member. Before the first, all members are set up.
---@param id integer
---@return any process as from core.process_start
function ServiceCluster:launch(id)
  for other = 1, self.driver.setup and not self.is_set_up and self.nodes or 0 do
    set_up(self, other)
  end
  self.is_set_up = true
  local place = self:place_of(id)
  local words = self.driver.start(place)
  prepare_directory(self, place)
  return start_process(self, id, self:supervised(id, place.wrap(words)))
end

return ServiceCluster
