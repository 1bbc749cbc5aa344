-- SPDX-License-Identifier: MIT
--
-- Ports the lobby of docs/libraries.md step by step, as its reader does, and
-- makes the mistakes that the page warns of. dev_spec.lua runs its library.

local raft = require "raft"
local sim_command = require "spec.support.sim_command"
local whole_file = require "spec.support.whole_file"

describe("the program of docs/libraries.md #once", function()
  local page = whole_file.read "docs/libraries.md"
  local block = page:match "\n## Port a program.*":gmatch "```lua\n(.-)```"
  local original, top, host = block(), block(), block()
  local rooms = block()
  local lobby = original:gsub("^.-\n", top) .. "return Lobby\n"
  local folder, file

  before_each(function()
    assert.is_nil(block())
    folder = sim_command.open()
    folder:write("lobby.lua", lobby)
    folder:write("host.lua", host)
    file = folder:write("rooms.lua", rooms)
  end)
  after_each(function() folder:close() end)

  local function lint()
    local code, out, err =
      folder:shell "luaraft lint rooms.lua --strict --commands 40"
    return code, out .. err
  end

  it("is sent to the page while it changes globals or libraries", function()
    local texts = { Lobby = original, count = "local " .. original }
    for name, text in pairs(texts) do
      folder:write("lobby.lua", text)
      assert.matches("lobby.lua:%d+: [^\n]*tried to set '" .. name
        .. "'[^\n]*docs/libraries.md", (select(2, lint())))
    end
  end)

  it("answers in luaraft dev as shown", function()
    local shown, typed = page:match "```\n(> join.-)```", ""
    for line in shown:gmatch "> ([^\n]*\n)" do
      typed = typed .. line
    end
    folder:write("typed", typed)
    local code, out, err = folder:shell "luaraft dev rooms.lua < typed"
    assert.equal(0, code, out .. err)
    assert.matches(shown:gsub("%p", "%%%0"):gsub("…", ".-") .. "$", out)
  end)

  it("passes lint", function()
    local code, out = lint()
    assert.equal(0, code, out)
  end)

  it("keeps its links, times and timers in a restart", function()
    local unit = raft.unit(file, { strict = true })
    assert(unit:propose { "join", "ann", "attic" })
    unit:advance "5min"
    assert(unit:propose { "join", "bob", "attic" })
    unit:restart()
    assert.equal("rejected",
      (select(3, unit:propose { "join", "eve", "attic" })))
    unit:advance "6min"
    assert.same({ true, 2 }, { unit:propose { "join", "eve", "attic" } })
    assert.same({ true, 360 }, { unit:propose { "leave", "bob" } })
  end)

  for _, mistake in ipairs {
    { "function host.os.time", "function host.os.unused",
      finds = "lobby.lua:%d+: Lua error[^\n]*self:time%(%)" },
    { "function host.assert", "host.assert = assert function host.unused",
      finds = "lobby.lua:%d+: Lua error" },
  } do
    it("is warned of a host.lua without " .. mistake[1], function()
      folder:write("host.lua", (host:gsub(mistake[1], mistake[2])))
      local code, out = lint()
      assert.equal(1, code, out)
      assert.matches(mistake.finds, out)
    end)
  end
end)
