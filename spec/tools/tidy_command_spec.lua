-- SPDX-License-Identifier: MIT
--
-- The other tidy specs test each rule of scripts/tidy on its own. This spec
-- runs the script in a small project, to check which rules it applies to which
-- files.

local Cluster = require "spec.real.cluster"

describe("scripts/tidy #once", function ()
  local dir

  local function run(command)
    return Cluster.sh(("cd %s && %s"):format(dir, command))
  end

  before_each(function ()
    dir = Cluster.folder()
    assert.same({ 0, "" }, { Cluster.sh(([[
      root=$PWD
      cd %s || exit
      git init -q
      mkdir -p core/base spec/bugs
      ln -s "$root/scripts" "$root/lua" "$root/docs" .
      echo '#include "replica/internal.h"' > core/base/a.c
      echo 'void f (void) { if (a) g (); }' > core/base/b.c
      echo text > notes.md]]):format(dir)) })
  end)

  after_each(function () Cluster.sh("rm -rf " .. dir) end)

  it("reports the include of another directory's private header", function ()
    local code, out = run "scripts/tidy --text"
    assert.equal(1, code, out)
    assert.matches("a.c:1: replica/internal.h is private", out, 1, true)
    assert.matches("a.c:1: core/base must not include", out, 1, true)
    assert.matches("found none [uses]", out, 1, true)
  end)

  it("checks only the files and directories that it is given", function ()
    assert.same({ 0, "tidy: 1 files\ntidy: 0 complaints\n" },
      { run "scripts/tidy notes.md" })
    local code, out = run "cd core && ../scripts/tidy base/b.c ../notes.md"
    assert.equal(1, code, out)
    assert.matches("core/base/b.c:1: expected braces", out, 1, true)
    assert.not_matches("a.c:", out, 1, true)
    assert.matches("a%.c:1: .*b%.c:1: ", (select(2, run "scripts/tidy core")))
  end)

  it("fails for a file that the project lacks", function ()
    local code, out = run "scripts/tidy notes.md missing.c"
    assert.equal(1, code, out)
    assert.matches("missing.c", out, 1, true)
  end)
end)
