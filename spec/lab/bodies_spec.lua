-- SPDX-License-Identifier: MIT
--
-- Any body goes to a program, and any message between its members.

local raft = require "raft"
local sim_command = require "spec.support.sim_command"

-- Answers "echo" with its body, and "fail" with its code. It passes the text of
-- "pass" to its last member as a body, and shows what has arrived as 'got'.
local BODIES = [=[
import json
def send(dest, **body):
    print(json.dumps({"src": me, "dest": dest, "body": body}), flush=True)
for line in open("/dev/stdin"):
    message = json.loads(line)
    src, body, me = message["src"], message["body"], message["dest"]
    if src[0] == "n":
        text = line[line.index('"body":') + 7:line.rindex(',"now"')]
        send("sim", type="state", name="got", value=text)
    elif body["type"] == "init":
        last = body["node_ids"][-1]
        send(src, type="init_ok", turns=True)
    elif body["type"] == "fail":
        send(src, type="error", code=body["code"], text="no")
    elif body["type"] == "pass":
        with open("/dev/stdout", "w") as out:
            print('{"src":"%s","dest":"%s","body":%s}'
                  % (me, body.get("to", last), body["text"]), file=out)
        send(src, type="pass_ok", id=2 ** 64 - 1)
    else:
        number = body.pop("msg_id")
        send(src, **{**body, "type": "echo_ok", "in_reply_to": number})
    send("sim", type="done")
]=]

local WITH_MODULE = [[
import luaraft
node = luaraft.Node()
def on_request(request):
    body = request.command
    if body["type"] == "fail":
        node.fail(request, body["code"], "no")
    elif body["type"] == "keys":
        node.store("sessions", {"7": 1, 7: 2})
    else:
        node.reply(request, {**body, "type": "echo_ok"})
node.on("request", on_request)
node.run()
]]

local function in_lua(node)
  node:on("request", function(request)
    if request.command.type == "fail" then
      node:fail(request, request.command.code, "no")
    else
      node:reply(request, { type = "echo_ok", txn = request.command.txn })
    end
  end)
end

local function python(source, names_from)
  return { "python3", "-c", source, names_from = names_from }
end

local function run(program, members, fn)
  return raft.scenario { program = program, members = members,
    run = function(cluster)
      fn(cluster:client(1), cluster)
    end }:run()
end

local function passes(result)
  assert(result.ok, result.violation and result.violation.text)
end

for name, program in pairs { ["in Lua"] = in_lua, ["with JSON lines"] =
    python(BODIES), ["in Python"] = python(WITH_MODULE, 0) } do
  describe("a program " .. name, function()
    it("answers bodies, and fails them definitely or not #all", function()
      local txn, answer, errors = { { "r", 1, raft.null } }, nil, {}
      local scenario = raft.scenario { program = program, members = 1,
        run = function(cluster)
          local client = cluster:client()
          answer = client:propose { type = "echo", txn = txn }
          for _, number in ipairs { 11, 13, 30, 1000 } do
            local _, _, code, detail = client:try("propose",
              { type = "fail", code = number })
            errors[number] = { code, detail.body }
          end
        end }
      local first = scenario:run { record = true }
      passes(first)
      assert.same({ type = "echo_ok", txn = txn }, answer)
      for number, code in pairs { [11] = "conflict", [13] = "unknown",
                                  [30] = "conflict", [1000] = "unknown" } do
        assert.same({ code, { type = "error", code = number, text = "no" } },
          errors[number])
      end
      assert.equal(first.trace_hash,
        scenario:of_schedule(first.schedule):run().trace_hash)
    end)
  end)
end

describe("a child", function()
  it("gets messages of members as they were written #slow", function()
    passes(run(python(BODIES), 2, function(client, cluster)
      for _, text in ipairs { "{}", "[]", "null", '{"type":7}',
          '{"a":{},"b":[],"c":null,"d":1.0,"e":1e999,"f":"\\"\\\\"}',
          '{"id":9007199254740993,"ids":[18446744073709551615]}',
          '{"x":' .. ("["):rep(80) .. ("]"):rep(80) .. "}" } do
        local answer = client:propose { type = "pass", text = text }
        assert(answer.id == "18446744073709551615")
        cluster:sleep "50ms"
        assert(cluster:status(2).program.got == text, text)
      end
    end))
  end)

  it("may count names from n0, and is told how #once", function()
    local function to_n0(client, cluster)
      client:propose { type = "pass", to = "n0", text = "{}" }
      cluster:sleep "50ms"
      assert(cluster:status(1).program.got == "{}")
    end
    passes(run(python(BODIES, 0), 1, to_n0))
    assert.matches("names_from = 0",
      run(python(BODIES), 1, to_n0).violation.text)
  end)

  it("is told that JSON turns numbers as keys into strings #once", function()
    assert.matches('key "7" twice.*str%(key%)',
      run(python(WITH_MODULE), 1, function(client)
        client:propose { type = "keys" }
      end).violation.text)
  end)

  it("that has closed its stdin does not end luaraft #once", function()
    assert.matches("hangs", run({ "sh", "-c", [[read -r line; exec <&-
      echo '{"dest":"c0","body":{"type":"init_ok","turns":true}}'
      echo '{"dest":"sim","body":{"type":"done"}}'; sleep 100]],
      timeout = "1s" }, 1, function(client)
        client:propose { type = "echo" }
      end).violation.text)
  end)
end)

describe("the command #once", function()
  local command

  before_each(function() command = sim_command.open() end)
  after_each(function() command:close() end)

  it("shrinks a run with bodies, and shows them in its trace", function()
    command:write("it.lua", [[return require "raft".scenario { members = 1,
      program = function(node)
        node:on("request", function(request)
          assert(not (node.state.failed and request.command.n == 5), "five")
          node.state.failed = true
          node:fail(request, 22)
        end)
      end, run = function(cluster)
        local client = cluster:client()
        for n = 1, 9 do client:try("propose", { type = "add", n = n }) end
      end }]])
    local _, out = command:sim "it.lua"
    local small = assert(out:match "shrunk to .- runs: ([^%s;]+)", out)
    assert.equal(2, select(2, command:read(small):gsub('"invoke"', "")))
    _, out = command:sim "it.lua --no-shrink --trace text"
    assert.matches('"type":"add"', out, 1, true)
    assert.matches("conflict", out)
  end)

  it("runs no program in Lua in real time", function()
    command:write("it.lua", [[return require "raft".scenario { members = 1,
      program = function() end, duration = "1ms" }]])
    assert.matches("runs only in the simulator",
      (select(2, command:shell "luaraft chaos it.lua")))
  end)

  it("passes the manual's broadcast only with its retries", function()
    local code, out = command:shell(("cp %s/docs/examples/broadcast.* .;"
      .. " luaraft chaos broadcast.lua"):format(command.root))
    assert.equal(0, code, out)
    command:write("broadcast.py",
      (command:read "broadcast.py":gsub("RETRIES = True", "RETRIES = False")))
    code, out = command:shell "luaraft chaos broadcast.lua"
    assert.equal(1, code, out)
    assert.matches("member 1 lacks a message", out)
  end)
end)
