-- SPDX-License-Identifier: MIT
--
-- Runs the commands that the manual shows on its pages about deploying,
-- members, backups and snapshots. Each page runs in its own directory.

local command_line = require "spec.support.command_line"
local page = require "spec.real.page"

local function commands_of(path)
  return table.concat(page.blocks(path))
end

local function after_apples(path)
  return table.concat(page.after_apples(path))
end

describe("the commands of #once", function ()
  it("docs/membership.md add, remove and replace a member", function ()
    local code, out = page.run(after_apples "docs/membership.md")
    assert.equal(0, code, out)
    assert.matches('\n4 +[%d.]+:7104 +voter.*{"leader":4}.*\n3\n{"index":%d+}\n'
      .. ".*5 +[%d.]+:7103 +voter", out)
  end)

  -- hosts_spec.lua runs the blocks for several hosts, and registry_spec.lua
  -- runs the last one.
  it("docs/reference/by-hand.md add members, and restore", function ()
    local blocks = page.blocks "docs/reference/by-hand.md"
    assert.equal(8, #blocks)
    local code, out = page.run(blocks[1] .. table.concat(blocks, "", 5, 6)
      .. "luaraft members --dir data/1\n" .. blocks[7])
    assert.equal(0, code, out)
    assert.matches("\n4 +[%d.]+:7104 +voter.*\n5 +[%d.]+:7105 +learner", out)
    assert.matches('"name":"raft%-2",[^\n]*\n1\n$', out)
  end)

  -- hosts_spec.lua runs the other blocks.
  it("docs/deploy.md store a value and read it", function ()
    local code, out = page.run(page.blocks "docs/deploy.md"[1])
    assert.equal(0, code, out)
    assert.truthy(out:find("\nnull\n3\n", 1, true), out)
  end)

  it("luaraft serve --help start a cluster", function ()
    local _, help = command_line.run { "serve", "--help" }
    local code, out = page.run(help:match "^Example:[^\n]*\n(.-bootstrap.-\n)"
      .. "luaraft propose --to $peers --timeout 30s set x 'a b'\n"
      .. "luaraft query --to $peers get x\n")
    assert.equal(0, code, out)
    assert.matches('\n"a b"\n', out)
  end)

  it("docs/backup.md keep the last archive if a backup fails", function ()
    local lines = commands_of "docs/backup.md":match "[^\n]*| gzip.-\n.-\n"
    local _, out = page.run("set +e; mkdir -p data; export LUARAFT_TO=:\n"
      .. "echo earlier > data/shop.backup.gz\n" .. lines
      .. "cat data/shop.backup.gz\n")
    assert.matches("earlier\n", out)
  end)

  it("docs/backup.md restore a backup, and recover a cluster", function ()
    local code, out = page.run(after_apples "docs/backup.md"
      .. "luaraft members --dir data/1\n")
    assert.equal(0, code, out)
    assert.equal(4, select(2, out:gsub('"checksum":[^\n]*"name":"raft",', "")),
      out)
    local recovered = out:match '"name":"shop%-2",[^\n]*\n3(\n.*)'
    assert.truthy(recovered, out)
    assert.matches("\n3    [%d.:]+ +voter +missing\n", recovered)
    assert.matches("are LOST", recovered, 1, true)
    assert.matches('{"cluster":"%x+","dir":"[^"]+/data/1.new","id":1,',
      recovered)
    -- The query sees the write after the backup, and the hosts have new ids.
    assert.matches("\n0\n.*\n1 [^\n]* voter.*\n4 [^\n]* voter"
      .. ".*\n5 [^\n]* voter", recovered)
  end)

  it("docs/reference/snapshots.md succeed", function ()
    local code, out = page.run(commands_of "docs/reference/snapshots.md")
    assert.equal(0, code, out)
    assert.truthy(out:find('{"index":7}', 1, true), out)
  end)
end)
