-- SPDX-License-Identifier: MIT
--
-- places.lua - the members of an external system as its driver sees them:
-- their directories, files, ports, user and appointed leader.

local connection = require "raft.chaos.driver.connection"
local fields = require "raft.chaos.driver.fields"
local file_tree = require "raft.internal.support.file_tree"
local input = require "raft.internal.support.input"
local messages = require "raft.internal.support.messages"
local ordered = require "raft.ordered"
local output = require "raft.internal.support.output"
local printable = require "raft.internal.support.printable"
local shell = require "raft.internal.support.shell"
local shorten = require "raft.internal.support.shorten"
local tables = require "raft.internal.support.tables"

---@class ExternalPlaces
---@field options ExternalOptions
---@field driver table
---@field links ExternalLinks
---@field programs ClientPrograms
---@field primary integer the leader that the test has appointed
---@field term integer counts the appointments
---@field starts table<integer, StartKind> of each member; default: "first"
---@field is_in table<integer, true> the members, without spares and the removed
---@field was_added table<integer, true>
---@field account { words: string[], owner: string? }? how to become the user
local Places = {}
Places.__index = Places

local external_places = {}

local PORT_STEP = 20 -- between named ports; more than there can be members

---@param options ExternalOptions
---@param links ExternalLinks
---@param programs ClientPrograms
---@return ExternalPlaces
function external_places.new(options, links, programs)
  local is_in = {}
  for id = 1, options.member_count - (options.spares or 0) do
    is_in[id] = true
  end
  return setmetatable({ options = options, driver = options.driver,
    links = links, programs = programs, primary = 1, term = 1, starts = {},
    is_in = is_in, was_added = {} }, Places)
end

local function refuse(self, where, what, value)
  error(("driver %s: %s: %s"):format(self.driver.name, where,
    select(2, messages.expected(what, value))), 0)
end

-- ---- the user --------------------------------------------------------------

-- Root really becomes the user if that user can reach the run's directory.
-- Otherwise it takes the user's number in a user namespace.
local function find_account(self)
  local user, dir = self.driver.user, self.options.dir
  if not user or select(2, shell.finish "id -u") ~= "0" then
    return { words = {} }
  end
  local uid, gid = select(2, shell.finish("id -u -- %s; id -g -- %s", user,
    user)):match "^(%d+)\n(%d+)$"
  if not uid then
    refuse(self, "user", "a user of this host", user)
  end
  local real = { "setpriv", "--reuid=" .. uid, "--regid=" .. gid,
                 "--clear-groups" }
  if shell.finish("chgrp -- %s %s; chmod g+x -- %s; %s ls -d %s/.", gid,
                  dir, dir, real, dir) then
    return { words = real, owner = uid .. ":" .. gid }
  end
  local mapped = { "unshare", "--map-user=" .. uid, "--map-group=" .. gid }
  if not shell.finish("%s true", mapped) then
    error(("driver %s: user %s cannot reach %s; install setpriv, and set TMPDIR"
      .. " to a directory that all users can enter"):format(self.driver.name,
      user, dir), 0)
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
      or refuse(self, "environment: " .. name, "a string", value))
  end
  return tables.append(line, words)
end

-- ---- places ----------------------------------------------------------------

---@alias StartKind "first"|"again"|"wiped"

--- One member, as the functions of a driver see it; see
--- docs/reference/drivers.md.
---@class DriverPlace
---@field service string
---@field id integer
---@field nodes integer the first members
---@field spares integer
---@field members integer[]
---@field was_added boolean
---@field dir string
---@field host string
---@field port integer
---@field ports table<string, integer>
---@field leader integer
---@field term integer
---@field start StartKind which start of the member this is
---@field settings table<string, string>
---@field options table<string, string>
---@field workload string? the name of the scenario's workload
---@field programs ClientPrograms for chaos/driver/client.lua
---@field of fun(id: integer): DriverPlace
---@field host_of fun(id: integer): string
---@field port_of fun(to: integer, from: integer?): integer
---@field shared_port_of fun(id: integer): integer
---@field wrap fun(words: table): table adds the user and the environment

