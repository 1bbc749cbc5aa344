-- SPDX-License-Identifier: MIT
--
-- A member meets entries and snapshots that are damaged, missing, or of a form
-- that it does not know. It must never go on with a wrong state.

local Trio = require "spec.support.trio"
local core = require "raft.core"
local harness = require "spec.support.harness"

local SECOND = 1e6
local HEAD = 512 -- bytes of a snapshot's header

local trio, made, leader, follower

local function open(limits)
  trio = Trio.new(limits)
  made, leader, follower = trio.made, trio.leader, trio.follower
  trio:fill(4)
end

local function encode(value)
  return select(2, assert(core.encode(value)))
end

-- Flips a bit of 'text' in a member's log.
local function damage_log(id, text)
  for name in made:files(id):gmatch "[%w.-]+" do
    local at = made:read(id, name):find(text, 1, true)
    if at and not name:find "^snapshot" then
      return assert(made:flip(id, name, at))
    end
  end
  error("the log lacks " .. text)
end

-- Replaces one byte of a snapshot, and keeps its checksums right.
local function forge(id, name, offset, byte)
  local bytes = made:read(id, name)
  made:write_snapshot(id, name,
    bytes:sub(1, offset) .. string.char(byte) .. bytes:sub(offset + 2))
end

describe("replica: a committed entry", function ()
  local AGREED, VERSION, TICK = 6, 7, 9
  local SKIPS_VERSIONS = { 5, false, "vm", 9, 9999, 9999, { name = "next" } }

  for _, case in ipairs {
    { "with unreadable features", AGREED, "text", "kind agreed" },
    { "with an unreadable tick", TICK, "text", "kind tick" },
    { "with an unreadable version", VERSION, "text", "kind version" },
    { "that skips versions", VERSION, SKIPS_VERSIONS, "kind version" },
  } do
    it(case[1] .. " stops the leader before later commands", function ()
      open()
      made:append(leader, case[2], encode(case[3]))
      trio.client:propose "later"
      made:run(3 * SECOND)
      trio:assert_stopped(leader, "unsupported", case[4])
      for id = 1, 3 do
        assert.same(trio.acknowledged, harness.applied(made, id))
      end
    end)
  end

  -- Followers would refuse the message, so this cluster has one member.
  it("of an unknown kind stops the member", function ()
    made = harness.new {}
    made:append(1, 63, encode(true))
    harness.client(made, 1):apply "later"
    assert.equal("unsupported", (select(2, made:state(1))))
    assert.same({}, made:applied(1))
  end)

  it("of an unknown, optional kind is skipped", function ()
    open()
    made:append(leader, 200, encode(true))
    trio:fill(1)
    trio:assert_whole()
  end)

  it("that rots on the leader's disk reaches no follower", function ()
    open { cached_bytes = 1 }
    harness.cut_off(made, follower, true)
    trio:fill(20)
    damage_log(leader, "command 6;")
    trio:reconnect()
    made:run(5 * SECOND)
    trio:assert_stopped(leader, "corrupt", "offset %d")
    assert.same(trio.acknowledged, harness.applied(made, follower))
  end)

  it("that rots in memory does not accept a rejected upgrade", function ()
    open()
    made:hold_machine(follower, true)
    trio:fill(1)
    made:hold_machine(leader, true)
    trio:upgrade { timeout_us = 0.3 * SECOND }
    made:run(SECOND)
    made:rot(follower, made:status(follower).last) -- false becomes true
    made:hold_machine(follower, false)
    made:run(SECOND)
    trio:assert_stopped(follower, "corrupt", "checksum")
    assert.not_matches("switch", made:performed(follower))
  end)
end)

