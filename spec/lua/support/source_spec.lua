-- SPDX-License-Identifier: MIT
--
-- Tests loading Lua files that were saved by editors on Windows.

local scenario_file = require "raft.internal.harness.scenario.file"
local source = require "raft.internal.support.user_code.source"
local whole_file = require "spec.support.whole_file"

describe("a Lua file", function ()
  local function saved(text)
    local path = os.tmpname()
    whole_file.write(path, text)
    finally(function () os.remove(path) end)
    return path
  end

  it("may have a byte-order mark, a #! line and CRLF", function ()
    local path = saved "\239\187\191#!/bin/lua\r\nreturn { members = 5 }\r\n"
    assert.same({ members = 5 }, assert(scenario_file.load(path)))
    assert.same({ members = 5 }, assert(source.compile(path))())
  end)

  it("in UTF-16 is refused with the cause", function ()
    assert.matches("got UTF%-16",
      select(2, scenario_file.load(saved "\255\254r\0")))
  end)
end)
