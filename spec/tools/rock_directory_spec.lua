-- SPDX-License-Identifier: MIT
--
-- scripts/rock must remove only files that an earlier run of it made.
local shell = require "raft.internal.support.shell"

describe("scripts/rock #once", function ()
  it("refuses a dir that contains the user's files", function ()
    local _, dir = shell.finish "mktemp -d"
    finally(function () shell.run("rm -r -- %s", dir) end)
    for _, name in ipairs { "mine", ".mine" } do
      local path = dir .. "/" .. name
      assert(shell.run("mkdir -p %s/tree && touch %s", dir, path))
      assert.same({ false, "scripts/rock: expected a new directory, or one"
        .. (" that it made, got %s with %s in it"):format(dir, name) },
        { shell.finish("scripts/rock 5.4 %s", dir) })
      assert.is_true(shell.run("test -e %s && test -d %s/tree && rm %s", path,
        dir, path))
    end
  end)
end)
