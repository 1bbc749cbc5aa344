-- SPDX-License-Identifier: MIT
--
-- Runs the commands that the manual shows on its pages about deploying,
-- members, backups and snapshots. Each page runs in its own directory.

local page = require "spec.real.page"

local function commands_of(path)
  return table.concat(page.blocks(path))
end

describe("the commands of #once", function ()
  -- spec/real/http/names_spec.lua runs the last block.
  it("docs/membership.md and its reference succeed", function ()
    local blocks = page.blocks "docs/membership.md"
    assert.matches("--join raft.example", table.remove(blocks), 1, true)
    local code, out = page.run(table.concat(blocks)
      .. commands_of "docs/reference/clusters.md")
    assert.equal(0, code, out)
    assert.truthy(out:find('{"leader":4}', 1, true), out)
    -- The result of the query, then the change of priorities and the join.
    assert.matches('\n1\n{"index":%d+}\n{"index":%d+}\n$', out)
  end)

  -- hosts_spec.lua runs the other blocks.
  it("docs/deploy.md store a value and read it", function ()
    local code, out = page.run(page.blocks "docs/deploy.md"[1])
    assert.equal(0, code, out)
    assert.truthy(out:find("\nnull\n3\n", 1, true), out)
  end)

  it("docs/backup.md keep the last archive if a backup fails", function ()
    local lines = commands_of "docs/backup.md":match "[^\n]*| gzip.-\n.-\n"
    local _, out = page.run("set +e; mkdir -p data; all=--wrong\n"
      .. "echo earlier > data/shop.backup.gz\n" .. lines
      .. "cat data/shop.backup.gz\n")
    assert.matches("earlier\n", out)
  end)

  it("docs/backup.md restore a backup, and recover a cluster", function ()
    local code, out = page.run(commands_of "docs/backup.md")
    assert.equal(0, code, out)
    assert.equal(4, select(2, out:gsub('"checksum":[^\n]*"name":"shop",', "")),
      out)
    local recovered = out:match '"name":"shop%-2",[^\n]*\n3(\n.*)'
    assert.truthy(recovered, out)
    assert.matches("\n3    [%d.:]+ +voter +missing\n", recovered)
    assert.matches("are LOST", recovered, 1, true)
    assert.matches('{"cluster":"%x+","dir":"[^"]+/data/1.new","id":1,',
      recovered)
    -- The queries before and after joining see the write after the backup.
    assert.matches("\n0\n.*\n0\n$", recovered)
  end)

  it("docs/reference/snapshots.md succeed", function ()
    local code, out = page.run(commands_of "docs/reference/snapshots.md")
    assert.equal(0, code, out)
    assert.truthy(out:find('{"index":7}', 1, true), out)
  end)
end)
