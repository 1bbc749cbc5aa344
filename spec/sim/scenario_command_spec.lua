-- SPDX-License-Identifier: MIT
--
-- Runs luaraft sim as a process, and checks its output and its exit codes.

local json_text = require("raft.internal.support.json")
local sim_command = require("spec.support.sim_command")

local command
local lines_of = sim_command.lines

local function write(name, source)
  return command:write(name, source)
end

local function read(name)
  return command:read(name)
end

local function sim(words)
  return command:sim(words)
end

local HOLDS = [[
local raft = require "raft"
return raft.scenario { run = function(cluster)
  cluster:client():propose { "set", "x", 1 }
  cluster:crash(cluster:await_leader())
end }
]]

local FAILS = [[
local raft = require "raft"
return raft.scenario { run = function(cluster)
  cluster:await_leader()
  assert(cluster:random(40) > 1, "one was drawn")
end }
]]

-- This memory limit makes a run fail early, so shrinking is quick.
local TIGHT = 'return { memory_bytes = 150000 }\n'

describe("luaraft sim #once", function()
  lazy_setup(function()
    command = sim_command.open()
    write("holds.lua", HOLDS)
    write("fails.lua", FAILS)
    write("tight.lua", TIGHT)
  end)

  lazy_teardown(function()
    command:close()
  end)

  it("summarises passing runs and exits with 0", function()
    local code, out, err = sim "holds.lua --seeds 1..10"
    assert.same({ 0, "" }, { code, err })
    assert.matches("^holds.lua: 10 seeds, %d+ events, [%d.]+ s simulated in"
      .. " [%d.]+ s, %d+ times as fast\n  faults: crashes 10[^\n]*\n"
      .. "10 seeds ran; failures: none\n$", out)
  end)

  it("counts cuts apart from partitions, except in JSON", function()
    write("cuts.lua", 'return require "raft".scenario { run = function(one)'
      .. " one:partition(1, 2) one:cut(1, 3) one:cut(3, 1) end }\n")
    assert.matches("faults: partitions 2, one%-way cuts 4",
      (select(2, sim "cuts.lua --seeds 1..2 --jobs 2")))
    assert.matches('"partitions":3',
      (select(2, sim "cuts.lua --seeds 1 --json")))
  end)

  it("says in the last line how many seeds ran, and which checks failed",
  function()
    write("never.lua", 'return require "raft".scenario { run = function(one)'
      .. ' one:not_applicable "never" end }\n')
    for words, last in pairs {
      ["holds.lua --seeds 12"] = "1 seed ran; failures: none",
      ["holds.lua --seeds 3-7 --jobs 2"] = "5 seeds ran; failures: none",
      ["holds.lua --seeds 1..99999 --time 200ms"] =
        "%d+ of 99999 seeds ran until %-%-time was over; failures: none",
      ["holds.lua --time 50ms"] =
        "%d+ seeds? ran until %-%-time was over; failures: none",
      ["fails.lua tight.lua never.lua fails.lua --no-shrink --seeds 1..500"] =
        "%d+ of 2000 seeds ran; failures: memory 1, scenario 2;"
        .. " not applicable: 1",
    } do
      local _, out = sim(words)
      assert.matches("\n" .. last .. "\n$", out)
    end
  end)

  it("refuses seeds that it does not understand, with an example", function()
    for _, seeds in ipairs { "1,5", "5..1", "1..", "x" } do
      local code, _, err = sim("holds.lua --seeds " .. seeds)
      assert.equal(2, code)
      assert.matches("^luaraft: %-%-seeds: expected .* such as 1[.0]+", err)
    end
  end)

  it("says first what failed and how to replay it, with code 1", function()
    local code, out = sim "fails.lua --seeds 1..99 --no-shrink"
    assert.equal(1, code)
    local lines = lines_of(out)
    local seed = lines[1]:match("^fails.lua: seed (%d+): scenario:"
      .. " fails.lua:4: one was drawn %(at %d.%d+ s%)$")
    assert.is_not_nil(seed, lines[1])
    assert.equal("luaraft sim fails.lua --seed " .. seed, lines[2])
    local again, replayed = sim("fails.lua --no-shrink --seed " .. seed)
    assert.equal(1, again)
    assert.equal(lines[1], lines_of(replayed)[1])
  end)

  it("prints one JSON object for each file or profile with --json", function()
    local code, out, err = sim "fails.lua --seeds 1..99 --json --view=a.html"
    assert.equal(1, code)
    local ok, line = json_text.decode(out)
    assert.is_true(ok, line)
    local failure = line.failure
    assert.matches("fails.lua:4: one was drawn", failure.text)
    assert.matches(failure.text, err, 1, true)
    assert.same({ type = "result", file = "fails.lua", ok = false,
      verdict = "failed", seeds = failure.seed, events = line.events,
      simulated_us = line.simulated_us, faults = {}, nemeses = {},
      commands = 0, commands_failed = 0, trace_hash = line.trace_hash,
      commands_refused = 0, commands_raised = 0, warnings = {},
      files = { page = "a.html", small = line.files.small },
      command = ("luaraft sim fails.lua --seed %d"):format(failure.seed),
      failure = { name = "scenario", seed = failure.seed, text = failure.text,
        time_us = failure.time_us } }, line)
    assert.matches("sim_options", read(line.files.small))
    code, out = sim "--profile crashes holds.lua --members 4 --json"
    local lines = lines_of(out)
    assert.same({ 0, 2 }, { code, #lines })
    assert.matches('"faults":{"crashes":%d+.*"nemeses":{}.*"profile":"crashes"'
      .. '.*"verdict":"ok"', lines[1])
    assert.matches('"file":"holds.lua"', lines[2])
    assert.equal(2, (sim "holds.lua --json --trace text"))
  end)

  it("finds the same with several processes", function()
    local _, one = sim "fails.lua --seeds 1..99 --no-shrink"
    local code, two = sim "fails.lua --seeds 1..99 --no-shrink --jobs 3"
    assert.equal(1, code)
    for i = 1, 2 do
      assert.equal(lines_of(one)[i], lines_of(two)[i])
    end
    local function counts(text)
      return text:match("lua: (%d+ seeds, %d+ events)")
    end
    assert.equal(counts(one), counts(two))
    local _, alone = sim "holds.lua --seeds 1..30"
    local _, shared = sim "holds.lua --seeds 1..30 --jobs 3"
    assert.equal(counts(alone), counts(shared))
    assert.matches("30 seeds", shared)
  end)

  it("prints only JSON lines on stdout for --trace json and --json", function()
    write("prints.lua", (HOLDS:gsub("cluster:client", 'print("hello", 1)\n%0')))
    write("long.lua", 'return require "raft".scenario { run = function(cluster)'
      .. ' cluster:sleep("' .. ("日本語"):rep(7) .. '") end }\n')
    for _, words in ipairs { "prints.lua --trace json", "prints.lua --json",
      "prints.lua --json --seeds 1..4 --jobs 2", "long.lua --trace json" } do
      local code, out, err = sim(words .. " --no-shrink")
      assert.equal(words:find "^long" and 1 or 0, code, err)
      assert.is_true(#out > 0)
      for line in out:gmatch "[^\n]*\n" do
        assert.is_true(json_text.decode(line))
        assert.is_nil(line:find("$bytes", 1, true), line)
      end
      local _, printed = err:gsub("hello\t1\n", "")
      assert.equal(words:find "^long" and 0 or words:find "jobs" and 4 or 1,
        printed)
    end
  end)

  it("shows what a scenario prints, also of several processes", function()
    write("prints.lua", (HOLDS:gsub("cluster:client",
      "print(cluster:random(99))\n  %0")))
    local _, one = sim "prints.lua --seeds 1..9"
    local code, two = sim "prints.lua --seeds 1..9 --jobs 2"
    assert.equal(0, code, two)
    assert.matches("^%d+\n%d+\n", one)
    assert.equal(one:match("^[%d\n]+"), two:match("^[%d\n]+"))
  end)

  it("runs each seed in exactly one shard", function()
    local seed_ranges = require "raft.internal.cli.test.sim.seeds"
    for _, range in ipairs { { 1, 7 }, { 5, 24 }, { 3, 999 }, { 9, 2 ^ 52 } } do
      for count = 1, 7 do
        local from, even = range[1], (range[2] - range[1] + 1) / count
        for number = 1, count do
          local part = seed_ranges.of({}, {
            seeds = { first = range[1], last = range[2] },
            shard = { number = number, count = count } })
          assert.equal(from, part.first)
          assert.is_true(math.abs(part.last - part.first + 1 - even) < 1)
          from = part.last + 1
        end
        assert.equal(range[2] + 1, from)
      end
    end
  end)

  it("repeats the failure of a shard without --shard", function()
    local _, out = sim "fails.lua --seeds 1..999 --shard 3/3 --no-shrink"
    assert.is_true(tonumber(out:match "%-%-seed (%d+)\n") > 666, out)
    _, out = sim "fails.lua --time 1min --shard 3/4 --no-shrink"
    assert.matches("\n%d+ seeds? ran; failures: scenario 1\n$", out)
    local seed = out:match "%-%-seed (2%d%d%d%d%d%d%d%d%d%d)\n"
    assert.equal(1, (sim("fails.lua --no-shrink --seed " .. seed)))
  end)

  it("refuses a shard that would test nothing", function()
    for words, message in pairs {
      ["--shard 1/2"] = "expected --seeds or --time beside --shard",
      ["--shard 1/4 --seeds 1..3"] = "at least 4 seeds for 4 shards, got 3",
      ["--shard 0/4 --seeds 1..9"] = "with K from 1 to N",
      ["--shard 5/4 --seeds 1..9"] = "with K from 1 to N",
      ["--shard 1/100001 --time 1s"] = "N up to 100000",
      ["--shard 4 --seeds 1..9"] = "expected K/N such as 2/8",
    } do
      local code, _, err = sim("holds.lua " .. words)
      assert.equal(2, code)
      assert.matches(message, err, 1, true)
    end
  end)

  it("divides the seeds evenly among processes", function()
    local parts = require("raft.internal.cli.test.sim.jobs").parts
    local function sizes(seeds, count, most)
      local list, from = {}, seeds.first
      for i, part in ipairs(parts(seeds, count, most)) do
        assert.equal(from, part.first) -- no seed is repeated or skipped
        list[i], from = part.last - part.first + 1, part.last + 1
      end
      return list
    end
    assert.same({ 64, 64 }, sizes({ first = 1, last = 500 }, 2, 64))
    assert.same({ 44, 44 }, sizes({ first = 113, last = 200 }, 2, 64))
    assert.same({ 2, 2, 1 }, sizes({ first = 7, last = 11 }, 3, 8))
    assert.same({ 1 }, sizes({ first = 7, last = 7 }, 3, 8))
  end)

  it("exits with the worst result of several files", function()
    local code, out = sim "holds.lua fails.lua --seeds 1..40 --no-shrink"
    assert.equal(1, code)
    assert.matches("^holds.lua: 40 seeds", out)
  end)

  it("shows where an error was only when asked", function()
    local _, without = sim "fails.lua --seeds 1..99 --no-shrink"
    local _, with = sim "fails.lua --seeds 1..99 --no-shrink --traceback"
    assert.is_nil(without:find("stack traceback", 1, true))
    assert.is_not_nil(with:find("stack traceback", 1, true))
  end)

  it("refuses an invalid scenario in one line, with code 2", function()
    for source, words in pairs {
      ["return {"] = "bad.lua:",
      ["return 7"] = "bad.lua: expected the file to return raft.scenario",
      ["return { los = 3 }"] = 'bad.lua: options: unknown option "los", did'
        .. ' you mean "loss"?',
      ["return require 'raft'.scenario { run = print, machine = 'no' }"]
        = "bad.lua:1: machine: expected a module name or the path of a Lua",
      ["return require 'raft'.scenario { run = print, machine = 'no.lua' }"]
        = "bad.lua:1: machine: cannot read no.lua: No such file",
      ["return require 'raft'.scenario { schedule = {}, of = 'no.lua' }"]
        = "bad.lua:1: raft.scenario: option of: no.lua: No such file",
      ["local n = require 'raft' return n.scenario { members = 99 }"]
        = "bad.lua:1: raft.scenario: option members: expected an integer",
    } do
      write("bad.lua", source)
      local code, out, err = sim "bad.lua"
      assert.same({ 2, "" }, { code, out })
      assert.equal("luaraft sim: " .. words, err:sub(1, 13 + #words))
      assert.equal(1, #lines_of(err))
    end
  end)

  it("refuses a wrong command line with code 2", function()
    write("crashes.lua", "return require 'raft'.scenario { schedule = {"
      .. " { at = '1s', 'crash', 3 } } }")
    write("rows.lua", "return { schedule = { { at = '1s', 'crash', 3 } } }")
    for words, said in pairs {
      [""] = "expected a file or %-%-profile NAME, got neither",
      ["nowhere.lua"] = "nowhere.lua: No such file",
      ["--profile everythin"] = 'there is no "everythin", did you mean'
        .. ' "everything"',
      ["holds.lua --seeds 9..1"] = "expected seeds such as 1..1000, got 9..1:"
        .. " the first is above the last",
      ["holds.lua --seed 1 --seeds 1..2"] = "expected one of %-%-seed and"
        .. " %-%-seeds, got both",
      ["holds.lua --time 0s"] = "expected a duration above 0, got 0s",
      ["crashes.lua --members 2"] = "crashes.lua:1: options: schedule%[1%]:"
        .. " crash: expected a member, 1 to 2, got the number 3",
      ["rows.lua --members 2"] = "rows.lua: options: schedule%[1%]: crash:"
        .. " expected a member, 1 to 2, got the number 3",
      ["holds.lua --sed 1"] = "unknown option",
      ["holds.lua --time 5"] = "expected a duration",
    } do
      local code, out, err = sim(words)
      assert.same({ 2, "" }, { code, out })
      assert.matches(said, err)
      assert.equal(1, #lines_of(err))
    end
  end)

  it("exits with 3 if the runtime lacks a required feature", function()
    write("lacks.lua", 'return require "raft".scenario {'
      .. " run = function(cluster)\ncluster:upgrade(1) end }")
    local code, out = sim "lacks.lua"
    assert.equal(3, code)
    assert.matches("^lacks.lua: seed 1: not applicable: lacks.lua:2: the"
      .. " simulator has no upgrade", out)
  end)

  it("goes on until the time is over", function()
    local code, out = sim "holds.lua --time 2s"
    assert.equal(0, code)
    assert.is_true(tonumber(out:match("(%d+) seeds")) > 1)
  end)

  it("runs profiles, and more members", function()
    local code, out = sim "--profile crashes --seed 3 --members 5"
    assert.equal(0, code)
    assert.matches("^profile crashes: 1 seed, ", out)
  end)

  it("prints the trace as text, and as JSON alone", function()
    local _, text = sim "holds.lua --trace text"
    assert.matches("becomes leader", text)
    local code, out = sim "holds.lua --trace json"
    assert.equal(0, code)
    local json = require("raft.internal.support.json")
    for i, line in ipairs(lines_of(out)) do
      assert.is_true((json.decode(line)), i)
    end
    assert.is_true(#lines_of(out) > 20)
  end)

  it("shows notes, and the name of the scenario", function()
    write("named.lua", [[
      return require("raft").scenario { name = "a story",
        run = function(cluster) cluster:note "it begins" end }
    ]])
    local code, out = sim "named.lua --trace text"
    assert.equal(0, code)
    assert.matches("\na story, seed 1\n", out)
    assert.matches("\n +1000%.000 ms +NOTE it begins\n", out)
  end)

  it("ends its output with all logs at the time of the failure", function()
    write("fails.lua", [[
      return require("raft").scenario { run = function(cluster)
        cluster:await_leader()
        error "in vain"
      end }
    ]])
    local _, out = sim "fails.lua --trace text --no-shrink"
    local log = " %d +log from 1: 1[^\n]*\n[^\n]*"
    assert.matches(log .. log .. log .. "VIOLATION scenario: [^\n]*in vain\n",
      out)
  end)

  it("has a bug only in the build with bugs", function()
    write("holds.lua", HOLDS)
    local bugs = #require("raft.core").bugs > 0
    local code, _, err = sim "holds.lua --bug no_deduplicatoin"
    assert.equal(2, code)
    assert.equal("luaraft sim: --bug: " .. (bugs
      and 'there is no "no_deduplicatoin", did you mean "no_deduplication"?'
        .. " (luaraft bugs)"
      or "this build has no bugs; in a checkout, run `scripts/bugs build`, then"
        .. " this again with RAFT_BUILD=build/bugs") .. "\n", err)
    if bugs then
      local out
      code, out = sim "holds.lua --bug vote_before_sync --no-shrink"
      assert.equal(1, code)
      assert.matches("\nluaraft sim holds.lua %-%-seed 1 "
        .. "%-%-bug vote_before_sync\n", out)
      code, out = sim("holds.lua --bug vote_before_sync --seeds 1..20 "
        .. "--jobs 2 --no-shrink")
      assert.equal(1, code)
      assert.matches("durable_ack", out)
    end
  end)

  it("writes an HTML report", function()
    local code, out = sim "holds.lua --view=page.html"
    assert.equal(0, code)
    assert.matches("  page: page.html\n", out)
    assert.matches("^<!DOCTYPE html>", read "page.html")
  end)

  it("records a schedule that reproduces the run", function()
    local code, out = sim "holds.lua --seed 4 --record again.lua"
    assert.equal(0, code)
    local _, replayed = sim "again.lua"
    assert.equal(out:match("%d+ events"), replayed:match("%d+ events"))
    assert.matches("crashes 1", replayed)
  end)

  it("shrinks a failure into a file that fails the same way", function()
    local code, out = sim "tight.lua"
    assert.equal(1, code)
    local path = out:match("  shrunk to %d+ of %d+ rows in %d+ runs: (%S+)"
      .. "\n1 seed ran; failures: memory 1\n$")
    assert.equal("tight-1-small.lua", path)
    local again, small = sim(path .. " --no-shrink")
    assert.equal(1, again)
    assert.matches("^%S+: seed 1: memory: member %d holds", small)
  end)

  it("does what docs/scenarios.md shows", function()
    local page = read("../.." .. command.root .. "/docs/scenarios.md")
    write("majority.lua", page:match("```lua\n(.-)```"))
    local count = 0
    for line in page:match("```sh\n(.-)```"):gmatch("[^\n]+") do
      local code, out, err = command:shell(line)
      assert.same({ 0, "" }, { code, err }, line .. "\n" .. out)
      count = count + 1
    end
    assert.equal(4, count)
  end)
end)
