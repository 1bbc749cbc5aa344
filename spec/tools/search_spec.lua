-- SPDX-License-Identifier: MIT
--
-- Tests scripts/seeds --time. Most specs give it small shell commands as
-- methods, and a clock on which each slice takes 100 seconds.

local Cluster = require "spec.real.cluster"
local input = require "raft.internal.support.input"
local shell = require "raft.internal.support.shell"
local workshop = require "spec.support.workshop"

local PASS = "echo search: passed 2; echo search: done"

local DRIVER = [[
package.path = "./?.lua;lua/?.lua"
local shell = require "raft.internal.support.shell"
local time, chosen = 0, {}
local given = { time = 400, from = 5, jobs = 1, dir = %q,
  shard = { number = 1, count = 1 } }
local function method(name, text, share, limit)
  table.insert(chosen, { name = name, share = share or 1,
    subjects = function () return { "x", "y" } end,
    plan = function (turn)
      time = time + 100
      return { subject = turn.subjects[1], seed = turn.seed,
        limit = limit or 600,
        command = shell.line((text:gsub("SEED", turn.seed))) }
    end })
end
local PASS = %q
%s
os.exit(require("scripts.lib.search.run").search(chosen, given,
  function () return time end))]]

local dir

local function search(source)
  return Cluster.sh("lua5.4 " .. workshop.write(DRIVER:format(dir, PASS,
    source), dir .. "/driver.lua"))
end

local METHOD, SUBJECT, SEED, VERDICT = 3, 4, 5, 6

-- Returns a column of the record, as one line.
local function column(number)
  return select(2, shell.finish("cut -f %d %s/slices.tsv | xargs", number, dir))
end

local function has(text, part)
  assert.matches(part, text, 1, true)
end

local function method_of(name)
  for _, method in ipairs(require("scripts.lib.search.methods").ALL) do
    if method.name == name then
      return method
    end
  end
end

local function turn_of(subject)
  return { method = "any", subjects = { subject }, seconds = 0, seed = 7,
    short_seed = 7, random = require("raft.internal.support.random").new(1) }
end

-- Runs one slice of a real method.
local function slice_of(name, subject)
  local plan = method_of(name).plan(turn_of(subject),
    { build = os.getenv "RAFT_BUILD", dir = dir })
  local status, log = Cluster.sh(plan.command.text)
  return require("scripts.lib.search.slice").judge(
    { status = status, log = log }, plan, false), log
end

local function in_new_folders()
  before_each(function ()
    dir = select(2, assert(shell.finish "mktemp -d"))
  end)
  after_each(function ()
    shell.run("rm -rf %s", dir)
  end)
end

