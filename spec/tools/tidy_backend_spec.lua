-- SPDX-License-Identifier: MIT
--
-- Tests the rule of scripts/tidy that keeps callers to the interface of back
-- ends.

local backend = require "scripts.lib.rules.backend"

local function complaints(text, path)
  return backend.fields {
    path = path or "lua/raft/internal/harness/nemesis/new.lua",
                          text = "-- first line\n" .. text .. "\n" }
end

describe("tidy: a caller of a back end", function()
  it("may not test its fields or its type", function()
    for _, text in ipairs {
      "if cluster.handle.hosts then end",
      "return handle.logs and handle:logs()",
      'return type(cluster.handle) == "table"',
      "local handle = cluster.handle ---@type any",
      "return (cluster.handle --[[@as any]]).streams",
    } do
      assert.equal(2, (complaints(text)[1] or {}).line, text)
    end
  end)

  it("may call methods, and read the declared fields", function()
    assert.same({}, complaints [[
      handle:kill(1) -- not handle.hosts
      return handle.kind, handle.journal:follows(), "handle.hosts"]])
  end)

  it("is not a back end itself", function()
    assert.same({}, complaints("return self.handle.turns",
      "lua/raft/internal/harness/program/host.lua"))
  end)
end)
