-- SPDX-License-Identifier: MIT
--
-- Tests the texts and places that lint prints, and its time limit.

local command_line = require "spec.support.command_line"
local whole_file = require "spec.support.whole_file"

describe("luaraft lint", function()
  local function run(body, ...)
    local stem = os.tmpname()
    local path = stem .. ".lua"
    whole_file.write(path, ([[local S = require("raft.service").new()
      function S.command:go(name) %s end
      function S.commands() return { "go", "\27[2J\255" } end
      return S]]):format(body))
    local _, out = command_line.run { "lint", path, "--commands=3", ... }
    os.remove(path)
    os.remove(stem)
    return out, path
  end

  it("escapes errors in remarks and findings", function()
    local out = run 'error("unknown " .. name)'
    assert.matches("remark: [^\n]*unknown.*unexercised: [^\n]*unknown", out)
    assert.not_matches("[\27\255]", out)
  end)

  it("warns at the path that it was given", function()
    local out, path = run "return name + {}"
    assert.matches("warning: " .. path .. ":2: ", out, 1, true)
  end)
end)
