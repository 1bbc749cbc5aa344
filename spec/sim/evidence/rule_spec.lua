-- SPDX-License-Identifier: MIT
--
-- Tests when luaraft sim finds a run inconclusive because its history proves
-- too little.

local sim_command = require "spec.support.sim_command"

local HEAD = [[
local raft = require "raft"
local ANY = { init = function() return 0 end,
  step = function(state) return true, state end }
local SET, WRONG, GET = { "set", "x", 1 }, { "incr", "x" }, { "get", "x" }

-- Each row is an operation's name, and the verb and value of each of its calls.
local function repeating(workload)
  function workload:client(cluster, process)
    local client, history = cluster:client(), cluster:history()
    while cluster:is_running() do
      for _, row in ipairs(self) do
        local op, ok = history:invoke(process, row[1], "x", 1), nil
        for i = 2, #row, 2 do
          ok = client:try(row[i], row[i + 1], { timeout = "200ms" })
        end
        history[ok and "ok" or "fail"](history, op)
      end
      cluster:sleep "100ms"
    end
  end
  return workload
end

local function failing_writes(odds)
  return function(node)
    local is_broken, data = node:random(odds) == 1, {}
    node:on("request", function(request)
      if request.is_query then
        node:reply(request, data[request.command[2] ])
      elseif is_broken then
        node:fail(request, 13, "broken")
      else
        data[request.command[2] ] = request.command[3]
        node:reply(request)
      end
    end)
  end
end

local function only_writes()
  return raft.workload.custom { model = "register", operations = {
    write = function() return { value = 1, command = SET } end } }
end
]]

local REFUSES = [[
local S = require("raft.service").new()
function S.command:set(_, _) self:refuse("sold_out", "sold out") end
function S.query:get(_) return 0 end
return S
]]

local PAUSED = [[members = 1, workload = raft.workload.register {},
  nemesis = raft.nemesis.pause { every = "1800ms", lasts = "10ms" }, ]]

describe("the evidence of a simulated run #once", function()
  local command

  before_each(function()
    command = sim_command.open()
  end)

  after_each(function()
    command:close()
  end)

  -- Without 'part', there must be no remark.
  local function expect(code, part, options, flags)
    command:write("test.lua", HEAD .. 'return raft.scenario { duration = "2s",'
      .. " concurrency = 2, " .. options .. " }")
    local got, out, err = command:sim("test.lua " .. (flags or "--strict"))
    assert.equal(code, got, out .. err)
    if part then
      assert.matches(part, out)
    else
      assert.equal("", err)
    end
  end

  it("lacks a write, however the reads are named and sent", function()
    for _, read in ipairs { '"query", { "size" }', '"propose", GET' } do
      expect(3, "no write succeeded.*incr", [[workload = repeating {
        model = ANY, { "deposit", "propose", WRONG }, { "balance", ]]
        .. read .. " } }")
    end
  end)

  it("is inconclusive without a write if only reads succeed", function()
    expect(3, "no write succeeded.*incr", [[workload = repeating {
      model = ANY, { "write", "propose", WRONG }, { "read", "query", GET } }]])
  end)

  it("has a write that began with a query", function()
    expect(0, nil, [[accept = { "blind_model" }, -- ANY is blind on purpose
      workload = repeating { model = ANY,
      { "update", "query", GET, "propose", SET }, { "look", "query", GET } }]])
  end)

  it("is inconclusive if a test with its own check only writes", function()
    expect(3, "there are no reads", [[workload = repeating {
      judge = function() return true end, { "write", "propose", SET } }]])
  end)

  it("is inconclusive if a test expects refusals", function()
    command:write("refuses.lua", REFUSES)
    expect(3, "sold out", [[machine = "refuses.lua",
      workload = repeating { model = ANY, { "buy", "propose", SET },
        { "stock", "query", GET } }]], "")
    expect(3, "no write succeeded", [[workload = repeating {
      judge = function() return true end, { "buy", "propose", WRONG },
      { "stock", "query", GET } }]])
  end)

  it("lacks a write if each cas times out or finds another value", function()
    expect(3, "no write succeeded", [[workload =
      raft.workload.cas_register { mix = { cas = 1 }, timeout = "100ms" }]])
  end)

  it("is inconclusive if the faults block all writes", function()
    for _, nemesis in ipairs {
      "{ run = function(_, cluster) cluster:pause(1) end }",
      'raft.nemesis.pause { every = "1ms", lasts = "5s" }',
    } do
      expect(3, "no write succeeded", [[members = 1,
        workload = repeating { model = ANY, { "write", "propose", SET } },
        nemesis = ]] .. nemesis)
    end
  end)

  it("lacks a write between the faults of all seeds", function()
    for jobs = 1, 2 do
      expect(3, "seeds 1..4: inconclusive: no write succeeded",
        PAUSED .. "program = failing_writes(1)", "--seeds 1..4 --jobs " .. jobs)
    end
    local scenario = dofile(command.folder .. "/test.lua")
    assert.error_matches(function() scenario:check { seeds = "1..2" } end,
      "inconclusive: no write succeeded")
  end)

  it("needs a write in only one seed", function()
    local options = PAUSED .. "program = failing_writes(2)"
    expect(0, nil, options, "--seeds 1..6 --jobs 2")
    local scenario, unlucky = dofile(command.folder .. "/test.lua"), 0
    for seed = 1, 6 do
      unlucky = unlucky + (scenario:run { seed = seed }.ok and 0 or 1)
    end
    assert.is_true(unlucky > 0)
  end)

  it("is inconclusive if no command of a mere load succeeds", function()
    expect(3, "no command succeeded",
      'workload = repeating { { "write", "propose", WRONG } }')
  end)

  it("must have reads in a custom workload, also beside another", function()
    expect(3, "there are no reads", "workload = only_writes()")
    expect(3, "custom: there are no reads", [[workload = raft.workload.all {
      raft.workload.register {}, only_writes() }]])
  end)
end)
