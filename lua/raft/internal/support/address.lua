-- SPDX-License-Identifier: MIT
--
-- address.lua - parses addresses, ids of members, and lists of members.
--
-- Only the form is checked: no host name is looked up.

local lists = require "raft.internal.support.list"
local quantity = require "raft.internal.support.quantity"
local messages = require "raft.internal.support.messages"

local address = {}

-- Limits, as in core/wire/configuration.h, core/client/client.h and
-- core/base/limit.h:
address.BYTES_MAX = 127 -- length of one address "host:port"
address.LIST_MAX = 64 -- addresses for one client
address.MEMBERS_MAX = 15 -- members of one cluster
address.PROGRAM_MEMBERS_MAX = 30 -- SIM_MEMBERS_MAX of core/sim/simulation.h

local expected = messages.expected

local function split_address(text)
  local host, port = text:match("^%[([%x:.]+)%]:(%d+)$")
  if host then
    return host, port
  end
  return text:match("^([%w_.-]+):(%d+)$")
end

local INVISIBLE = { ["\239\187\191"] = "a byte order mark",
  ["\194\160"] = "a no-break space" }

-- Returns what the quotation of a wrong address would not show.
local function hidden_fault(text)
  local other = text:match "[\128-\255][\128-\191]?[\128-\191]?[\128-\191]?"
  if other then
    return (", which has %s (%s)"):format(
      INVISIBLE[other] or "a character that is not ASCII",
      (other:gsub(".", function (byte)
        return ("\\x%02X"):format(byte:byte())
      end)))
  elseif #text > address.BYTES_MAX then
    return (", which is longer than %d bytes"):format(address.BYTES_MAX)
  end
  return ""
end

--- Parses an address: "127.0.0.1:7101" -> { host = "127.0.0.1", port = 7101 }.
-- An IPv6 address is written in brackets: "[::1]:7101".
---@param value any
---@return { host: string, port: integer }?
---@return string? message
function address.parse(value)
  if type(value) ~= "string" then
    return expected('an address "host:port"', value)
  end
  local host, port = split_address(value)
  if not host or #value > address.BYTES_MAX then
    return nil, select(2, expected('an address "host:port"', value))
      .. hidden_fault(value)
  end
  local number = assert(tonumber(port))
  if #port > 5 or number < 1 or number > 65535 then
    return expected('an address "host:port" with a port from 1 to 65535',
      value)
  end
  return { host = host, port = math.floor(number) }
end

---@param host string as from address.parse
---@return boolean
function address.is_ip(host)
  return (host:find "^[%d.]+$" or host:find ":") ~= nil
end

--- Returns whether an address stands for all interfaces. The resolver also
-- takes 0, 0.0, 0x0 and [::ffff:0.0.0.0] for that.
---@param at string
---@return boolean
function address.is_wildcard(at)
  local plain = at:lower():gsub("^%[[0:]*:ffff:", "["):gsub("0x", "0")
  return plain:find "^%[?[0.:]+%]?:%d+$" ~= nil
end

--- Parses a member's id: a whole number from 1, or a string of digits from a
-- command line.
---@param value any
---@return integer?
---@return string? message
function address.id(value)
  local number = value
  if type(value) == "string" and #value <= 16 and value:find("^%d+$") then
    number = tonumber(value)
  end
  if type(number) ~= "number" or number < 1 or number % 1 ~= 0
     or number > quantity.MAX then
    return expected("a member id, an integer from 1", value)
  end
  return math.floor(number)
end

local MEMBERS = 'members such as "1=host:port,2=host:port"'
local MAP = { noun = "members", example = "1=host:port,2=host:port" }
local WANTED = { noun = "members", example = "1,2,4=host:port" }
local ADDRESSES = { noun = "addresses", example = "host:port,host:port",
  has_options = true }