describe("the search #once", function ()
  in_new_folders()

  it("gives methods their shares, and subjects their turns", function ()
    local code, text = search [[given.time = 600
      method("a", PASS, 2) method("b", PASS, 1)]]
    assert.equal(0, code, text)
    assert.equal("a b a a b a", column(METHOD))
    assert.equal(3, select(2, column(SUBJECT):gsub("x", "")))
    assert.matches("first seed 5,.*\na +4 +8 +0 .*findings: 0\n$", text)
  end)

  it("gives shards different seeds, and appends to its record", function ()
    for number = 1, 2 do
      search(([[given.time, given.shard = 200, { number = %d, count = 2 }
        method("a", PASS)]]):format(number))
    end
    assert.equal("5 2000005 1000005 3000005", column(SEED))
  end)

  it("goes on after failures, and groups equal ones", function ()
    local code, text = search [[given.time = 300
      method("a", "echo search: begin try SEED;"
        .. "echo search: failed entry SEED is lost;" .. PASS)
      method("b", "echo search: failed another;" .. PASS)]]
    assert.equal(1, code)
    has(text, "FAILED (2): entry 5 is lost\n  try 5\n")
    has(text, "findings: 2\n")
    has(input.read(text:match "output: (%S+)"), "entry 5 is lost")
    has(input.read(dir .. "/failures.tsv"), "\ttry 2000005\n")
  end)

  it("goes on after a crash, an early exit and a hang", function ()
    local code, text = search [[
      method("crash", "echo search: begin try SEED; kill -KILL $$")
      method("early", "echo search: passed 1")
      method("hang", "sleep 999", 1, 0.1) method("a", PASS)]]
    assert.equal(1, code)
    assert.equal("failed failed failed passed", column(VERDICT))
    has(text, "crashes with exit code 137\n  try 5\n")
    has(text, "hangs\n  sleep 999\n")
  end)

  it("ends the processes that a crashed slice has left", function ()
    search [[given.time = 200
      local lock = given.dir .. "/lock"
      method("a", "exec 9> " .. lock .. "; flock 9; sleep 999 & exit 1")
      method("b", "flock -w 60 " .. lock .. " true || exit 1;" .. PASS)]]
    assert.equal("failed passed", column(VERDICT))
  end)

  it("does not pass a method that has tested nothing", function ()
    local code, text = search [[given.time = 300
      method("a", PASS) method("b", "echo search: done")
      method("c", "echo skipped: no server")]]
    assert.equal(3, code)
    assert.equal("passed empty empty", column(VERDICT))
    has(text, "findings: 0; tested nothing: b, c\n")
  end)

  it("stops a slice at the end, which is no pass and no hang", function ()
    local code, text = search [[given.time = 0.1 method("a", "sleep 999")]]
    assert.same({ 3, "unfinished" }, { code, column(VERDICT) })
    has(text, "unfinished after 100 s: sleep 999\n")
  end)
end)

