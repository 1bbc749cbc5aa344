-- SPDX-License-Identifier: MIT
--
-- Tests node/peers/bootstrap.lua in all its states, and without each rule.

local bootstrap = require "raft.internal.member.node.peers.bootstrap"
local model = require "spec.lua.member.node.peers.model"
local whole_file = require "spec.support.whole_file"

local load_text = rawget(_G, "loadstring") or load

local function check(expected, module, case)
  local verdict, states, trace = model.check(module, case)
  assert.equal(expected, verdict, trace)
  return states
end

local MOVING_LOG = { wipes = 1, greeted = 1, restored = 3,
  never_crashes = true, abstains = "was told so" }

describe("the bootstrap #once", function ()
  it("ends in one cluster after any crashes and a lost disk #all", function ()
    assert.is_true(check("ok", bootstrap, { wipes = 1 }) > 1000)
  end)

  it("counts no host twice if names are stale #all", function ()
    check("ok", bootstrap, { wipes = 1, restored = 3, has_stale_names = true })
  end)

  it("lets empty hosts join a restored one", function ()
    for h = 1, 3 do
      check("ok", bootstrap, { wipes = 0, restored = h })
    end
  end)

  it("is safe after two lost disks #full", function ()
    assert.is_true(check("ok", bootstrap, { wipes = 2 }) > 10000)
  end)

  it("is safe after any number of lost disks #full", function ()
    check("ok", bootstrap, { wipes = math.huge })
  end)

  it("is safe with a further host #full", function ()
    check("ok", bootstrap, { wipes = 1, hosts = 4 })
  end)

  it("gives no seat to a second host of the same name #all", function ()
    for twin = 1, 2 do
      check("ok", bootstrap, { wipes = 0, twin = twin, never_crashes = true })
    end
  end)

  it("is safe beside such a host, with crashes and a wipe #full", function ()
    for twin = 1, 2 do
      check("ok", bootstrap, { wipes = 1, twin = twin })
    end
  end)

  it("lets an unlisted member capture no host of a cluster #all", function ()
    check("ok", bootstrap, { wipes = 0, greeted = 1, restored = 3 })
    check("ok", bootstrap,
      { wipes = 0, greeted = 1, restored = 3, is_leaderless = true })
    check("ok", bootstrap, MOVING_LOG)
  end)

  it("either joins an unlisted member, or bootstraps #all", function ()
    check("ok", bootstrap, { wipes = 0, greeted = 1, never_crashes = true })
  end)

  it("is safe beside an unlisted member, with a lost disk #full", function ()
    check("ok", bootstrap, { wipes = 1, greeted = 1, never_crashes = true })
  end)

  -- Each row has the missing rule, the change that removes it from the source,
  -- the case, and what goes wrong then.
  local CONTROLS = {
    { "all peers agree", "count < #host.peers", "count <= #host.peers / 2",
      { wipes = 0, restored = 3 }, "two" },
    { "two rounds #all", "ended = now }\n    return false",
      "ended = now }", { wipes = 1, restored = 3 }, "two" },
    { "closing before asking #all", "if state.opening and (round.stored",
      "if false and (round.stored", { wipes = 1, restored = 3 }, "two" },
    { "a seat needs a stored offer #all", "in ipairs(state.offers) do",
      "in ipairs { -status.cluster } do", { wipes = 1 }, "amnesia" },
    { "the peers show this very offer #all", "shown.offer == state.offer",
      "shown.opening", { wipes = 0 }, "stuck" },
    { "offers come from the first peer #all", "seat == 1 and host.seat",
      "shown.offer and host.seat", { wipes = 1 }, "amnesia" },
    { "the address is compared", "address ~= host.peers[seat]", "false",
      { wipes = 0, restored = 3, has_stale_names = true }, "two" },
    { "no offer is forgotten #all", "table.insert(state.offers, round.offer)",
      "state.offers = { round.offer }", { wipes = 1 }, "stuck" },
    { "only the first peer joins a greeter #all", "host.seat == 1 and not tab",
      "not tab", { wipes = 0, greeted = 2, never_crashes = true }, "two" },
    { "all peers answer before that join #all", "answers[seat] or {}",
      "answers[seat] or { opening = 1 }",
      { wipes = 0, greeted = 1, restored = 3 }, "two" },
    { "no peer is in another cluster #all", "answer.cluster == round.invited",
      "answer.cluster",
      { wipes = 0, greeted = 1, restored = 3, is_leaderless = true }, "two" },
    { "a closed room is not empty #all", "{ opening = shown.opening }",
      "{ opening = shown.opening or 0 }", MOVING_LOG, "two" },
    { "two rounds before that join #all", "tables.equal(before, answers)",
      "true", MOVING_LOG, "two" },
    { "a seat needs a greeting #all", "if state.is_greeted then",
      "if true then", { wipes = 0, twin = 2, never_crashes = true },
      "amnesia" },
  }

  for _, row in ipairs(CONTROLS) do
    it("fails without the rule: " .. row[1], function ()
      local source =
        whole_file.read "lua/raft/internal/member/node/peers/bootstrap.lua"
      local from, to = source:find(row[2], 1, true)
      assert.is_nil(source:find(row[2], assert(to, row[2]), true))
      check(row[5], assert(load_text(source:sub(1, from - 1) .. row[3]
        .. source:sub(to + 1)))(), row[4])
    end)
  end

  it("fails if offers are only in memory #all", function ()
    check("stuck", bootstrap, { wipes = 0, is_volatile = true })
  end)
end)