---@param id integer
---@return DriverPlace
function Places:of(id)
  local driver, links = self.driver, self.links
  local spares = self.options.spares or 0
  local place = { service = driver.name, id = id, spares = spares,
    nodes = self.options.member_count - spares,
    members = ordered.keys(self.is_in),
    was_added = self.was_added[id] == true,
    dir = self:dir_of(id), host = links:host_of(id),
    port = self.options.port + id, ports = {}, leader = self.primary,
    term = self.term, start = self.starts[id] or "first",
    settings = driver.settings, options = driver.options,
    workload = self.options.workload, programs = self.programs }
  for at, name in ipairs(driver.ports or {}) do
    place.ports[name] = place.port + at * PORT_STEP
  end
  function place.of(other)
    return self:of(other)
  end
  function place.host_of(other)
    return links:host_of(other)
  end
  function place.port_of(to, from)
    return links:port_of(from or id, to)
  end
  function place.shared_port_of(other)
    return links:port_of(nil, other)
  end
  function place.wrap(words)
    return wrap(self, place, words)
  end
  return place
end

--- Returns a new connection to a member, which is not open yet.
---@param id integer
---@return DriverConnection
function Places:connection_to(id)
  return connection.new(self:of(id), self.driver.handshake)
end

--- Makes a member the leader of all later places, in a new term.
---@param id integer
function Places:appoint(id)
  self.primary, self.term = id, self.term + 1
end

--- Sets what the driver is told about the next start of a member.
---@param id integer
---@param kind StartKind
function Places:expect_start(id, kind)
  self.starts[id] = kind
end

--- Notes that the system has got a member, which starts with an empty disk.
---@param id integer
function Places:add(id)
  self.is_in[id], self.was_added[id], self.starts[id] = true, true, "first"
end

---@param id integer
function Places:remove(id)
  self.is_in[id] = nil
end

-- ---- files -----------------------------------------------------------------

--- Returns the directory of a member.
---@param id integer
---@return string
function Places:dir_of(id)
  return ("%s/%d"):format(self.options.dir, id)
end

--- Returns the file with what a member prints.
---@param id integer
---@return string
function Places:log_of(id)
  return self:dir_of(id) .. ".log"
end

--- Returns the end of what a member has printed, on one line.
---@param id integer
---@return string
function Places:last_words(id)
  local text = shorten.keep_last(input.read(self:log_of(id)) or "", 300)
  return printable.text((text:gsub("%s+", " "):gsub(" $", "")))
end

local function write_file(self, place, name, content)
  if type(name) ~= "string" or ("/" .. name .. "/"):find "/%.?%.?/" then
    refuse(self, "files", "a path below the member's directory", name)
  end
  local text = type(content) == "table" and table.concat(content, "\n") .. "\n"
    or fields.text(content)
    or refuse(self, "files: " .. name, "a string or a list of lines", content)
  local path = place.dir .. "/" .. name
  local old = input.read(path)
  if old ~= text and not (old and self.driver.keeps_files) then
    file_tree.make(path:match "^(.*)/")
    os.remove(path) -- it may have become a link
    assert(output.write(path, "own", { text }))
  end
end

--- Writes the driver's files for a member, and gives them to its user. Touches
--- only what must change, because a supervisor takes a file that changes while
--- its member is down as durable.
---@param place DriverPlace
function Places:prepare(place)
  local files, owner = self.driver.files, account_of(self).owner
  for name, content in pairs(files and files(place) or {}) do
    write_file(self, place, name, content)
  end
  if owner then
    shell.run("find %s ! -user %s -exec chown -h %s {} +", place.dir,
      owner:match "%d+", owner)
  end
end

return external_places
