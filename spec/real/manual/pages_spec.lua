-- SPDX-License-Identifier: MIT
--
-- Runs the commands that the manual shows on its pages about members, a lost
-- majority, reads, snapshots and machines. Each page runs in its own folder.

local page = require "spec.real.page"

local function run(path)
  return page.run(table.concat(page.blocks(path)))
end

describe("the commands of #once", function ()
  it("docs/membership.md succeed", function ()
    local code, out = run "docs/membership.md"
    assert.equal(0, code, out)
    assert.truthy(out:find('{"leader":4}', 1, true), out)
    assert.matches("\n1\n", out) -- the result of the last query
  end)

  it("docs/cluster.md store a value and read it", function ()
    local code, out = run "docs/cluster.md"
    assert.equal(0, code, out)
    assert.truthy(out:find("\nnull\n3\n", 1, true), out)
  end)

  it("docs/debugging.md lint a machine", function ()
    local code, out = page.run(page.blocks "docs/debugging.md"[1])
    assert.equal(0, code, out)
  end)

  it("docs/machines.md keep a database", function ()
    local code, out = run "docs/machines.md"
    assert.equal(0, code, out)
    assert.truthy(out:find('0\n1\n[1,[{"n":2}]]\n[{"n":2,"name":"apples"}]\n',
      1, true), out)
  end)

  it("docs/upgrade.md change a machine's code", function ()
    local code, out = run "docs/upgrade.md"
    assert.equal(0, code, out)
    assert.matches(': 10\n  version 1: 10\n  %S+: {"last":10,"sum":10}\n', out)
    assert.matches('"number":2}\n{"last":5,"sum":15}\n', out)
    assert.matches("tally2.lua, version 2 %(%x+%) since entry %d+\n", out)
    assert.matches("0 of 1 answers differ from version 2", out)
  end)

  it("docs/recover.md succeed", function ()
    local code, out = run "docs/recover.md"
    assert.equal(0, code, out)
    assert.matches("\n3    [%d.:]+ +voter +missing\n", out)
    assert.matches("are LOST", out, 1, true)
    assert.matches('{"cluster":"%x+","dir":"[^"]+/data/1.new","id":1,', out)
    assert.matches("\n3\n.*\n3\n$", out) -- queries before and after joining
  end)

  it("docs/backup.md restore what was saved", function ()
    local code, out = run "docs/backup.md"
    assert.equal(0, code, out)
    assert.equal(4, select(2, out:gsub('"name":"shop",', "")), out)
    assert.matches('"name":"shop%-2",[^\n]*\n3\n$', out)
  end)

  it("docs/reads.md succeed", function ()
    local code, out = run "docs/reads.md"
    assert.equal(0, code, out)
    assert.truthy(out:find("null\n1\n1\n1\n1\n1\n1\n", 1, true), out)
    assert.matches("\nconfiguration %d+, leases of 200 ms\n", out)
    assert.matches("expected index 9999 to be applied, this member has %d+ "
      .. "%(too_stale%)", out)
  end)

  it("docs/follow.md succeed", function ()
    local code, out = run "docs/follow.md"
    assert.equal(0, code, out)
    assert.matches("^null\n3\n$", out:sub(-7))
  end)

  it("docs/snapshots.md succeed", function ()
    local code, out = run "docs/snapshots.md"
    assert.equal(0, code, out)
    assert.truthy(out:find('{"index":7}', 1, true), out)
  end)
end)
