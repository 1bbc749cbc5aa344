-- SPDX-License-Identifier: MIT
--
-- The course in Go, and in the language of any command.

local open_player = require "spec.lua.play.player"
local sim_command = require "spec.support.sim_command"

describe("luaraft lab #once", function()
  local command

  local function lab(words)
    local code, out, err = command:shell("cd 'my raft' && luaraft lab "
      .. words)
    return code, ((out .. err):gsub("%s+", " "))
  end

  before_each(function() command = sim_command.open() end)
  after_each(function() command:close() end)

  it("runs the command of --program in the course's directory", function()
    command:shell [[luaraft lab new 'my raft' --program "sh 'a b.sh'"]]
    command:write("my raft/a b.sh", "echo here I am >&2; exit 3")
    assert.matches("code 3: here I am", (select(2, lab "check 1")))
    assert.matches("local node", (select(2, lab "solution 1 --diff")
      .. select(2, lab "solution 1")))
  end)

  it("has the adapters that luaraft files finds", function()
    assert.equal(0, (command:shell [[
      luaraft lab new go --go && luaraft lab new py --python &&
      cmp go/luaraft/luaraft.go "$(luaraft files luaraft.go)" &&
      cmp py/luaraft.py "$(luaraft files luaraft.py)"]]))
  end)

  describe("in Go #all", function()
    -- Checks the solution of stage 1, with a statement in its first election.
    local function check_with(statement)
      command:write("my raft/my_raft.go", (command:read "my raft/model"
        :gsub("onElectionTimeout%(%) {\n", "%0" .. statement .. "\n")))
      return lab "check 1"
    end

    before_each(function()
      command:shell "luaraft lab new 'my raft' --go"
      lab "solution 1 > model"
    end)

    it("passes a stage with the model solution", function()
      lab "solution 4 > my_raft.go"
      local code, text = lab "check 4 --seeds 1"
      assert.equal(0, code, text)
    end)

    it("can be played", function()
      lab "solution 2 > my_raft.go"
      local player = open_player { members = 3,
        file = command.folder .. "/my raft/my_raft.go" }
      player:await "becomes leader"
      assert.is_true(player:replay().ok)
    end)

    it("names the line of a mistake", function()
      for _, row in ipairs { { "missing()", "undefined: missing" },
        { "_ = r.Log[3]", "panic: runtime error: index out of range" },
        { "go r.resetTimeout()", "a goroutine" },
        { "_ = time.Now()", "time.Now reads the real clock" },
        { "type M struct{ n int }; r.node.Send(1, M{})",
          "panic: M.n is not exported" } } do
        assert.matches("my_raft.go:[%d:]+ " .. row[2],
          (select(2, check_with(row[1]))))
      end
    end)
  end)
end)
