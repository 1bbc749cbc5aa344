-- SPDX-License-Identifier: MIT
--
-- Tests the reading of whole files.

local input = require "raft.internal.support.input"

describe("raft.internal.support.input", function()
  it("reads a file, or names it in the message", function()
    assert.matches("^MIT", (input.read "LICENSE"))
    assert.same({ nil, "absent: No such file or directory" },
      { input.read "absent" })
    assert.same({ nil, "spec: Is a directory" }, { input.read "spec" })
  end)

  it("joins the files beside a module, and raises if one is missing", function()
    local here = input.here()
    local own = assert(input.read "spec/lua/support/input_spec.lua")
    assert.equal(own .. own,
      input.installed(here, { "input_spec.lua", "input_spec.lua" }))
    assert.error_matches(function() input.installed(here, { "absent.js" }) end,
      "^luaraft is not completely installed: .*absent%.js")
  end)
end)