-- Checks one member and adds it to the list.
---@return true?
---@return string? message
local function add_member(list, key, value)
  local id, message = address.id(key)
  if not id then
    return nil, message
  end
  local parsed
  parsed, message = address.parse(value)
  if not parsed then
    return nil, ("member %d: %s"):format(id, message)
  end
  for _, other in ipairs(list) do
    if other.id == id then
      return nil, ("member %d is named twice"):format(id)
    end
    local there = assert(address.parse(other.address))
    if there.host == parsed.host and there.port == parsed.port then
      return nil, ("members %d and %d have the same address %s"):format(
        other.id, id, value)
    end
  end
  list[#list + 1] = { id = id, address = value }
  return true
end

local function members_of_text(text, list)
  local ok, message = lists.read(text, MAP, function (item)
    local key, value = item:match("^([^=]*)=(.*)$")
    if not key then
      return expected(MEMBERS, item)
    end
    return add_member(list, key, value)
  end)
  return ok and list or nil, message
end

local function members_of_table(map, list)
  local keys = {}
  for key in pairs(map) do
    if type(key) ~= "number" then
      return expected("a member id, an integer from 1", key)
    end
    keys[#keys + 1] = key
  end
  table.sort(keys)
  for _, key in ipairs(keys) do
    local ok, message = add_member(list, key, map[key])
    if not ok then
      return nil, message
    end
  end
  return list
end

--- Parses the members of a new cluster.
---@param value any "1=host:port,2=host:port" or { [1] = "host:port", … }
---@return { id: integer, address: string }[]? members sorted by id
---@return string? message
function address.members(value)
  local list = {} ---@type table?
  local message
  if type(value) == "string" then
    list, message = members_of_text(value, list)
  elseif type(value) == "table" then
    list, message = members_of_table(value, list)
  else
    return expected(MEMBERS, value)
  end
  if not list then
    return nil, message
  elseif #list == 0 then
    return nil, "expected " .. MEMBERS .. ", got none"
  elseif #list > address.MEMBERS_MAX then
    return nil, ("expected at most %d members, got %d"):format(
      address.MEMBERS_MAX, #list)
  end
  table.sort(list, function (a, b)
    return a.id < b.id
  end)
  return list
end

-- Parses one member. Returns the id for "4", and a pair of id and address for
-- "4=host:port".
local function wanted_member(item)
  if type(item) ~= "string" then
    return item
  end
  local key, at = item:match("^([^=]*)=(.*)$")
  local id, message = address.id(key or item)
  if not id or not key then
    return id, message
  end
  local ok, why = address.parse(at)
  return ok and { id, at } or nil, why
end

--- Parses the new member list for admin:set.
---@param value string|table a text such as "1,2,4=host:port", in which only new
--- members need an address; or a list such as { 1, 2, { 4, "host:port" } }.
--- Items that are not strings are not checked here: the leader validates them.
---@return table? members a list in which each item is an id or { id, address }
---@return string? message
function address.wanted_members(value)
  return lists.read(value, WANTED, wanted_member)
end

-- Parses a list of at most 'most' addresses.
local function read_list(value, most)
  if type(value) ~= "string" and type(value) ~= "table" then
    return expected('addresses such as "host:port,host:port"', value)
  end
  if type(value) == "table" and type(value[1]) == "string"
     and value[1]:find "[,;%s]"
     and #(lists.read(value, ADDRESSES) or {}) == 1 then
    value = value[1]
  end
  local list, message = lists.read(value, ADDRESSES, function (item)
    local ok, why = address.parse(item)
    return ok and item or nil, why
  end)
  if list and #list > most then
    return nil, ("expected at most %d addresses, got %d"):format(most, #list)
  elseif list and #list == 0 then
    return nil, 'expected addresses such as "host:port,host:port", got none'
  end
  return list, message
end

--- Parses the addresses for a client.
---@param value any "host:port,host:port" or { "host:port", "host:port" }. The
--- only item of a table may be a text of the first form.
---@return string[]?
---@return string? message
function address.list(value)
  return read_list(value, address.LIST_MAX)
end

--- Parses the option 'peers', which leaves one place for a joiner.
---@param value any as for address.list
---@return string[]?
---@return string? message
function address.peers(value)
  return read_list(value, address.MEMBERS_MAX - 1)
end

return address