describe("a slice of the search #once", function ()
  in_new_folders()

  it("prints a command that repeats a failed seed", function ()
    local failure = slice_of("scenarios",
      "spec/fixture/tells_seed.lua").failures[1]
    has(failure.text, "the seed draws ")
    local code, text = Cluster.sh(failure.again .. " --no-shrink")
    assert.equal(1, code)
    has(text, "seed 7: " .. failure.text)
  end)

  it("names a command for a profile with a random heal", function ()
    local result, log = slice_of("profiles", "healed:quiet")
    assert.same({ "passed", 1 }, { result.verdict, result.passed })
    local sim = require "raft.sim"
    local run = sim.run(sim.mix(sim.profiles.quiet,
      { seed = 7, heal = "some" }))
    assert.equal(1, run.partial_heals)
    has(select(2, Cluster.sh(log:match "begin ([^\n]+)" .. " --json")),
      run.trace_hash)
  end)

  it("names a command that tells the story of lasting faults", function ()
    local _, log = slice_of("lasting", "lasting")
    local story = require("spec.sim.lasting.play").seed(7).story
    has(select(2, Cluster.sh(log:match "begin ([^\n]+)")),
      "seed 7: " .. table.concat(story, "\n"))
  end)

  local function specs(source, is_split)
    return (slice_of("properties", { is_full = true, is_split = is_split,
      path = workshop.write(source, dir .. "/a_spec.lua"),
      options = { "--tags=wanted" } }))
  end

  it("runs specs with its seed and the larger counts", function ()
    local result = specs [[local helper = require "spec.support.helper"
      it("a #wanted", function () assert(helper.full and helper.seed == 7) end)
      it("b #wanted", function () assert.equal(1, 2) end)
      it("c #wanted", function () return nil + 1 end)]]
    assert.same({ 1, 2 }, { result.passed, #result.failures })
    assert.equal(dir .. "/a_spec.lua: b #wanted", result.failures[1].text)
    has(select(2, Cluster.sh(result.failures[1].again)), "1 success / 1 fail")
  end)

  it("can run one spec of a file", function ()
    assert.equal(1, specs([[describe("#wanted (50%),", function ()
      it("one's", function () end) it("one's twin", function () end)
    end)]], true).passed)
  end)

  it("does not pass pending specs, or a file that does not load", function ()
    assert.equal("empty", specs('pending "a #wanted"').verdict)
    assert.equal("failed", specs("it(", true).verdict)
  end)

  it("keeps the corpus of a fuzzer, and names an input that fails", function ()
    local fuzzer = workshop.write([[#!/bin/sh
      for corpus; do :; done
      mkdir "$corpus/input" && exec echo "Done 12 runs in 1 second(s)"
      echo "SUMMARY: libFuzzer: deadly signal"
      echo "artifact_prefix='x'; Test unit written to crash-1"; exit 77
    ]], dir .. "/fake")
    shell.run("chmod +x %s", fuzzer)
    assert.equal(12, slice_of("fuzz", fuzzer).passed)
    assert.same({ { text = "fake: libFuzzer: deadly signal",
      again = fuzzer .. " crash-1" } }, slice_of("fuzz", fuzzer).failures)
  end)
end)

describe("the methods of the search #once", function ()
  local methods = require "scripts.lib.search.methods"

  local function preparation(given)
    return shell.line("%s", require("scripts.lib.search.prepare").commands(
      methods.chosen(given), given)).text:gsub("scripts/%S+ ", "")
  end

  it("install and build only what they need", function ()
    assert.equal("setup quick build_lua_54", (preparation { time = 300 }))
    assert.equal("setup quick build_bugs",
      (preparation { time = 3600, bug = "x" }))
    assert.equal("build_fuzz",
      (preparation { time = 1, method = { "fuzz" }, no_setup = true }))
    assert.same(methods.ALL, methods.chosen { time = 3600 })
  end)

  it("reach every file with specs that the gate leaves out", function ()
    local reached = {}
    for _, name in ipairs { "properties", "soaks" } do
      for _, subject in ipairs(method_of(name).subjects {}) do
        if subject.options[1] == "--tags=search" then
          reached[#reached + 1] = subject.path
        end
      end
    end
    table.sort(reached)
    assert.equal(table.concat(reached, "\n"), select(2, shell.finish
      "grep -rl --include=*.lua --exclude-dir=tools '#search' spec | sort"))
  end)

  it("have subjects, and are in the manual with their shares", function ()
    local page = input.read "docs/internals/seeds.md"
    for _, method in ipairs(methods.ALL) do
      assert.is_true(#method.subjects {} > 0, method.name)
      has(page, ("| `%s` | %d |"):format(method.name, method.share))
    end
  end)
end)

describe("scripts/seeds --time #once", function ()
  in_new_folders()

  local function seeds(words)
    return Cluster.sh(("SEEDS_FOLDER=%s SEEDS_BUILD=$RAFT_BUILD scripts/seeds"
      .. " --no-setup %s"):format(dir, words))
  end

  it("runs the profile and the seeds that it is given", function ()
    local _, text = seeds "--time 1s --profile quiet --from 9 --shard 2/2"
    assert.matches(" profiles, seed 1000009: %d+ passed, 0 failed", text)
    has(text, "findings: 0")
  end)

  it("refuses options that it cannot follow", function ()
    for words, message in pairs {
      ["--shard 1/2"] = "expected --time beside --shard",
      ["--time soon"] = "--time: expected a time",
      ["--time 1s --shard 3/2"] = "--shard: expected K/N",
      ["--time 1s --jobs 0"] = "--jobs: expected a number",
      ["--time 1s --method tiny,big"] = "--method: expected some of birth",
      ["--time 1s --to 5"] = "expected one of --time and --to",
      ["--time 1s --bug none"] = "--bug: expected a name",
      ["--time 1s --bug stale_vote --method fuzz"] = "beside --bug, got fuzz",
    } do
      local code, text = seeds(words)
      assert.equal(2, code, words)
      has(text, message)
    end
  end)
end)
