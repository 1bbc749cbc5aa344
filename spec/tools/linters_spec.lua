-- SPDX-License-Identifier: MIT
--
-- The stage cppcheck of scripts/test, in a copy without any history.

local Cluster = require "spec.real.cluster"
local shell = require "raft.internal.support.shell"

describe("cppcheck #once #all", function ()
  it("refuses a mistake in a new file, and reads no older one", function ()
    local dir = Cluster.folder()
    finally(function () shell.run("rm -r %s", dir) end)
    assert(shell.run("cp -r --parents scripts/lib/lint %s && mkdir %s/bindings",
      dir, dir))
    local function check(name, index)
      assert(shell.run("echo 'int a[2]; int f (void) { return a[%d]; }' > %s",
        index, dir .. "/bindings/" .. name))
      return Cluster.sh(dir .. "/scripts/lib/lint/cppcheck")
    end
    assert.same({ 0, "cppcheck: 0 files\n" }, { check("module.c", 2) })
    assert.same({ 0, "cppcheck: 1 files\n" }, { check("new.c", 1) })
    local code, out = check("new.c", 2)
    assert.equal(1, code)
    assert.matches("bindings/new.c:1:.*arrayIndexOutOfBounds", out)
  end)
end)
