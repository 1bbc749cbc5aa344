-- SPDX-License-Identifier: MIT
--
-- The clients, keys and checks of luaraft maelstrom test.

local sim_command = require "spec.support.sim_command"

-- A child that gives each answer twice, and has no "src". Its ids are made of
-- what its argument names.
local IDS = [[
io.stdout:setvbuf "line"
local last = ""
for line in io.lines() do
  local src, id = line:match '"src":"(%w+)"', line:match '"msg_id":(%d+)'
  print(last)
  last = ('{"dest":"%s","body":{"type":"%s_ok","in_reply_to":%s,"id":"%s"}}')
    :format(src, line:match '"type":"(%a+)"', id,
      (arg[1]:gsub("%a+", { src = src, id = id })))
  print(last)
end]]

-- A child whose ids are its clients' names. Its arguments are the in_reply_to
-- of all answers, or "right", and further text of each message.
local NAMES = [[
io.stdout:setvbuf "line"
for line in io.lines() do
  local src, id = line:match '"src":"(%w+)"', line:match '"msg_id":(%d+)'
  print(('{"src":"n0","dest":"%s","body":{"type":"%s_ok","in_reply_to":%s,'
    .. '"id":"%s"}%s}'):format(src, line:match '"type":"(%a+)"',
    tonumber(arg[1]) or id, src, arg[2] or ""))
end]]

describe("luaraft maelstrom test", function()
  local command

  before_each(function() command = sim_command.open() end)
  after_each(function() command:close() end)

  local function run(expected, line)
    local code, out, err = command:shell("luaraft " .. line)
    assert.equal(expected, code, out .. err)
    return out .. err
  end

  local function plant(name, old, new)
    local file = assert(io.open("spec/sim/maelstrom/programs/" .. name))
    command:write("a.lua", (file:read "*a":gsub(old, new)))
    file:close()
  end

  local function test(expected, flags)
    return run(expected, "maelstrom test --bin a.lua " .. flags)
  end

  local function write_child(text)
    command:shell("chmod +x " .. command:write("a.lua",
      ("#!/usr/bin/env %s\n%s"):format(command:words():match "%S+", text)))
  end

  it("doubts a type of request that is never answered", function()
    plant("kv.lua", '  if BUG == "refuses"',
      'if request.command.type == "cas" then return end %0')
    assert.matches("no cas succeeded", test(3, "--time-limit 3 --rate 50"))
  end)

  it("doubts refusals only from a member that serves other types", function()
    local flags = "--node-count 3 --time-limit 3 --rate 10"
    plant("kv.lua", 'BUG == "refuses".-then',
      'request.command.type == "cas" then')
    assert.matches("no cas succeeded, so", test(3, flags))
    plant("kv.lua", 'BUG == "refuses".-then', "node.id > 1 then")
    test(0, flags)
  end)

  it("begins values at 0", function()
    plant("broadcast.lua", "if has%[value%]", "%0 or value == 0")
    assert.matches("add 0 ", test(1, "-w broadcast --time-limit 2"))
  end)

  it("begins keys at 0, and names the value that a cas has met", function()
    plant("kv.lua", "if answer.code then",
      "%0 print(request.command.key .. ' ' .. answer.text)")
    assert.matches("\n0 current value %d is not %d",
      test(0, "--time-limit 1 --rate 200"))
  end)

  it("remarks on a further field", function()
    plant("broadcast.lua", '%.%. "_ok"', "%0, more = 1")
    assert.matches('would refuse the field "more" in broadcast_ok',
      test(0, "-w broadcast --time-limit 2 --test-count 4"))
  end)

  it("lets each client count its own messages #once #slow", function()
    write_child(IDS)
    local flags = "-w unique-ids --node-count 2 --time-limit 1 --rate 50 "
    assert.matches('same id.*returned "1"', test(1, flags .. "id"))
    assert.matches('"names_from":0',
      command:read "test-unique-ids-1-chaos/page.html")
    assert.matches('faults: one%-way cuts.*without "src"',
      test(0, flags .. "src.id --nemesis partition --nemesis-interval 0.1"))
  end)

  it("lets a client keep its name #once", function()
    write_child(NAMES)
    assert.matches("same id",
      test(1, "-w unique-ids --node-count 1 --time-limit 1 --rate 20 right"))
  end)

  it("runs a saved test of any revision, and remarks on the first", function()
    plant("echo.lua", "^", "")
    local function saved(revision)
      return run(0, "sim " .. command:write("old.lua", ([[
        return require "raft.maelstrom" { workload = "echo", bin = "a.lua",
          simulate = true, time_limit = 1, revision = %d }]]):format(revision)))
    end
    assert.matches("remark: this test was saved with revision 1", saved(1))
    assert.not_matches("revision", saved(2))
  end)

  it("says what to do about another request for a revision", function()
    assert.matches("unknown option.*revision", test(2, "--revision 1"))
    local maelstrom = require("raft").workload.maelstrom
    assert.is_table(maelstrom { name = "echo", revision = 2 })
    assert.error_matches(function()
      maelstrom { name = "echo", revision = 1 }
    end, "revision: expected 2, got 1: leave the option out")
  end)

  it("remarks on a field beside the body #once", function()
    write_child(NAMES)
    local out = test(1, "-w unique-ids --node-count 1 --time-limit 1 --rate 20"
      .. [[ right ',"id":1,"clock":1']])
    assert.matches('would refuse the field "clock" beside "body"', out)
    assert.not_matches('the field "id"', out)
  end)

  it("fails answers that all name the first request #once #slow", function()
    write_child(NAMES)
    assert.matches('expected "in_reply_to": 2 in generate_ok to c%d, got 1',
      test(1, "-w unique-ids --node-count 2 --time-limit 1 --rate 20 1"))
  end)

  it("passes a repeated answer in place of the last ones #once #slow",
  function()
    write_child((NAMES:gsub("tonumber%(arg%[1%]%) or id, src",
      "math.min(tonumber(id), 3), src .. '.' .. id")))
    assert.not_matches("in_reply_to",
      test(0, "-w unique-ids --node-count 1 --time-limit 1 --rate 20"))
  end)

  it("shrinks to a broadcast and a cut, which pass after the fix", function()
    plant("broadcast.lua", "node.options.bug", '"no_retry"')
    assert.matches("1 of its requests and 1 of its faults",
      test(1, "-w broadcast --time-limit 10 --nemesis partition"
        .. " --topology line"))
    local out = run(1, "sim test-broadcast-1-small.lua --view a.html")
    local page = command:read "a.html"
    assert.near(tonumber(out:match "at (%S+) s%) was acknowledged"),
      tonumber(page:match '"lost_at":(%d+)') / 1e6, 0.01)
    assert.matches(out:match "final%-(%d)"
      .. " gives the wrong answer “read_ok messages=", page)
    plant("broadcast.lua", "node.options.bug", "nil")
    run(0, "sim test-broadcast-1-small.lua")
  end)
end)

describe("a page", function()
  it("marks the right one of calls with equal times", function()
    local calls, operations = {}, {}
    for i = 1, 3 do
      calls[i] = { from = 5, to = 9 }
      operations[i] = { process = i, call_time = 5, end_time = 9 }
    end
    require("raft.internal.harness.scenario.result.picture")
      .mark({ operations = calls },
      { operations = { operations[2] } }, { operations = operations })
    assert.same({ [2] = true },
      { calls[1].marked, calls[2].marked, calls[3].marked })
  end)
end)
