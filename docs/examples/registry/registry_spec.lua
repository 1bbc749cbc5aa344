-- SPDX-License-Identifier: MIT
local raft = require "raft"

describe("the registry", function()
  it("keeps an instance until it is deleted", function()
    local registry = raft.unit "registry.lua"
    assert(registry:propose { "add", "web", "a:80" })
    registry:restart()
    assert.same({ true, true }, { registry:propose { "del", "web", "a:80" } })
    assert.same({ true, false }, { registry:propose { "del", "web", "a:80" } })
  end)
end)
