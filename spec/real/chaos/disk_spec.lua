-- SPDX-License-Identifier: MIT
--
-- Tests how luaraft chaos reads and damages the log of a stopped member. The
-- cost must not grow with the length of the log.

local chaos_disk = require "raft.internal.chaos.disk"
local whole_file = require "spec.support.whole_file"
local host_of = require("spec.real.cluster").host
local raft = require "raft"

local LIMITS = { segment_bytes = 65536 }

-- Creates two data directories by running two members in this process and
-- writing to them.
local function directories(writes)
  local host, folder = host_of(), os.tmpname()
  local dirs, nodes, addresses = {}, {}, {}
  for id = 1, 2 do
    addresses[id] = ("%s:%d"):format(host, 7100 + id)
    dirs[id] = ("%s-%d"):format(folder, id)
  end
  for id = 1, 2 do
    assert(raft.init { id = id, dir = dirs[id], members = addresses,
      limits = LIMITS })
    nodes[id] = assert(raft.node { dir = dirs[id], machine = "raft.kv",
      limits = LIMITS, on_log = function () end })
  end
  local client = assert(raft.client { addresses[1], addresses[2],
    timeout = "30s" })
  for i = 1, writes do
    client:propose({ "set", "k" .. i, i }, function (ok)
      assert(ok)
    end)
    if i % 500 == 0 then
      client:run()
    end
  end
  client:close()
  nodes[1]:close()
  nodes[2]:close()
  return dirs, function ()
    os.execute(("rm -rf %s %s-1 %s-2"):format(folder, folder, folder))
  end
end

local read_all = whole_file.read

-- Truncates a segment, as a kill might, so that its last batch contains an
-- entry (record type 5).
-- @return the segment's bytes, and the offset of that batch
local function end_with_entry(path)
  local bytes, at, ends = read_all(path), 0, 0
  for sector = 512, #bytes - 1, 512 do
    if bytes:find("^BATC", sector + 1) and bytes:byte(sector + 65) == 5 then
      local low, high = bytes:byte(sector + 5, sector + 6)
      at, ends = sector, sector + low + high * 256
    end
  end
  assert(at > 512)
  whole_file.write(path, bytes:sub(1, ends))
  return bytes:sub(1, ends), at
end

-- Counts the Lua instructions that fn runs, in thousands. On LuaJIT, the count
-- omits compiled code.
local function instructions_of(fn, ...)
  local thousands = 0
  debug.sethook(function ()
    thousands = thousands + 1
  end, "", 1000)
  local one, two = fn(...)
  debug.sethook()
  return thousands, one, two
end

describe("the disk of a member that is down #long", function ()
  local dirs, remove

  setup(function ()
    dirs, remove = directories(3000)
  end)

  teardown(function ()
    remove()
  end)

  it("lists its known peers, whatever the length of its log", function ()
    local thousands, peers = instructions_of(chaos_disk.peers, dirs[1])
    assert.same({ [2] = true }, peers)
    assert.is_true(thousands < 100, thousands)
    assert.same({}, chaos_disk.peers(dirs[1] .. "-not"))
  end)

  it("is damaged in one byte of a batch known to be durable", function ()
    local generator = require("raft.internal.support.random").new(7)
    local thousands, is_done, must_refuse = instructions_of(chaos_disk.rot,
      dirs[1], function (bound)
        return generator:number(bound)
      end)
    assert.same({ true, true }, { is_done, must_refuse })
    assert.is_true(thousands < 150, thousands)
    local found = select(2, assert(raft.inspect(dirs[1])))
    assert.equal(1, #found.problems)
    assert.matches("damaged at offset %d+", found.problems[1].message)
    assert.is_false((chaos_disk.rot(dirs[1] .. "-not", math.random)))
  end)

  it("is not damaged in its last batch, which may be torn anyway", function ()
    local segments = select(2, assert(raft.inspect(dirs[2]))).segments
    local path = dirs[2] .. "/" .. segments[1].name
    local bytes, at = end_with_entry(path)
    local first = true
    assert.is_true((chaos_disk.rot(dirs[2], function (bound)
      -- In place of random numbers, these results make chaos_disk.rot select
      -- the last entry of the first segment.
      local drawn = first and 1 or bound
      first = false
      return drawn
    end)))
    local damaged = read_all(path)
    assert.is_false(bytes:sub(1, at) == damaged:sub(1, at))
    assert.is_true(bytes:sub(at + 1) == damaged:sub(at + 1))
  end)

  it("may recover if a snapshot covers the damaged entries", function ()
    local name = dirs[2] .. "/snapshot-0000000000000042"
    assert(io.open(name, "w")):close()
    local is_done, must_refuse = chaos_disk.rot(dirs[2], function ()
      return 1
    end)
    assert.same({ true, false }, { is_done, must_refuse })
  end)
end)
