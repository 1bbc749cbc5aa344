-- SPDX-License-Identifier: MIT
--
-- Tests the notification "refused", with which one member rejects another. A
-- member logs a refusal only once, and does not stop because a member of
-- another cluster contacts it.

local canonical = require "spec.support.canonical"
local core = require "raft.core"
local harness = require "spec.support.harness"
local members_harness = require "spec.support.members_harness"
local probe = require "raft.probe"

local OTHER = "00000000000000ff" -- the id of another cluster

-- Encodes 16 hexadecimal digits as a MessagePack uint 64.
local function wide(hex)
  return "\207" .. (hex:gsub("%x%x", function (pair)
    return string.char(tonumber(pair, 16))
  end))
end

-- Encodes the notification [2, "refused", [code, cluster, member, why]].
local function refusal(code, cluster_id, member, why)
  return "\147\2\167refused\148"
    .. canonical.encode(core.errors[code].number) .. wide(cluster_id)
    .. canonical.encode(member) .. canonical.encode(why or "because")
end

local function greeting(given)
  local whole = { role = "member", protocol = 1, features = harness.FEATURES,
    group = 0, machine_hash = 0, vm = "C", bulk = false, member = 2,
    incarnation = 255, cluster = OTHER }
  for key, value in pairs(given) do
    whole[key] = value
  end
  return probe.greeting_encode(whole)
end

local function count_of(text, pattern)
  return select(2, text:gsub(pattern, ""))
end