describe("replica: a rebuild stops the member if", function ()
  it("an entry has rotted in memory", function ()
    open()
    harness.cut_off(made, follower, true) -- the leader keeps entries for it
    trio:fill(1)
    made:rot(leader, made:status(leader).last)
    trio:spoil(leader)
    trio:assert_stopped(leader, "corrupt", "cannot be rebuilt")
  end)

  it("an entry has rotted on disk", function ()
    open { cached_bytes = 1 }
    trio:fill(20)
    damage_log(follower, "command 6;")
    trio:spoil(follower)
    trio:assert_stopped(follower, "corrupt", "cannot be rebuilt.*offset %d")
  end)

  it("the machine fails", function ()
    open()
    made:fail_machine(follower)
    trio:spoil(follower)
    trio:assert_stopped(follower, "no_memory",
      "cannot be rebuilt after a failed query or snapshot")
  end)

  for _, offset in ipairs { 0, HEAD } do
    it("its snapshot has rotted after offset " .. offset, function ()
      open()
      assert(made:flip(follower, trio:snapshot(follower), offset + 40))
      trio:spoil(follower)
      trio:assert_stopped(follower, "corrupt", "snapshot%-.*offset " .. offset)
      trio:restart(follower)
      trio:assert_whole()
    end)
  end
end)

describe("replica: a snapshot", function ()
  for _, case in ipairs {
    { "malformed metadata", offset = HEAD + 8, byte = 0xc0 },
    { "metadata longer than the file", offset = HEAD + 2, byte = 1 },
  } do
    it("with " .. case[1] .. " is passed over at a start", function ()
      open()
      forge(follower, trio:snapshot(follower), case.offset, case.byte)
      trio:restart(follower)
      assert.matches("the part before the machine's", made:traces())
      trio:assert_whole()
    end)

    it("with " .. case[1] .. " is not installed", function ()
      open()
      local name = trio:leave_behind()
      forge(leader, name, case.offset, case.byte)
      trio:reconnect()
      made:run(2 * SECOND)
      assert.matches("snapshot[^\n]*malformed", made:traces())
      assert.is_nil(made:read(follower, name))
      assert.equal(4, #made:applied(follower))
    end)
  end

  it("with an unreadable version is not given to other code", function ()
    open()
    local name = trio:snapshot(follower)
    local at = made:read(follower, name):find(encode { name = "one" }, 1, true)
    forge(follower, name, at - 1, 0x92) -- the map becomes an array
    trio:restart(follower)
    trio:assert_stopped(follower, "unsupported", "cannot read")
    assert.same({}, made:applied(follower))
  end)

  it("with an unreadable version ends a rebuild with an error", function ()
    open()
    local name = trio:snapshot(follower)
    local at = made:read(follower, name):find(encode { name = "one" }, 1, true)
    forge(follower, name, at - 1, 0x92)
    harness.client(made, follower, 5):query("runaway", "stale")
    made:run(SECOND)
    trio:assert_stopped(follower, "unsupported", "cannot read")
  end)

  it("that was removed from a running leader is taken again", function ()
    open()
    made:remove(leader, trio:leave_behind())
    trio:reconnect()
    trio:assert_whole()
  end)

  it("is found behind a dozen older files", function ()
    open()
    trio:fill(20)
    trio:snapshot(follower)
    for index = 1, 12 do
      made:write(follower, ("snapshot-%016d"):format(index), "outdated")
    end
    harness.cut_off(made, follower, true)
    trio:restart(follower)
    assert.same(trio.acknowledged, harness.applied(made, follower))
  end)

  it("that cannot be read fails a backup, and does not shorten it", function ()
    open()
    local index = trio.client:ask("backup", {}).result.index
    made:run(SECOND)
    made:fail_disk(leader, "any", 0)
    assert.equal("io", trio.client:ask("backup_read", { index, 0 }).code)
  end)

  -- A power loss during an installation leaves such files.
  it("that is newer than the log's term raises the term", function ()
    open()
    made:crash(follower)
    local before = {}
    for name in made:files(follower):gmatch "[%w.-]+" do
      before[name] = made:read(follower, name)
    end
    repeat
      trio:restart(harness.leader(made, 3))
      made:run(3 * SECOND)
    until harness.leader(made, 3) == leader
    local snapshot = trio:leave_behind()
    trio:reconnect()
    made:start(follower)
    trio:assert_whole()
    made:crash(follower)
    before[snapshot] = assert(made:read(follower, snapshot))
    made:wipe(follower)
    for name, bytes in pairs(before) do
      made:write(follower, name, bytes)
    end
    harness.cut_off(made, follower, true)
    made:start(follower)
    local status = made:status(follower)
    assert.same({ made:status(leader).term, 0 }, { status.term, status.vote })
    assert.same(trio.acknowledged, harness.applied(made, follower))
  end)
end)
