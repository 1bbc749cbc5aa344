-- SPDX-License-Identifier: MIT
--
-- The course in Go, and in the language of any command.

local open_player = require "spec.lua.learn.play.player"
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

    it("inspects each package, and tells variables from packages", function()
      command:shell "mkdir 'my raft/dice'"
      command:write("my raft/dice/dice.go", [[
        package dice
        import chance "math/rand"
        var Own = chance.New(chance.NewSource(1))
        func Fair(chance *chance.Rand) int { return chance.Intn(6) }
        func Loaded() int { return chance.Intn(6) }]])
      local module = command:read "my raft/go.mod":match "module (%S+)"
      command:write("my raft/more.go", ('package main\nimport _ "%s/dice"')
        :format(module))
      local code, text = lab "check 1"
      assert.equal(2, code)
      assert.matches("my_raft.go: dice.go:5: chance.Intn does not follow", text)
    end)

    it("says so if Go is missing", function()
      local _, _, err = command:shell(("mkdir bin && ln -s $(command -v sh)"
        .. " $(command -v %s) bin && PATH=$PWD/bin && luaraft lab check 1"
        .. " --dir 'my raft'"):format(command:words():match "%S+"))
      assert.matches("expected the command go", err)
    end)

    it("builds for this machine, and without Go's cache", function()
      local code, _, err = command:shell [[cd 'my raft' && cp model my_raft.go
        export GOOS=plan9 GOCACHE=/dev/null/cache; luaraft lab check 1]]
      assert.equal(0, code, err)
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
        { "time.Sleep(1)", "time.Sleep waits in real time" },
        { "type M struct{ n int }; r.node.Send(1, M{})",
          "panic: M.n is not exported" } } do
        assert.matches("my_raft.go:[%d:]+ " .. row[2],
          (select(2, check_with(row[1]))))
      end
    end)
  end)
end)