describe("the first peer", function ()
  local PEERS, OFFER = { "a:1", "b:1", "c:1" }, 42
  local host, state

  before_each(function ()
    host = { peers = PEERS, address = "a:1", name = "raft", seat = 1,
      quiet_us = 10, is_permitted = true }
    state = bootstrap.new({}, 0)
  end)

  -- Returns the action after a round that ends at 'now', and the obstacle of c.
  local function round(now, change)
    local obstacle
    for seat, at in ipairs(PEERS) do
      local status = { role = "waiting", id = 0, members = {},
        cluster_name = "raft", greetings_dropped = 0, founding = { address = at,
          peers = "a:1,b:1,c:1", opening = seat, offer = OFFER } }
      if change and seat == 3 then
        change(status)
      end
      obstacle = bootstrap.hear(host, state, seat, status)
    end
    return bootstrap.decide(host, state, now, OFFER), obstacle
  end

  local function first_action(change)
    for time = 0, 40 do
      if round(time, change) then
        return time
      end
    end
    return select(2, round(41, change))
  end

  it("begins its second round only after a quiet time", function ()
    assert.equal(12, first_action())
  end)

  it("offers nothing without a permit", function ()
    host.is_permitted = nil
    assert.is_nil(first_action())
    assert.is_nil(state.offer)
  end)

  it("has its offer stored only if it shows a permit, unlike 1.10", function ()
    local function action_of_second(is_shown)
      host = { peers = PEERS, address = "b:1", name = "raft", seat = 2 }
      state = bootstrap.new({}, 0)
      bootstrap.decide(host, state, 0, 7)
      bootstrap.hear(host, state, 1, { role = "waiting", id = 0, members = {},
        cluster_name = "raft", founding = { address = "a:1", opening = 1,
          peers = "a:1,b:1,c:1", offer = OFFER, permitted = is_shown } })
      return (bootstrap.decide(host, state, 1, 8))
    end
    assert.equal("store", action_of_second(true))
    assert.is_nil(action_of_second(nil))
  end)

  -- With five peers, a log could move between hosts that are never asked while
  -- they have it.
  it("does not found while a room keeps opening anew", function ()
    local openings = 0
    assert.is_nil(first_action(function (status)
      openings = openings + 1
      status.founding.opening = math.floor(openings / 9)
    end))
  end)

  it("does not found while a member keeps greeting a room", function ()
    local greetings = 0
    assert.is_nil(first_action(function (status)
      greetings = greetings + 1
      status.greetings_dropped = math.floor(greetings / 9)
    end))
  end)

  it("does not found with another list, and names both", function ()
    assert.equal("has the peers a:1,c:1,b:1, but this host has a:1,b:1,c:1",
      first_action(function (status) status.founding.peers = "a:1,c:1,b:1" end))
  end)

  it("does not found with another name, and names both", function ()
    assert.equal("belongs to the cluster shop, but this host to raft",
      first_action(function (status) status.cluster_name = "shop" end))
  end)

  -- Returns the first action while a member greets. 'change' is as for round.
  local function action_beside(name, leader, change)
    state = bootstrap.new({}, 0)
    bootstrap.greeted(host, state, "d:1")
    for time = 0, 9 do
      bootstrap.hear_greeter(host, state,
        { cluster = "x", cluster_name = name, leader = leader })
      local action = round(time, change)
      if action then
        return action
      end
    end
  end

  it("joins a greeter only if that has its name and a leader", function ()
    assert.equal("join", action_beside("raft", 1))
    assert.is_nil(action_beside("copy", 1))
    assert.is_nil(action_beside("raft", 0))
  end)

  it("joins no greeter while a room is closed, or opens anew", function ()
    local openings = 0
    assert.is_nil(action_beside("raft", 1, function (status)
      status.founding.opening = nil
    end))
    assert.is_nil(action_beside("raft", 1, function (status)
      openings = openings + 1
      status.founding.opening = openings
    end))
  end)

  it("joins no greeter while a peer has another list", function ()
    assert.is_nil(action_beside("raft", 1, function (status)
      status.founding.peers = "c:1,e:1,f:1"
    end))
  end)

  it("makes no offer if it abstains", function ()
    host.abstains = "was told so"
    assert.is_nil(first_action())
    assert.is_nil(bootstrap.shown(host, state).offer)
  end)

  it("is refused by a peer that abstains, and by an unlisted host", function ()
    for _, other in ipairs { { seat = 2, abstains = "no" }, {} } do
      host.seat, host.abstains = other.seat, other.abstains
      assert.is_nil(first_action())
      assert.same({}, state.offers)
    end
  end)
end)
