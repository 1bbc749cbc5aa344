-- SPDX-License-Identifier: MIT
--
-- scripts/rock must remove only files that an earlier run of it made.
local shell = require "raft.internal.support.shell"

describe("scripts/rock #once", function ()
  it("refuses a folder that contains the user's files", function ()
    local _, folder = shell.finish "mktemp -d"
    finally(function () shell.run("rm -r -- %s", folder) end)
    for _, name in ipairs { "mine", ".mine" } do
      local path = folder .. "/" .. name
      assert(shell.run("mkdir -p %s/tree && touch %s", folder, path))
      assert.same({ false, "scripts/rock: expected a new folder, or one that"
        .. (" it made, got %s with %s in it"):format(folder, name) },
        { shell.finish("scripts/rock 5.4 %s", folder) })
      assert.is_true(shell.run("test -e %s && test -d %s/tree && rm %s", path,
        folder, path))
    end
  end)
end)