describe("replica: a refusal", function ()
  -- Only member 1 of three runs, with tracing on.
  local cluster, own

  before_each(function ()
    cluster = probe.cluster { members = 3, traces = true }
    assert(cluster:init())
    cluster:start(1)
    cluster:run(1e5)
    own = harness.client(cluster, 1):ask("status", {}).result.cluster
    cluster:traces()
  end)

  local function hear(bytes, dialled)
    local _, _, code = cluster:hear(1, bytes, dialled)
    cluster:settle()
    return code
  end

  local function state()
    local now, code, text = cluster:state(1)
    return now, code, text
  end

  it("is logged with the expected value, the given value and the sender",
      function ()
    assert.equal("wrong_cluster", hear(greeting {}))
    assert.equal(('replica.refused peer=2 code=wrong_cluster why="expected '
      .. 'cluster %s (test) group 0, got %s group 0, of member 2 from the '
      .. 'cluster"\n'):format(own, OTHER), cluster:traces())
    assert.equal("not_found", hear(greeting { cluster = own, member = 2 }, 3))
    assert.equal('replica.refused peer=3 code=not_found why="expected '
      .. 'member 3, of member 2 at the cluster"\n', cluster:traces())
  end)

  it("is the last error of the status page, with its age", function ()
    assert.is_nil(
      harness.client(cluster, 1):ask("status", {}).result.last_error)
    hear(greeting {})
    cluster:run(3e6)
    local status = harness.client(cluster, 1):ask("status", {}).result
    assert.equal(cluster:traces():match "^[^\n]*", status.last_error)
    assert.is_true(status.last_error_ms_ago >= 3000)
    assert.is_true(status.last_error_ms_ago < 4000)
  end)

  it("names both Lua VMs, and says what to do", function ()
    assert.equal("unsupported", hear(greeting { cluster = own,
      vm = "Lua 5.1" }))
    assert.matches('why="expected the VM C, got Lua 5.1: run all members on '
      .. "the same Lua version", cluster:traces(), 1, true)
  end)

  it("is logged once and counted each time", function ()
    for _ = 1, 50 do
      hear(greeting {})
      cluster:run(1e6)
    end
    assert.equal(1, count_of(cluster:traces(), "replica.refused "))
    local status = harness.client(cluster, 1):ask("status", {}).result
    assert.equal(50, status.greetings_refused)
  end)

  it("is logged again when its reason changes", function ()
    hear(greeting {})
    cluster:run(6e6)
    hear(greeting { cluster = own, vm = "Lua 5.1" })
    cluster:run(6e6)
    hear(greeting { cluster = own, vm = "Lua 5.1" })
    assert.equal(2, count_of(cluster:traces(), "replica.refused "))
  end)

  it("of unknown peers is logged once for all of them", function ()
    for id = 100, 200 do
      hear(greeting { member = id })
    end
    assert.equal(1, count_of(cluster:traces(), "replica.refused "))
  end)

  it("is logged however many former members had one", function ()
    local lone, _, operator = members_harness.new(1, 1)
    for id = 2, 100 do
      assert(members_harness.set(lone, operator, { voters = { 1 },
        learners = members_harness.members({ id }, 1) }).result)
      lone:hear(1, greeting { member = id })
      assert.matches("replica.refused peer=" .. id, lone:traces())
    end
  end)

  it("by a peer is logged, and stops a member that all peers refuse",
    function ()
      hear(refusal("wrong_cluster", OTHER, 2, "expected another"), 2)
      assert.equal('replica.refused_by peer=2 code=wrong_cluster '
        .. 'why="expected another"\n', cluster:traces())
      assert.equal("up", (state()))
      hear(refusal("wrong_cluster", OTHER, 2), 2)
      assert.equal("", cluster:traces())
      assert.equal("up", (state()))
      hear(refusal("wrong_cluster", OTHER, 3), 3)
      local now, code, text = state()
      assert.same({ "stopped", "wrong_cluster" }, { now, code })
      assert.matches("member 3 at the cluster refuses this one for good: is "
        .. "--dir the right directory", text, 1, true)
    end)

  it("for being wiped stops the member immediately", function ()
    hear(refusal("wiped", own, 2), 2)
    assert.same({ "stopped", "wiped" }, { (select(1, state())),
      (select(2, state())) })
  end)

  it("for being wiped is ignored if its cluster or member is wrong",
    function ()
      hear(refusal("wiped", OTHER, 2), 2)
      hear(refusal("wiped", own, 3), 2)
      assert.equal("up", (state()))
    end)

  it("from an unknown peer does not stop the member", function ()
    for id = 0, 9 do
      hear(refusal("wiped", own, id), id > 3 and id or 0)
      hear(refusal("wrong_cluster", OTHER, id), id > 3 and id or 0)
    end
    assert.equal("up", (state()))
  end)

  it("from a peer that had accepted this process does not stop it",
    function ()
      cluster:start(2)
      cluster:start(3)
      cluster:run(2e6)
      for id = 2, 3 do
        hear(refusal("wrong_cluster", OTHER, id), id)
        hear(refusal("wiped", own, id), id)
      end
      assert.equal("up", (state()))
    end)

  it("of a temporary kind stops nobody", function ()
    for id = 2, 3 do
      hear(refusal("not_found", own, id), id)
      hear(refusal("exists", own, id), id)
    end
    assert.equal("up", (state()))
  end)

  it("as a clone stops no member without the option peers", function ()
    hear(refusal("rolled_back", own, 2), 2)
    assert.equal("up", (state()))
  end)

  describe("as a clone, with the option peers,", function ()
    before_each(function ()
      cluster = probe.cluster { members = 3, peers = true }
      assert(cluster:init())
      cluster:start(1)
      cluster:run(1e5)
      own = harness.client(cluster, 1):ask("status", {}).result.cluster
    end)

    it("stops the member, but only until its next start", function ()
      hear(refusal("rolled_back", own, 2), 2)
      local _, code, text = state()
      assert.equal("rolled_back", code)
      assert.matches("is a copy: member 2 reaches the original", text)
      cluster:kill(1)
      cluster:start(1)
      cluster:run(1e5)
      assert.equal("up", (state()))
    end)

    it("needs more than a second process, and the word of that peer",
      function ()
        hear(refusal("exists", own, 2), 2)
        hear(refusal("rolled_back", OTHER, 2), 2)
        hear(refusal("rolled_back", own, 3), 2)
        assert.equal("up", (state()))
      end)

    it("stops no member that the peer has reached", function ()
      cluster:start(2)
      cluster:run(1e5)
      hear(refusal("rolled_back", own, 2), 2)
      assert.equal("up", (state()))
    end)
  end)

  it("with arbitrary text is shown on one line", function ()
    hear(refusal("not_found", own, 2, 'a "line"\n\27[31m\\'), 2)
    assert.equal('replica.refused_by peer=2 code=not_found '
      .. 'why="a \\"line\\"??[31m\\\\"\n', cluster:traces())
    assert.equal("malformed", hear("\147\2\167refused\144", 2))
    assert.equal("malformed", hear("\147\2\167refused\148\1\1\1\1", 2))
  end)

  it("warns of no machine file before a leader has said that files run",
    function ()
      assert.is_nil(hear(greeting { cluster = own, machine_hash = 77 }))
      assert.equal(0, count_of(cluster:traces(), "replica.machine "))
    end)

  it("is not caused by a different machine, which is logged once", function ()
    cluster:start(3) -- now a leader says that files run
    cluster:run(3e6)
    cluster:traces()
    for _, hash in ipairs { 77, 77, 78, 78 } do
      assert.is_nil(hear(greeting { cluster = own, machine_hash = hash }))
    end
    local traces = cluster:traces()
    assert.equal(2, count_of(traces, "replica.machine "))
    assert.matches("replica.machine peer=2 expected=%x+ "
      .. "got=000000000000004d\n", traces)
  end)
end)
