-- SPDX-License-Identifier: MIT
--
-- The other tidy specs test each rule of scripts/tidy on its own. This spec
-- runs the script in a small project, to check that it applies the rules for
-- includes.

local Cluster = require "spec.real.cluster"

describe("scripts/tidy #once", function ()
  it("reports the include of another directory's private header", function ()
    local dir = Cluster.folder()
    finally(function () Cluster.sh("rm -rf " .. dir) end)
    local code, out = Cluster.sh(([[
      root=$PWD
      cd %s || exit
      git init -q
      mkdir -p core/base spec/bugs
      ln -s "$root/scripts" "$root/lua" "$root/docs" .
      echo '#include "replica/inside.h"' > core/base/a.c
      scripts/tidy --text]]):format(dir))
    assert.equal(1, code, out)
    assert.matches("a.c:1: replica/inside.h is private", out, 1, true)
    assert.matches("a.c:1: core/base must not include", out, 1, true)
    assert.matches("found none [uses]", out, 1, true)
  end)
end)
