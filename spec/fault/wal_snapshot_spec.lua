-- SPDX-License-Identifier: MIT
--
-- wal_snapshot_spec - a snapshot file is either complete or absent.

local probe = require "raft.probe"
local with_bug = require "spec.support.with_bug"

local BLOCK = 65536

-- Returns 'size' bytes whose values depend on their offsets.
local function content(size)
  local words = {}
  for i = 1, math.ceil(size / 8) do words[i] = ("%08x"):format(i * 7919) end
  return table.concat(words):sub(1, size)
end

local function new_disk()
  local disk = probe.disk {}
  disk:perform { operation = "make" }
  return disk
end

-- Writes a snapshot file from the strings in 'pieces', stopping at the first
-- error. Returns the writer's final state.
local function write(disk, head, pieces)
  local writer = probe.snapshot_writer(disk, head)
  disk:drain()
  for _, piece in ipairs(pieces) do
    if writer:state().status ~= "ok" then return writer:state() end
    writer:add(piece)
    disk:drain()
  end
  if writer:state().status == "ok" then
    writer:finish()
    disk:drain()
  end
  return writer:state()
end

local function names(disk)
  return table.concat(disk:names(), " ")
end

describe("wal: a snapshot file", function()
  for _, size in ipairs { 0, 1, 511, BLOCK - 1, BLOCK, BLOCK + 1,
    3 * BLOCK + 77 } do
    it("of " .. size .. " bytes reads as it was written", function()
      local disk = new_disk()
      local state = write(disk, { index = 42, term = 3, time = 9 },
        { content(size) })
      assert.same({ "ok", false }, { state.status, state.busy })
      assert.equal("snapshot-0000000000000042", names(disk))
      local status, bytes, head = probe.snapshot_read(disk, 42)
      assert.equal("ok", status)
      assert.is_true(bytes == content(size))
      assert.same({ index = 42, term = 3, time = 9, size = size, member = 1 },
        head)
    end)
  end

  it("is the same however its content is split into pieces", function()
    local whole = content(2 * BLOCK + 5000)
    local pieces, at = {}, 1
    for _, size in ipairs { 1, 99, 70000, 3, 60000, 1e6 } do
      pieces[#pieces + 1] = whole:sub(at, at + size - 1)
      at = at + size
    end
    local one, many = new_disk(), new_disk()
    write(one, { index = 5, term = 1 }, { whole })
    write(many, { index = 5, term = 1 }, pieces)
    assert.is_true(one:contents(names(one)) == many:contents(names(many)))
  end)

  it("that is given up leaves nothing", function()
    local disk = new_disk()
    local writer = probe.snapshot_writer(disk, { index = 5, term = 1 })
    disk:drain()
    writer:add(content(100))
    writer:give_up()
    disk:drain()
    assert.equal("cancelled", writer:state().status)
    assert.equal("", names(disk))
  end)

  it("replaces a leftover file", function()
    local disk = new_disk()
    disk:put("snapshot-new", "rubbish")
    assert.equal("ok",
      write(disk, { index = 5, term = 1 }, { content(10) }).status)
    assert.equal("snapshot-0000000000000005", names(disk))
  end)

  it("is refused with file and offset whatever bit of it is flipped",
    function()
      local disk = new_disk()
      write(disk, { index = 5, term = 1 }, { content(BLOCK + 300) })
      local name = names(disk)
      local size = #disk:contents(name)
      local refused = 0
      for at = 0, size - 1, 37 do
        disk:flip(name, at, at % 8)
        local status, text = probe.snapshot_read(disk, 5)
        assert.is_true(status == "corrupt" or status == "unsupported",
          ("byte %d: %s"):format(at, status))
        assert.truthy(text:find(name, 1, true))
        assert.truthy(text:find("offset %d", 1) or text:find("version", 1))
        disk:flip(name, at, at % 8)
        refused = refused + 1
      end
      print(refused .. " flips refused")
      assert.equal("ok", (probe.snapshot_read(disk, 5)))
    end)

  it("is refused when it is truncated or misnamed", function()
    local disk = new_disk()
    write(disk, { index = 5, term = 1 }, { content(1000) })
    local name = names(disk)
    local bytes = disk:contents(name)
    disk:put("snapshot-0000000000000006", bytes)
    assert.equal("corrupt", (probe.snapshot_read(disk, 6)))
    for _, size in ipairs { 0, 100, 512, 900, #bytes - 1 } do
      disk:truncate(name, size)
      assert.equal("corrupt", (probe.snapshot_read(disk, 5)))
      disk:remove(name)
      disk:put(name, bytes)
    end
    assert.equal("not_found", (probe.snapshot_read(disk, 7)))
  end)

  it("is aborted by a failed disk request, which the error names",
    function()
      local nth = 1
      while true do
        local disk = new_disk()
        disk:fail("any", nth)
        local state = write(disk, { index = 5, term = 1 },
          { content(2 * BLOCK) })
        if state.status == "ok" then break end
        assert.equal("io", state.status)
        assert.is_false(state.busy)
        assert.truthy(state.text:find("failed", 1, true))
        nth = nth + 1
      end
      print((nth - 1) .. " requests failed in turn")
      assert.is_true(nth > 7)
    end)
end)

-- Writes a snapshot and cuts the power after the Nth disk request, for every N
-- and with different subsets of the unsynced changes kept. After each crash,
-- judge(disk, ended) runs; 'ended' is true if the writer had finished.
local function crash_everywhere(head, judge)
  local steps, crashes = 0, 0
  while true do
    local ended
    for keep = 0, 7 do
      local disk = new_disk()
      local writer = probe.snapshot_writer(disk, head)
      local pieces = { content(700), content(300) }
      ended = false
      for _ = 1, steps do
        if not disk:step() then
          if writer:state().busy then break end
          if #pieces > 0 then
            writer:add(table.remove(pieces))
          elseif not ended then
            writer:finish()
            ended = true
          end
        end
      end
      ended = ended and not writer:state().busy
      disk:crash(keep)
      judge(disk, ended)
      crashes = crashes + 1
    end
    if ended then return crashes end
    steps = steps + 1
  end
end

describe("wal: every crash while a snapshot is written", function()
  local function whole_or_nothing(disk, ended)
    local status, bytes = probe.snapshot_read(disk, 5)
    if ended or status ~= "not_found" then
      assert.equal("ok", status)
      assert.equal(1000, #bytes)
    end
  end

  it("leaves the file complete or absent", function()
    local crashes = crash_everywhere({ index = 5, term = 1 },
      whole_or_nothing)
    print(crashes .. " crashes")
    assert.is_true(crashes > 60)
  end)

  if probe.bugs then
    it("exposes a rename that precedes the sync #bugs",
      function()
        assert.is_false(pcall(with_bug, "snapshot_not_synced",
          crash_everywhere, { index = 5, term = 1 }, whole_or_nothing))
      end)
  end
end)
