-- SPDX-License-Identifier: MIT
--
-- Tests the rules of scripts/tidy that calls point down, and form no circle.

local direction = require "scripts.lib.rules.direction"
local object = require "scripts.lib.rules.object"

local ORDER = [[
| `core/replica` | dispatch |
| `snapshot/` | snapshots |
| `log/` | the log |
]]
local OBJECTS = [[
core/replica/effect.o:
0 T perform
  U take
  U append
core/replica/snapshot/take.o:
0 T take
  U append
core/replica/log/append.o:
0 T append
  U memcpy
core/uv/server.o:
  U perform
]]
local UPWARD = "core/replica/log/write.o:\n  U append\n  U take\n"

local function said(document, objects)
  local lines = {}
  for _, one in ipairs(direction.check(document, object.symbols(objects))) do
    lines[#lines + 1] = one.path .. ": " .. one.text
  end
  return table.concat(lines, "\n")
end

describe("tidy: the order of a member's parts", function ()
  it("accepts calls that point down", function ()
    assert.equal("", said(ORDER, OBJECTS))
  end)

  it("refuses a call that points up", function ()
    assert.equal("core/replica/log/write.c: uses take of snapshot/, which "
      .. "lies above log/", said(ORDER, OBJECTS .. UPWARD))
  end)

  it("accepts that call only with its reason", function ()
    local row = "| `log/write.c` | `take` | %s |\n"
    assert.equal("", said(ORDER .. row:format "because", OBJECTS .. UPWARD))
    assert.matches("lies above",
      said(ORDER .. "| `log/write.c` | `take` | |\n", OBJECTS .. UPWARD))
    assert.matches("no such reference points up: log/write.c take",
      said(ORDER .. row:format "because", OBJECTS))
  end)

  it("refuses more than ten, whatever their reasons", function ()
    local document, objects = ORDER, OBJECTS
    for n = 1, 11 do
      assert.equal("", said(document, objects))
      document = document .. ("| `log/%d.c` | `perform` | why |\n"):format(n)
      objects = objects .. ("core/replica/log/%d.o:\n  U perform\n"):format(n)
    end
    assert.matches("11 references point up", said(document, objects))
  end)

  it("refuses a part without a place in the order", function ()
    assert.matches("lacks timers/",
      said(ORDER, OBJECTS .. "core/replica/timers/tick.o:\n0 T tick\n"))
  end)
end)

describe("tidy: circles between files", function ()
  local function circles(top, objects)
    local lines = {}
    for i, one in ipairs(direction.circles(top, object.symbols(objects))) do
      lines[i] = one.path .. ": " .. one.text
    end
    return lines
  end

  local CIRCLE = [[
core/client/client.o:
0 T propose
  U send
core/client/send.o:
0 T send
  U dial
core/client/endpoint.o:
0 T dial
  U retry
core/client/call.o:
0 T retry
  U send
]]

  it("accepts two ways to one file", function ()
    assert.same({}, circles("core/replica", OBJECTS))
  end)

  it("names the files and functions of a circle, and no others", function ()
    assert.same({ "core/client/send.c: uses dial of core/client/endpoint.c, "
      .. "which uses retry of core/client/call.c, "
      .. "which uses send of core/client/send.c: "
      .. "join these files, or move a function out of the circle" },
      circles("core/client", CIRCLE))
  end)

  it("refuses a circle through two subdirectories", function ()
    local objects = OBJECTS:gsub("  U memcpy", "  U take")
    assert.equal(1, #circles("core/replica", objects))
  end)

  it("leaves other modules alone", function ()
    assert.same({}, circles("core/replica", OBJECTS .. CIRCLE))
  end)
end)
