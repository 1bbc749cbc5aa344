-- SPDX-License-Identifier: MIT
--
-- large_spec.lua - luaraft check on long histories: memory and time
-- limits, progress output, and the size of counterexamples.

local command_line = require "spec.support.command_line"
local core = require "raft.core"
local helper = require "spec.support.helper"
local history = require "raft.history"

-- Writes a history of 'count' operations as JSON lines. Five clients use 'keys'
-- registers and never write the same value twice. Operations are numbered from
-- 1, and the odd ones are reads. Operation number 'stale', if given, reads a
-- value that was overwritten long before.
local function write(path, count, keys, stale)
  local file = assert(io.open(path, "w"))
  local random = helper.random(7)
  local values, running = {}, {}
  local function event(process, kind, one, value)
    file:write(('{"process":%d,"type":"%s","f":"%s","key":%d,"value":%s}\n')
      :format(process, kind, one.f, one.key, value or "null"))
  end
  for number = 1, count do
    local process = number % 5 + 1
    local one = running[process]
    if one then
      event(process, "ok", one, one.value)
    end
    one = { key = random:integer(1, keys), f = "read" }
    if number % 2 == 0 then
      one.f, one.value = "write", number
      event(process, "invoke", one, number)
      values[one.key] = number
    else
      event(process, "invoke", one)
      one.value = number == stale and 2 or values[one.key]
    end
    running[process] = one
  end
  file:close()
end

local function with_history(count, keys, stale, fn)
  local path = os.tmpname()
  write(path, count, keys, stale)
  local ok, message = pcall(fn, path)
  os.remove(path)
  assert(ok, message)
end

describe("luaraft check of a long history #once", function ()
  it("needs little memory to read it", function ()
    with_history(30000, 100, nil, function (path)
      local record = core.history(2 ^ 40)
      for line in io.lines(path) do
        assert(record:feed(line .. "\n"))
      end
      assert(record:feed())
      assert.equal(30000, record:counts().operations)
      assert.is_true(record:counts().bytes < 200 * 30000)
    end)
  end)

  it("takes time in proportion to its length, also with one key", function ()
    with_history(100000, 1, nil, function (path)
      local h = assert(history.read(path))
      assert.equal("linearizable", h:check { time = "20s" }.verdict)
    end)
  end)

  it("shows the place where it went wrong, not all before it", function ()
    with_history(30000, 1, 20001, function (path)
      local result = assert(history.read(path)):check()
      assert.is_false(result.linearizable)
      local found = result.counterexample
      assert.equal(20001, found.blocked.number)
      assert.is_true(#found.operations <= 3)
      assert.is_true(found.earlier > 19000 and found.earlier < 20001)
      assert.is_true(found.first_state > 19000)
      local _, out = command_line.run { "check", path }
      assert.matches("key 1: after %d+ operations, which can lead to the state"
        .. " %d+, no order of %d operations? explains what was seen", out)
    end)
  end)

  it("counts all memory for the limit", function ()
    with_history(helper.full and 60000 or 20000, 1, nil, function (path)
      local _, out = command_line.run { "check", path, "--json" }
      local peak = tonumber(out:match '"peak_kib":(%d+)')
      -- The limits range from 10% to 90% of the peak, so that the check runs
      -- out of memory in each phase: parsing, partitioning and search.
      for part = 1, 9 do
        local code, text = command_line.run { "check", path,
          "--limit-memory", math.floor(peak * part / 10) .. "KiB" }
        assert.equal(3, code, part)
        assert.matches("limit of memory was reached", text)
      end
      assert.equal(0, (command_line.run { "check", path, "--limit-memory",
        peak + 1 .. "KiB" }))
    end)
  end)

  it("shows on a terminal how far it is", function ()
    with_history(200000, 1, nil, function (path)
      local seen = {}
      command_line.run({ "check", path }, nil, function (text)
        seen[text and text:match "%a+ ?%a*$" or "nothing"] = true
      end)
      assert.is_true(seen["MB read"] or seen.operations or seen.states)
      assert.is_true(seen.nothing)
    end)
  end)
end)
