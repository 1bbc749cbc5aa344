-- SPDX-License-Identifier: MIT
--
-- Tests admin requests to a member that exits before it answers.

local core = require("raft.core")
local whole_file = require("spec.support.whole_file")

local LUA = rawget(_G, "jit") and "luajit" or "lua" .. _VERSION:match "%d.%d"

-- Accepts one connection, reads the first bytes and closes it.
local SERVER = [[
local server = assert(require("socket").bind("127.0.0.1", 0))
print((select(2, server:getsockname())))
io.stdout:flush()
local one = server:accept()
one:receive(20)
one:close()
]]

describe("core.ask", function()
  it("says unknown if the member ends before it answers", function()
    local script = os.tmpname()
    whole_file.write(script, SERVER)
    local pipe = assert(io.popen(LUA .. " " .. script))
    local port = pipe:read "*l"
    local value, message, code = core.ask("127.0.0.1:" .. port, "set_members",
      select(2, assert(core.encode {})), 60e6)
    pipe:close()
    os.remove(script)
    assert.is_nil(value)
    assert.equal("unknown", code, message)
  end)
end)
