-- SPDX-License-Identifier: MIT
--
-- Tests a member's status page in headless Chromium. If the environment
-- variable SPEC_SCREENSHOTS names a directory, screenshots are saved there.

local core = require "raft.core"
local web = require "spec.real.http.web"

describe("the live page #once #all", function ()
  local cluster, seen

  lazy_setup(function ()
    cluster = web.cluster(3)
    for _, address in ipairs(cluster.addresses) do
      web.wait_for(cluster, address .. "/health?linear")
    end
    seen = web.python("page", cluster.dir .. "/browser", cluster.addresses[1],
      cluster.addresses[2], cluster.pids[1], cluster.pids[2], cluster.pids[3])
  end)

  lazy_teardown(function ()
    cluster:close()
  end)

  it("shows leader, terms, lag, writes, latency, disks and events", function ()
    for _, pattern in ipairs { "Leader%s+Member 1%s+term %d", "%d entr[yi]",
      "Writes per second%s+[1-9]", "Write latency, 99%%%s+%S+%d",
      "of [%d.]+%S+iB", "replica.link_up peer=1" } do
      assert.matches(pattern, seen.healthy)
    end
    assert.same({}, seen.exceptions)
  end)

  it("shows what is unreachable, and when its figures are old", function ()
    assert.matches("Member 3%s+%S+%s+unreachable", seen.unreachable)
    assert.matches("Leader%s+None", seen.leaderless)
    assert.matches("figures below are from %d", seen.gone)
  end)

  it("shows a lag only if the leader knows it", function ()
    assert.matches("1,234,567 entries.*123,456,789,012%s+unknown",
      seen.troubles)
  end)

  it("links to the other members once its own is dead", function ()
    assert.not_matches("Open member", seen.leaderless)
    assert.matches("Open member 1 at .*Open member 3 at ", seen.gone)
    assert.same({ "http://" .. cluster.addresses[1] .. "/",
      "http://" .. cluster.addresses[3] .. "/" }, seen.links)
  end)

  it("names a waiting host by its address, and has no figures", function ()
    assert.matches("seen from host host:7101", seen.waiting)
    assert.not_matches("Leader", seen.waiting)
  end)

  it("says what has stopped, and repeats the members' troubles", function ()
    assert.matches("Writes and linear reads have stopped", seen.leaderless)
    assert.matches("Every write fails. Member 1: 27 of 27 ", seen.troubles)
    assert.matches("100%% of recent writes fail", seen.troubles)
    assert.matches("Members 2 and 3: the disk is full", seen.troubles)
    assert.matches("leader%s+all commands fail, snapshot failed", seen.troubles)
    assert.equal("error", seen.banner)
  end)

  it("keeps text as text", function ()
    assert.equal(5, select(2, seen.troubles:gsub("<img", "")))
    assert.equal(0, seen.images)
  end)

  it("loads no external resource", function ()
    local own = "http://" .. cluster.addresses[2]
    assert.same({ own .. "/", own .. "/cluster" }, seen.urls)
  end)

  it("is legible in light and dark, narrow and wide", function ()
    assert.same({}, seen.overflows)
    assert.is_true(seen.contrast >= 4.5, seen.contrast)
    assert.not_equal(seen.backgrounds.light, seen.backgrounds.dark)
  end)

  it("works by keyboard, and names its parts for screen readers", function ()
    assert.same({ "Metrics", "JSON", "Pause" }, seen.focus)
    assert.matches("Resume", seen.paused)
    local roles = seen.roles
    assert.same({ { "Members" }, { "Recent events of member 2" } },
      { roles.table, roles.list })
    assert.same({ 1, 1, 8, 3 },
      { #roles.main, #roles.status, #roles.columnheader, #roles.rowheader })
  end)
end)

describe("the data of the live page #once #full", function ()
  it("includes a member at a round trip of 400 ms", function ()
    local cluster = web.cluster(2, function (id, made)
      return { listen = made.host .. ":720" .. id }
    end)
    local relay = assert(core.process_start {
      "/usr/bin/python3", "spec/real/tls/distance.py", cluster.host, "0.4",
      log = cluster.dir .. "/relay.log" })
    finally(function ()
      relay:close()
      cluster:close()
    end)
    assert.equal(2, cluster:wait("the status of member 2", function ()
      local members = web.get(cluster.host .. ":7201/cluster").json.members
      return members and members[2].status
    end).id)
  end)
end)
