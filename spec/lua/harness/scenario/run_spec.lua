-- SPDX-License-Identifier: MIT
--
-- A runtime error in a scenario or its machine must give a one-line error with
-- the user's file and line, never an internal traceback or a hang.

local constants = require("spec.support.constants")
local scenario_mistake = require("spec.support.scenario_mistake")
local workshop = require("spec.support.workshop")

local LONG, refusal = scenario_mistake.LONG, scenario_mistake.refusal

local STILL = "more than 2000 waits while the clock of the run stood still"

local function in_run(body)
  return 'local raft = require "raft"\nreturn raft.scenario {\n'
    .. "run = function(cluster)\n" .. body .. "\nend }\n"
end

describe("raft.scenario: a mistake in run #long", function()
  local restore

  lazy_setup(function()
    restore = constants.lower("raft.internal.harness.scenario.processes",
      "RESUMES_MAX", 100000, 2000)
  end)
  lazy_teardown(function() restore() end)

  for _, row in ipairs {
    { "FILE:4: assertion failed!", "assert(1 == 2)" },
    { "FILE:4: no x", "assert(nil, 'no x')" },
    { "FILE:4: no x", "error 'no x'" },
    { "FILE:4: raised a table", "error {}" },
    { "FILE:4: raised a table", "error(setmetatable({}, { __tostring ="
      .. " function() error 'no' end }))" },
    { "FILE:4: raised a table", "error(setmetatable({}, { __tostring ="
      .. " function() while true do end end }))" },
    { _VERSION == "Lua 5.5" and "FILE:4: <no error object>"
      or "FILE:4: raised nothing", "error(nil)" },
    { "FILE:4: raised a table", "error(cluster)" },
    { "FILE:4: raised a table", "error(cluster:client())" },
    { "FILE:4: cannot change a protected metatable",
      "setmetatable(cluster, nil)" },
    { "FILE:4: cannot change a protected metatable",
      "setmetatable(cluster:client(), nil)" },
    { "FILE:4: cluster: its fields cannot be set, got 'leader': use a local"
      .. " variable", "cluster.leader = 1" },
    { 'FILE:4: cluster has no "handle"', "cluster.handle:close()" },
    { 'FILE:4: client has no "calls"', "cluster:client().calls[1]:wait()" },
    { 'FILE:4: process has no "thread"',
      "coroutine.resume(cluster:spawn(function() end).thread)" },
    { 'FILE:4: call has no "client"',
      "cluster:client():start('propose', { 'set', 'x', 1 }).client:try()" },
    { "FILE:4: cluster.crash: expected a colon, cluster:crash(…), got a dot",
      "cluster.crash(1)" },
    { "FILE:4: client.propose: expected a colon, client:propose(…), got a dot",
      "cluster:client().propose({ 'set', 'x', 1 })" },
    { "FILE:4: process.wait: expected a colon, process:wait(…), got a dot",
      "cluster:spawn(function() end).wait()" },
    { "FILE:4: call.wait: expected a colon, call:wait(…), got a dot",
      "cluster:client():start('propose', { 'set', 'x', 1 }).wait()" },
    { "FILE:4: coroutine.yield works only inside a coroutine that you made; to"
      .. " wait, use cluster:sleep", "coroutine.yield()" },
    { "FILE:4: waiting is not possible inside of table.sort and other C"
      .. " functions that call a Lua function", "table.sort({ 2, 1 },"
      .. " function(a, b)"
      .. " cluster:sleep '1s' return a < b end)" },
    { "FILE:4: raft.client is not available in scenarios, since a run depends"
      .. " only on its seed: use cluster:client()",
      "raft.client { '127.0.0.1:1' }" },
    { "FILE:4: attempt to call", "nope()" },
    { 'FILE:4: cluster has no "partitoin", did you mean "partition"?',
      "cluster:partitoin({ 1 }, { 2 })" },
    { "FILE:4: cluster:crash: expected a member, 1 to 3, got nothing",
      "cluster:crash(nil)" },
    { "FILE:4: cluster:crash: expected a member, 1 to 3, got the number 4",
      "cluster:crash(4)" },
    { "FILE:4: cluster:crash: expected a member, 1 to 3, got nothing",
      "cluster:crash(cluster:leader())" },
    { "FILE:4: cluster:partition: expected a member, 1 to 3, got nothing",
      "cluster:partition({ 1, nil, 3 }, { nil, 2 })" },
    { "FILE:4: stack overflow", "local function f() return f() + 1 end f()" },
    { "FILE:4: " .. LONG, "while true do pcall(function() while true do end"
      .. " end) end" },
    { "FILE:4: cluster:others: expected a member, 1 to 3, got nothing",
      "cluster:others(nil)" },
    { "FILE:4: cluster:others: expected a member, 1 to 3, got nothing",
      "cluster:others(1, cluster:leader())" },
    { "FILE:4: cluster:random: expected at most 1 argument, got 2",
      "cluster:random(1, 6)" },
    { "FILE:4: cluster:partition: expected a member, 1 to 3, got the string"
      .. ' "a"', "cluster:partition({ 1 }, { 'a' })" },
    { "FILE:4: cluster:partition: expected two or more lists of members, got"
      .. " 1", "cluster:partition({ 1 })" },
    { "FILE:4: cluster:sleep: expected a duration such as"
      .. ' "150ms", "5s" or "2min", got the number 5', "cluster:sleep(5)" },
    { "FILE:4: cluster:random: expected an integer from 1 or a list that"
      .. " is not empty, got the number 0", "cluster:random(0)" },
    { 'FILE:4: cluster:network: unknown option "los", did you mean "loss"?',
      "cluster:network { los = 3 }" },
    { 'FILE:4: cluster:network: option loss: expected a share such as "2%",'
      .. ' or permille, got the string "2"', "cluster:network { loss = '2' }" },
    { 'FILE:4: cluster:disk: unknown option "slo", did you mean "slow"?',
      "cluster:disk(1, { slo = true })" },
    { 'FILE:4: cluster:clock: option jump: expected a duration such as "2s"'
      .. ' or "-500ms", got the number 5', "cluster:clock(1, { jump = 5 })" },
    { 'FILE:4: cluster:client: unknown option "sesion", did you mean'
      .. ' "session"?', "cluster:client { sesion = false }" },
    { "FILE:4: cluster:client: option session: expected true or false, got the"
      .. ' string "no"', "cluster:client { session = 'no' }" },
    { "FILE:4: cluster:client: option only: expected a member before it, got"
      .. " none", "cluster:client { only = true }" },
    { "FILE:4: cluster:set_members: expected a member, 1 to 3, got the number"
      .. " 0", "cluster:set_members({ 1, 'clients' })" },
    { 'FILE:4: client:try: expected "propose" or "query", got the string'
      .. ' "ask"', "cluster:client():try('ask', 1)" },
    { 'FILE:4: a client has no "proposee", did you mean "propose"?',
      "cluster:client():proposee(1)" },
    { "FILE:4: client:query: option read: expected one of linear, lease,"
      .. " follower, stale, got"
      .. ' the string "dirty"',
      "cluster:client():query(1, { read = 'dirty' })" },
    { "FILE:4: client:propose: the command cannot be sent: value: a"
      .. " function cannot be", "cluster:client():propose(print)" },
    { "FILE:4: client:propose: expected a string or an integer as a key,"
      .. " got true (apply_failed)",
      "cluster:client():propose { 'set', true, 1 }" },
    { "FILE:4: client:propose: no member could be reached in time, nothing was"
      .. " sent: cannot connect to 10.0.0.1:", "cluster:kill(1)"
      .. " cluster:spawn(function() return cluster:client(1, { only = true })"
      .. ":propose(1) end)" },
    { "FILE:4: cluster:spawn: expected a function, got nothing",
      "cluster:spawn(nil)" },
    { "FILE:5: in a coroutine", "cluster:spawn(function()\n"
      .. "error 'in a coroutine' end)" },
    { "FILE:5: attempt to index", "local function deeper(t)\n"
      .. "return t.x.y end\ndeeper {}" },
    { "FILE:4: cluster:sleep: expected to be called in run or in a function"
      .. " given to cluster:spawn, got a coroutine of another kind",
      "local ok, m = coroutine.resume(coroutine.create(function()"
      .. " cluster:sleep('1s') end)) error(m, 0)" },
    { "FILE:4: " .. LONG, "while true do end" },
    { "FILE:5: " .. LONG, "local function f()\nwhile true do end end\nf()" },
    { "FILE:4: " .. LONG, "coroutine.wrap(function() while true do end end)()"
    },
    { "FILE:4: " .. LONG, "while true do pcall(error) end" },
    { "FILE:4: " .. STILL, "while true do cluster:sleep '0s' end" },
    { "FILE:5: " .. STILL, "local function f()\ncluster:spawn(f) end\nf()" },
    { "FILE:4: expected the run to end by 601 s, but this still waits",
      "while true do cluster:sleep '1min' end" },
    { "FILE:4: expected the run to end by 601 s, but this still waits",
      "while true do cluster:settle() end" },
    { "FILE:4: cluster:await_leader: expected a leader within 2ms, got none",
      "cluster:await_leader '2ms'" },
    { "not applicable: FILE:4: the simulator has no upgrade",
      "cluster:upgrade(1)" },
  } do
    it(row[1], function()
      local text = refusal(in_run(row[2]))
      assert.equal(row[1], text:sub(1, #row[1]))
    end)
  end

  it("is reported without an internal path, even a shortened one",
    function()
      local blame = require "raft.internal.support.user_code.user_line"
      local thread = coroutine.create(function() end)
      for _, name in ipairs { blame.prefix:sub(2), "..." .. blame.prefix:sub(-6)
      } do
        assert.equal("FILE:4: words", blame.explain(thread,
          name .. "processes.lua:62: words", "FILE:4: "))
      end
      assert.equal("...other/x.lua:1: words", blame.explain(thread,
        "...other/x.lua:1: words", "FILE:4: "))
    end)

  it("is found in code that would be compiled, and calls no hook", function()
    local jit = rawget(_G, "jit")
    if jit then
      finally(jit.off)
      jit.on()
    end
    assert.equal("FILE:4: " .. LONG, refusal(in_run("while true do end")))
  end)

  it("that needs more and more memory ends in time", function()
    local limits = require("raft.internal.support.user_code.limits").LIMITS.run
    local before = limits.bytes
    finally(function()
      limits.bytes = before
    end)
    limits.bytes = 64 * 2 ^ 20
    for _, body in ipairs {
      "local s = 'x' while true do s = s .. s end",
      "local t = {} while true do t[#t + 1] = ('x'):rep(9999) .. #t end",
      "local t = {} while true do t[#t + 1] = {} cluster:sleep '1us'"
        .. " t[#t + 1] = ('x'):rep(99999) .. #t end",
      -- Lua 5.5 does not count these strings.
      "local t = {} for i = 1, 99 do t[i] = ('x'):rep(2 ^ 20 + i)"
        .. " cluster:sleep '1us' end",
    } do
      collectgarbage() -- garbage from earlier specs would count as used memory
      collectgarbage()
      assert.matches("^FILE:[45]: more than 64 MiB of memory: a table or a"
        .. " string without end%?$", refusal(in_run(body)))
    end
  end)

  for name, instead in pairs {
    ["math.random()"] = "cluster:random(n)", ["os.time()"] = "cluster:now()",
    ["os.clock()"] = "cluster:now()",
    ["io.open('x')"] = "functions of the cluster",
  } do
    it("may not call " .. name, function()
      local text = refusal(in_run(name))
      assert.equal(("FILE:4: %s is not available in scenarios, since a run"
        .. " depends only on its seed: use %s"):format(name:match("^[%w.]+"),
        instead), text)
    end)
  end

  it("sees tables in the order of their keys, with pairs and next", function()
    assert.equal("FILE:4: 1 a b c 1", refusal(in_run(
      "local t, s = { c = 1, a = 1, b = 1, 1 }, '' for k in pairs(t) do"
      .. " s = s .. k .. ' ' end error(s .. next(t))")))
  end)

  it("sees no memory addresses, which would differ in a replay", function()
    assert.equal("FILE:4: table function 2", refusal(in_run("error(tostring({})"
      .. " .. string.format(' %s ', print) .. table.concat { 4 / 2 })")))
  end)
end)

describe("raft.scenario: a mistake in the machine #long", function()
  local function with_machine(source)
    local machine = workshop.write(source)
    local text = refusal('return require "raft".scenario { machine = '
      .. ("%q"):format(machine) .. ", run = function(cluster)\n"
      .. "cluster:client():propose(1) end }")
    os.remove(machine)
    return (text:gsub(machine:match "[^/]*$", "MACHINE"))
  end

  it("that does not end names the machine's line", function()
    assert.equal("member 1: MACHINE:2: more than 10000000 instructions: a"
      .. " loop without end? With rollback, only the call fails",
      (with_machine(workshop.NO_ROLLBACK .. "return { new = function() return"
      .. " { apply = function()\nwhile true do end end } end }")
      :gsub("member %d", "member 1")))
  end)

  it("that does not load names it too", function()
    assert.matches("^member %d: machine: MACHINE:1: at the top$",
      with_machine "error 'at the top'")
  end)

  it("that raises is reported to the proposer", function()
    assert.matches("^FILE:2: client:propose: MACHINE:2: no %(apply_failed%)$",
      with_machine("return { new = function() return { apply = function()\n"
      .. "error 'no' end } end }"))
  end)
end)

describe("raft.scenario: a long run", function()
  it("keeps no process that has ended", function()
    local ended = setmetatable({}, { __mode = "k" })
    local result = require("raft").scenario { run = function(cluster)
      for _ = 1, 50 do
        cluster:spawn(function() ended[coroutine.running()] = true end):wait()
      end
      collectgarbage()
      local count = 0
      for _ in pairs(ended) do
        count = count + 1
      end
      assert(count < 3, count .. " are kept") -- the stack may hold the last
    end }:run()
    assert.is_nil(result.violation)
  end)
end)
