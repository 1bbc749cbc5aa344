-- SPDX-License-Identifier: MIT
--
-- Opens the service that version 1.2.0 stored under semantics 6. Never change
-- the archive; spec/fixture/services/1.2.0/make.lua says what it holds.

local Member = require "spec.real.stored_data.kept_member"
local kept = require "spec.services.kept"
local raft = require "raft"

local SENDERS = { directory = { "ann", "bob", "cy", "dan" },
  backup = { "ann", "bob" } }
local LIMITS = { patterns = "more than 200000 steps",
  records = "more than 200000 steps", strings = "resulting string too large" }
local SECOND = 1000 * 1000

describe("a service of version 1.2.0", function()
  local member, client

  before_each(function()
    member = Member.unpack("1.2.0", "depot")
  end)

  after_each(function()
    member:close()
  end)

  local function check_fails(text, command)
    local ok, message = client:propose(command)
    assert.is_nil(ok)
    assert.matches(text, message)
  end

  local function check(senders)
    assert.is_nil(member:status().replay_differs_from)
    check_fails("grams", { "send", "ann", "heavy" })
    check_fails("may not", { "send", "eve", 1 })
    check_fails("may not", { "clear" })
    for i, name in ipairs(senders) do
      local _, sender = assert(client:query { "sender", name })
      assert.same(member.known[name], sender)
      assert.same({ "SENDER", "Tue Feb 29 12:00:00 2028", "b", 100 * i },
        { sender.class, sender.due, sender.second, sender.label[2] })
      assert.equal(name, (select(2, client:propose { "ship" })))
      assert.is_nil((client:propose { "pay", name })) -- the waiter is first
      local _, paid = assert(client:propose { "line.try", { "pay", name },
        member.known.tickets[name] })
      assert.equal(100 * i, paid.result)
    end
  end

  for _, name in ipairs { "directory", "backup #all" } do
    local source = name:match "%a+"

    it("has the same limits, from its " .. name, function()
      client = member:serve(source)
      check(SENDERS[source])
      for kind, text in pairs(LIMITS) do
        local most = member.known.ann.most[kind]
        assert(client:propose { "work", "ann", kind, most })
        check_fails(text, { "work", "ann", kind, most + 1 })
      end
    end)

    it("keeps its state in an upgrade, from its " .. name, function()
      client = member:serve(source)
      -- Its log has work at the very limit, which takes more steps today.
      member:upgrade(source == "directory" and "error:work" or nil)
      check(SENDERS[source])
      assert(client:propose { "send", "fay", 1 })
    end)
  end

  it("replays from its third snapshot to the same results", function()
    local paths = member:snapshots()
    assert(os.remove(paths[2]))
    assert(os.remove(paths[3]))
    client = member:serve "directory"
    check(SENDERS.directory)
  end)

  it("shows its past from the third snapshot on", function()
    local oldest = tonumber(member:snapshots()[1]:match "%d+$")
    local _, result = assert(raft.state.read { dir = member.folder .. "/data",
      at = oldest, path = "senders" })
    assert.same(member.known.ann.most, result.value.ann.most)
    assert.is_nil(result.value.bob)
  end)

  -- A rig's clock begins at the snapshot, whatever today's date is.
  it("runs its recurring timer once after ten years, and goes on", function()
    local rig = kept.rig(member.folder .. "/data")
    local sweeps = rig:ask "sweeps"
    for i, elapsed in ipairs { 3650 * 86400 * SECOND, SECOND } do
      rig.time = rig.time + elapsed
      rig:apply { elapsed = elapsed }
      assert.equal(sweeps + i, rig:ask "sweeps")
    end
    rig.machine:close()
  end)
end)
