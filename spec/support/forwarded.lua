-- SPDX-License-Identifier: MIT
--
-- forwarded.lua - encodes the message FORWARD and its records, as
-- core/wire/forward.h describes them.

local canonical = require "spec.support.canonical"
local probe = require "raft.probe"

local forwarded = {}

local pack = canonical.encode

local WIDTHS = { [0xcc] = 1, [0xcd] = 2, [0xce] = 4, [0xcf] = 8,
                 [0xc4] = 1, [0xc5] = 2, [0xc6] = 4 }

--- Splits a short array into encoded integers and the contents of its bins.
function forwarded.split(array)
  local fields, at = {}, 2
  for i = 1, array:byte() - 0x90 do
    local head = array:byte(at)
    local last = at + (WIDTHS[head] or 0)
    if head >= 0xc4 and head <= 0xc6 then
      at = last + 1
      last = last + tonumber(canonical.hex(array:sub(at - WIDTHS[head], last)),
        16)
    end
    fields[i], at = array:sub(at, last), last + 1
  end
  return fields
end

local function little_endian(number, width)
  local bytes = {}
  for i = 1, width do
    bytes[i] = string.char(math.floor(number / 256 ^ (i - 1)) % 256)
  end
  return table.concat(bytes)
end

local function binary(bytes)
  return "\198" .. little_endian(#bytes, 4):reverse() .. bytes
end

local function shortest_binary(bytes)
  local width = #bytes < 256 and 1 or 2
  return string.char(0xc3 + width) .. little_endian(#bytes, width):reverse()
    .. bytes
end

--- Encodes a table with the fields of struct wire_record.
function forwarded.record(record)
  return string.char(record.kind, record.may_pass and 1 or 0, #record.name)
    .. little_endian(#record.body, 4) .. little_endian(record.connection, 8)
    .. little_endian(record.id, 4) .. little_endian(record.time_ms, 4)
    .. record.name .. record.body
end

--- Encodes a message with a valid checksum. 'fields' has the encoded numbers
-- of its body, from the kind on, and then the bytes of the stream.
function forwarded.message(group, from, to, fields)
  local body = string.char(0x90 + #fields)
    .. table.concat(fields, "", 1, #fields - 1)
    .. shortest_binary(fields[#fields])
  local head = { group = group, from = from, to = to }
  return "\147\2\164raft\149\207"
    .. canonical.bytes(probe.message_checksum(head, body))
    .. pack(group) .. pack(from) .. pack(to) .. binary(body)
end

return forwarded
