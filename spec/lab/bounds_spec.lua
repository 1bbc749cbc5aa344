-- SPDX-License-Identifier: MIT
--
-- The rules of stages 6 to 10 break exactly at their bounds.

local monitor = require "raft.lab.monitor"

describe("the course's monitor", function()
  local run

  local function see(kind, event)
    event.kind, event.time, event.id = kind, 0, event.id or 1
    run:see(event)
  end

  local function start(term, vote, count)
    local log = {}
    for index = 1, count or 0 do
      log[index] = { term = 1 }
    end
    see("turn", { input = "start", state = { term = term, vote = vote,
      role = "follower", commit = 0, log = log } })
  end

  local function broken()
    return run.broken and run.broken.rule.name
  end

  describe("after a restart", function()
    local function after_acknowledging(match, term, count)
      run = monitor.new(6, 3)
      start(2, nil, 3)
      see("send", { to = 2, message = { type = "append_result", term = 2,
        success = true, match = match } })
      start(term, nil, count)
      return broken()
    end

    it("wants the acknowledged entries, and no others", function()
      assert.is_nil(after_acknowledging(2, 2, 2))
      assert.equal("log_survives_restart", after_acknowledging(2, 2, 1))
      assert.equal("log_survives_restart", after_acknowledging(1, 2, 0))
    end)

    it("wants the term only if an entry was acknowledged in it", function()
      assert.is_nil(after_acknowledging(0, 1, 0))
      assert.equal("term_survives_restart", after_acknowledging(1, 1, 3))
    end)
  end)

  describe("at the end", function()
    local function with_bytes(bytes)
      run = monitor.new(8, 1, { bounds = { entries = 0, bytes = 100 } })
      see("store", { key = "gone", value = 1, size = 500 })
      see("store", { key = "gone", size = 5 })
      see("store", { key = "kept", value = false, size = bytes - 1 })
      see("store", { key = "more", value = 1, size = 1 })
      see("finish", {})
      return broken()
    end

    it("adds up the values that are on the disk", function()
      assert.is_nil(with_bytes(100))
      assert.equal("discard_log", with_bytes(101))
    end)

    local function with_costs(syncs, appends)
      run = monitor.new(10, 3, { bounds = { syncs = 2, messages = 1 } })
      local costs = require("raft.lab.checks.costs").on
      for _ = 1, syncs do
        costs.sync(run)
      end
      for _, previous in ipairs(appends) do
        costs.send(run, run.members[1], { to = 2, message = { type = "append",
          prev_index = previous, entries = { { term = 1 } } } })
      end
      costs.reply(run)
      costs.reply(run)
      costs.finish(run)
      return broken()
    end

    it("divides syncs and messages by answers", function()
      assert.is_nil(with_costs(4, { 0, 0 }))
      assert.equal("share_syncs", with_costs(5, {}))
      assert.equal("share_messages", with_costs(0, { 0, 1, 2 }))
    end)

    it("blames repeated entries beyond three repeats of each", function()
      assert.equal("share_messages", with_costs(0, { 0, 0, 0, 0 }))
      assert.equal("send_entries_once", with_costs(0, { 0, 0, 0, 0, 0 }))
      assert.matches("Of the 5 entries in their appends, 4 had",
        run.broken.text)
    end)
  end)
end)
