-- SPDX-License-Identifier: MIT
--
-- Round trips of the message FORWARD and of its records.

local canonical = require "spec.support.canonical"
local forwarded = require "spec.support.forwarded"
local helper = require "spec.support.helper"
local probe = require "raft.probe"

local pack = canonical.encode
local FORWARD, KINDS, NAME_MAX, BODY_MAX = 72, 6, 63, 300

local function random_record(random)
  return { kind = random:integer(0, KINDS - 1), may_pass = random:boolean(),
    connection = random:indexes(1, 1)[1], id = random:integer(0, 2 ^ 32 - 1),
    time_ms = random:integer(0, 2 ^ 32 - 1), name = random:bytes(0, NAME_MAX),
    body = random:bytes(0, BODY_MAX) }
end

local function random_fields(random)
  local fields = { pack(FORWARD), pack(random:integer(1, 2 ^ 53 - 1)),
    pack(random:integer(0, 2 ^ 32 - 1)) }
  for _, number in ipairs(random:indexes(4, 4)) do
    table.insert(fields, pack(number))
  end
  table.insert(fields, random:bytes(0, 300))
  return fields
end

local function again(fields)
  return probe.forward_again(
    probe.message_params(forwarded.message(7, 1, 2, fields)),
    probe.message_room())
end

describe("wire_record", function ()
  it("is read back whole, and only once its last byte is there", function ()
    helper.check(200, function (random)
      local bytes = forwarded.record(random_record(random))
      local part = bytes:sub(1, random:integer(0, #bytes - 1))
      assert.equal(bytes,
        probe.record_again(bytes .. random:bytes(0, 30), BODY_MAX))
      assert.equal("", probe.record_again(part, BODY_MAX))
    end)
  end)

  it("is refused by its head if a field is too large", function ()
    for name, value in pairs { kind = KINDS, name = ("n"):rep(NAME_MAX + 1),
                               body = ("b"):rep(BODY_MAX + 1) } do
      local record = random_record(helper.random())
      record[name] = value
      local head = forwarded.record(record):sub(1, 23)
      assert.equal("malformed", select(3, probe.record_again(head, BODY_MAX)))
    end
  end)
end)

describe("wire_forward", function ()
  it("is read back", function ()
    helper.check(200, function (random)
      local fields = random_fields(random)
      assert.equal(forwarded.message(7, 1, 2, fields), again(fields))
    end)
  end)

  it("is refused if a number is missing, or is none", function ()
    helper.check(50, function (random)
      local fields, at = random_fields(random), random:integer(2, 7)
      if random:boolean() then
        table.remove(fields, at)
      else
        fields[at] = pack(random:pick { -1, 0.5, true, "1", { 1 } })
      end
      assert.equal("malformed", select(3, again(fields)))
    end)
  end)
end)
