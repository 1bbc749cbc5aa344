-- SPDX-License-Identifier: MIT
--
-- Maelstrom's services, called from Lua, Python and Go.

local raft = require "raft"
local sim_command = require "spec.support.sim_command"

-- Each program passes the command { service, body } on, and returns the answer.
local function in_lua(node)
  node:on("request", function(request)
    node:call(request.command[1], request.command[2], function(answer)
      node:reply(request, answer)
    end)
  end)
end

local PYTHON = [[
import luaraft
node = luaraft.Node()
node.on("request", lambda r: node.call(*r.command, lambda a: node.reply(r, a)))
node.run()
]]

local GO = [[
package main
import "it/luaraft"
func main() {
  luaraft.Run(func(node *luaraft.Node) {
    node.OnRequest(func(r *luaraft.Request) {
      luaraft.Call(node, r.Command.At(0).Text(), r.Command.At(1),
        func(answer luaraft.Value) { node.Reply(r, answer) })
    })
  })
}
]]

local function run(program, service, fn)
  return raft.scenario { program = program, members = 2, run = function(cluster)
    local clients = { cluster:client(1, { only = true }),
      cluster:client(2, { only = true }) }
    fn(function(id, kind, body)
      body = body or {}
      body.type, body.key = kind, body.key or 1
      return clients[id]:propose { service, body }
    end, cluster)
  end }:run()
end

local function passes(...)
  local result = run(...)
  assert(result.ok, result.violation and result.violation.text)
  return result
end

local function story(call, cluster)
  assert.equal(20, call(1, "read").code)
  assert.equal(20, call(1, "cas", { from = 1, to = 2 }).code)
  call(1, "cas", { to = { a = 1, b = 2 }, create_if_not_exists = true })
  cluster:crash(1)
  assert.equal(22, call(2, "cas", { from = 1, to = 2 }).code)
  call(2, "cas", { from = { b = 2, a = 1 }, to = false })
  assert.is_false(call(2, "read").value)
  assert.equal(20, call(2, "read", { key = "1" }).code)
  assert.equal(10, call(2, "delete").code)
end

local function check_language(program)
  assert.equal(passes(program, "lin-kv", story).trace_hash,
    passes(program, "lin-kv", story).trace_hash)
  assert.matches("expected lin%-kv.*lin%-tso, got .*kv",
    run(program, "kv", story).violation.text)
end

describe("a service", function()
  it("lin-kv outlives its caller, and runs repeat", function()
    check_language(in_lua)
  end)

  it("is called from Python #once", function()
    check_language { "python3", "-c", PYTHON }
  end)

  it("is called from Go #all #once", function()
    local command = sim_command.open()
    finally(function() command:close() end)
    command:write("it.go", GO)
    command:write("go.mod", "module it\n\ngo 1.19\n")
    local code, _, err = command:shell [[mkdir luaraft &&
      cp "$(luaraft files luaraft.go)" luaraft && go build -buildvcs=false]]
    assert.equal(0, code, err)
    check_language { command.folder .. "/it" }
  end)

  it("seq-kv never goes back, and records its stale reads", function()
    local stale, last = 0, 0
    local result = passes(in_lua, "seq-kv", function(call)
      for value = 1, 80 do
        call(1, "write", { value = value })
        assert.equal(value, call(1, "read").value)
        if value > 40 then
          local got = call(2, "read").value
          assert.is_true(got >= last)
          last = got
          if got < value then
            stale = stale + 1
          end
        end
      end
      call(2, "write", { key = 2, value = 0 })
      assert.equal(80, call(2, "read").value)
    end)
    assert.is_true(stale > 0)
    assert.equal(stale, #result.stale_reads)
    for _, read in ipairs(result.stale_reads) do
      assert.equal(2, read.member)
    end
  end)

  it("lww-kv may hide a caller's own write, but converges", function()
    passes(in_lua, "lww-kv", function(call)
      local is_hidden = false
      for key = 1, 10 do
        call(1, "write", { key = key, value = 7 })
        for i = 1, 80 do
          local value = call(1, "read", { key = key }).value
          is_hidden = is_hidden or value == nil
          assert.is_true(i < 70 or value == 7)
        end
      end
      assert.is_true(is_hidden)
    end)
  end)

  it("lin-tso counts for all members", function()
    passes(in_lua, "lin-tso", function(call)
      assert.same({ 0, 1 }, { call(1, "ts").ts, call(2, "ts").ts })
      assert.equal(10, call(1, "read").code)
    end)
  end)

  it("leaves the name 'call' to programs that use it #once", function()
    local function check(call) assert.equal(7, call(1, "read")) end
    passes(function(node)
      function node.call(request) node:reply(request, 7) end
      node:on("request", node.call)
    end, "", check)
    passes({ "python3", "-c", [[
import luaraft
class Own(luaraft.Node):
    _calls = 7
    def call(self, request): self.reply(request, self._calls)
node = Own()
node.on("request", node.call)
node.run()]] }, "", check)
  end)
end)
