-- SPDX-License-Identifier: MIT
--
-- formats.lua - the disk overhead of a put, in both stored formats.
--
-- A put is a "set" command of raft.kv. Its overhead is what the log writes
-- besides the command itself: the headers of entry, record and batch, and the
-- padding of a batch to a whole sector.

local core = require "raft.core"
local raft = require "raft"

local ADDRESS = "127.85.1.1:7101"
local COMMAND = { "set", "key", ("v"):rep(100) }
local ROUNDS = 1500

local function measure(format, width)
  local dir = ("%s/format-%d-%d"):format(arg[1], format, width)
  assert(raft.init { id = 1, dir = dir, members = { ADDRESS } })
  local node = assert(raft.node { dir = dir, machine = "raft.kv",
    format = format })
  local client = assert(raft.client { ADDRESS })
  assert(client:propose(COMMAND))
  local _, before = assert(node:status())
  local left = ROUNDS * width
  local function put(ok, message)
    assert(ok, message)
    if left > 0 then
      left = left - 1
      client:propose(COMMAND, {}, put)
    end
  end
  for _ = 1, width do
    put(true)
  end
  client:run()
  local _, after = assert(node:status())
  local count = after.last - before.last
  print(("format %d, %3d in flight: %5.1f entries a batch, %5.1f bytes"):format(
    format, width, count / (after.syncs - before.syncs),
    (after.synced_bytes - before.synced_bytes) / count
      - #select(2, core.encode(COMMAND))))
  client:close()
  node:close()
end

for _, width in ipairs { 1, 64, 256 } do
  measure(1, width)
  measure(2, width)
end
