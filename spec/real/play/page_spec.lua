-- SPDX-License-Identifier: MIT
--
-- Tests the pages of luaraft play in headless Chromium. visits.py clicks and
-- types, and reports what it has seen.

local Cluster = require "spec.real.cluster"
local json = require "raft.internal.support.json"
local shell = require "raft.internal.support.shell"
local source = require "raft.internal.support.user_code.source"

local function run(format, ...)
  local _, text = shell.finish(format .. " 2>&1", ...)
  local ok, value = json.decode(text)
  assert(ok, text)
  return value
end

local function has(text, ...)
  for _, pattern in ipairs { ... } do
    assert.matches(pattern, text)
  end
end

describe("the page of luaraft play #once #all", function()
  local dir, visits

  local function visit(...)
    local all = run("timeout 600 /usr/bin/python3 -B"
      .. " spec/real/play/visits.py %s %s", dir, { ... })
    for _, seen in pairs(all) do
      assert.same({}, seen.complaints)
    end
    return all
  end

  lazy_setup(function()
    dir = Cluster.folder()
    visits = visit("figure_8", "keyboard", "narrow", "hostile")
  end)

  lazy_teardown(function()
    shell.finish("rm -rf %s", dir)
  end)

  describe("with Figure 8 played by clicks", function()
    local seen

    lazy_setup(function()
      seen = visits.figure_8
    end)

    it("shows the hint on request, and judges the challenge", function()
      assert.is_nil(seen.hidden:find("only one follower", 1, true))
      has(seen.hint, "only one follower")
      assert.same({ { 2, 2, 2, 3 }, { 3, 3 } }, { seen.before, seen.after })
      has(seen.solved, "Solved")
    end)

    it("saves a scenario that replays with the same hash", function()
      local hash = source.read(seen.saved):match "hash of its trace is (%x+)"
      local _, text = shell.finish("scripts/luaraft sim %s --json", seen.saved)
      has(text, '"trace_hash":"' .. hash .. '"')
    end)

    it("shares a page that draws the same without the server", function()
      assert.is_true(#seen.live > 100)
      assert.same(seen.live, seen.shared)
      assert.same({ "file://" }, seen.shared_origins)
      assert.same({}, seen.shared_actions)
      assert.is_false(seen.has_token)
    end)

    it("asks only its own server, and says when that is gone", function()
      assert.same({ true }, seen.origins)
      has(seen.gone, "luaraft play does not answer")
    end)
  end)

  describe("with keys, and with hostile text", function()
    it("acts on members, links and messages by keyboard", function()
      local seen = visits.keyboard
      assert.same({ "paused follower", "follower", "down" }, seen.roles)
      has(seen.restart, "^[^\n]*\n%d starts[^\n]*\n[^\n]*\n%d loses power")
      assert.same({ 2, 0, 1, 0 }, seen.cuts)
      has(seen.link, "→ %d%s+cut%s+%d → %d%s+works")
      has(seen.message, "append", "term 2: set colour red")
      has(seen.delayed, "is delayed by 50 ms")
      has(seen.dropped, "is dropped")
      has(seen.lost, "state%s+lost%s*$")
      has(seen.members, "voters%s+1 2 3%s+learners%s+4")
      has(seen.entry, "Entry 6", "configuration")
      assert.same({ "true", "2", "Keys" }, seen.modes)
    end)

    it("warns of the past, and an action there discards the future", function()
      local seen = visits.keyboard
      has(seen.past, "discards what follows")
      assert.is_true(seen.ends[2] < seen.ends[1])
      assert.same({}, seen.reigns)
    end)

    it("opens a failed run before its violation, and explains that", function()
      assert.same({}, visits.hostile.opens)
      has(visits.hostile.violation, "^Violation: scenario", "story.lua:8:")
      local clock = visits.hostile.clock
      assert.near(clock[2] / 1e6, tonumber(clock[1]:match "^%S+"), 0.001)
    end)

    it("keeps the text of stories and programs as text", function()
      local seen = visits.hostile
      assert.equal(0, seen.images)
      assert.equal(seen.markup, seen.title)
      for _, text in ipairs { seen.live, seen.shared } do
        assert.matches(":8: " .. seen.markup, text, 1, true)
      end
      has(seen.program, '<img> "<img src=x>"', "1 → 2: __proto__")
    end)
  end)

  describe("in a narrow window", function()
    it("stops each step of a story at its point, and marks the end", function()
      local steps = visits.narrow.steps
      has(steps[3], "does not commit entry 7")
      has(steps[5], "S3 deletes x = 1", "3 discards entry 7")
      assert.not_matches("The end", steps[5])
      has(steps[6], "The end", "“get x” returns 0")
    end)

    it("keeps sentences, errors and controls in view", function()
      for i = 1, 6 * 3 + 2 do
        assert.is_true(visits.narrow.in_view[i], i)
      end
    end)

    it("says that an action has left the story", function()
      local after, before = visits.narrow.left[1], visits.narrow.left[2]
      has(after, "^You have left the story%s+2 loses power")
      has(before, "^Step 2 %(b%)")
      assert.not_matches("The end", after .. before)
    end)

    it("plays on after a refused action", function()
      assert.is_true(visits.narrow.plays_on)
    end)
  end)

  it("plays by itself, is dragged, shows progress, and fits #full", function()
    local seen = visit "motion".motion
    assert.same({ "follower", "follower", "follower" }, seen.dragged)
    assert.same({ { true, {} }, "down" }, { seen.progress, seen.crashed })
    assert.equal("This build has no such bug.", seen.bug)
    has(seen.step, "^Step 3 of 6 .* a majority, but not committed")
    assert.same({ { 2, 2, 2, 3 }, {} }, { seen.copies, seen.overflows })
  end)
end)
