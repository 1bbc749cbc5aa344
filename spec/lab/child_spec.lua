-- SPDX-License-Identifier: MIT
--
-- Programs that are child processes: in turns, in real time, and failing.

local chaos = require "raft.chaos"
local core = require "raft.core"
local raft = require "raft"
local shell = require "raft.internal.support.shell"
local whole_file = require "spec.support.whole_file"

local dir

local function write(name, text)
  return whole_file.write(dir .. "/" .. name, text)
end

local function scenario(program, given)
  given = given or {}
  given.program, given.members = program, given.members or 1
  given.duration = not given.run and (given.duration or "100ms") or nil
  return raft.scenario(given)
end

local function python(source)
  return { "python3", write("program.py", source) }
end

local function say(dest, body)
  return ([[echo '{"dest":"%s","body":{%s}}'; ]]):format(dest, body)
end

local INIT = "read -r line; " .. say("c0", '"type":"init_ok","turns":true')
local PLAIN = "read -r line; " .. say("c0", '"type":"init_ok"')

local function fails(pattern, result, name)
  local violation = assert(result.violation)
  assert.matches(pattern, violation.text)
  assert.equal(name or "program", violation.name)
  return violation
end

local function sh(script, timeout)
  return scenario({ "sh", "-c", script, timeout = timeout }):run()
end

describe("a child #once", function()
  before_each(function()
    dir = select(2, assert(shell.finish "mktemp -d"))
  end)

  after_each(function()
    shell.run("rm -r %s", dir)
  end)

  it("may repeat an answer that has no in_reply_to", function()
    local result = scenario(python [[
import json, sys
def say(dest, **body):
    print(json.dumps({"dest": dest, "body": body}), flush=True)
answers = []
for line in sys.stdin:
    message = json.loads(line)
    if message["body"]["type"] == "init":
        say("c0", type="init_ok", turns=True, commands=True)
    else:
        answers.append((message["src"], message["body"]["command"]))
    for client, value in answers:
        say(client, type="request_ok", value=value)
    say("sim", type="done")
]], { run = function(cluster)
      local client = cluster:client()
      assert(client:propose "first" == "first")
      assert(client:propose "second" == "second")
    end }):run()
    assert.is_true(result.ok, tostring(result))
  end)

  it("runs the manual's program, which keeps its count, and repeats", function()
    local file = assert(io.open "docs/reference/other-languages.md")
    local source = file:read "*a":match "```python\n(.-)```"
    file:close()
    local one = scenario(python(source), { run = function(cluster)
      local client = cluster:client()
      assert(select(2, client:try("propose", "a")) == 1)
      cluster:crash(1)
      cluster:restart(1)
      client = cluster:client()
      assert(select(2, client:try("propose", ("x"):rep(500000))) == 2)
      assert(cluster:status(1).program.count == 2)
    end })
    local first = one:run()
    assert(first.ok, first.violation and first.violation.text)
    assert.equal(first.trace_hash, one:run().trace_hash)
  end)

  it("is reported with its stderr when it exits", function()
    local violation = fails("member 1 exited with code 3: last$",
      sh "echo first >&2; echo last >&2; exit 3")
    assert.equal("first\nlast", violation.stderr)
    fails("code 0: expected node.run%(%)",
      scenario(python "import luaraft\nluaraft.Node()"):run())
    fails("cannot start", scenario { dir .. "/missing" }:run())
  end)

  it("is reported when it writes what it must not", function()
    fails("printed to stdout.*hello", sh(INIT .. "echo hello; cat"))
    fails("n1 to n1", sh(INIT .. say("n2", '"type":"x"') .. "cat"))
    fails("use luaraft chaos", sh(PLAIN .. "cat"))
  end)

  it("is killed with its own children when it hangs", function()
    local violation = fails("hangs: for 0.5 s", sh(INIT
      .. "sleep 100 & echo $! >&2; wait", "500ms"))
    assert.is_true(violation.is_endless)
    assert(shell.run("for i in $(seq 100); do grep -qs '^State:.[RS]' %s"
      .. " || exit 0; sleep 0.1; done; exit 1",
      "/proc/" .. tonumber(violation.stderr) .. "/status"))
  end)

  it("is reported when it reads a clock", function()
    fails("reads a real clock", sh(INIT .. say("sim",
      [["type":"log","text":"'$(date +%N)'"]]) .. "cat"), "determinism")
    fails("program.py:3: RuntimeError: time.time%(%) uses the real clock",
      scenario(python "import luaraft, time\nluaraft.Node()\ntime.time()")
        :run())
  end)

  -- Member 1 has the data; the others forward. It notes each long silence.
  local FORWARDS = [=[
import json, sys, threading, time
def watch():
    while True:
        began = time.monotonic()
        time.sleep(0.01)
        if time.monotonic() - began > 0.25:
            print("was stopped", file=sys.stderr)
threading.Thread(target=watch, daemon=True).start()
data = {}
for line in sys.stdin:
    message = json.loads(line)
    body, me = message["body"], message["dest"]
    answer = {"type": body["type"] + "_ok", "in_reply_to": body["msg_id"]}
    if body["type"] == "init":
        pass
    elif me != "n1":
        print(json.dumps({**message, "dest": "n1"}))
        continue
    elif body["type"] == "write":
        data[body["key"]] = body["value"]
    elif body["key"] not in data:
        answer.update(type="error", code=20)
    elif body["type"] == "read":
        answer["value"] = data[body["key"]]
    elif data[body["key"]] != body["from"]:
        answer.update(type="error", code=22)
    else:
        data[body["key"]] = body["to"]
    print(json.dumps({"src": me, "dest": message["src"], "body": answer}))
]=]

  it("for Maelstrom runs in real time, forwards, and is paused", function()
    local result = chaos.run(scenario(python(FORWARDS), { members = 2,
      run = function(cluster)
        local client = cluster:client(2, { timeout = "20s" })
        local function ask(...)
          return (select(2, assert(client:try(...))))
        end
        assert(ask("query", { "get", "x" }) == nil)
        assert(ask("propose", { "set", "x", 1 }) == true)
        assert(ask("propose", { "cas", "x", 2, 3 }) == false)
        cluster:pause(1)
        cluster:sleep "400ms"
        cluster:resume(1)
        assert(ask("query", { "get", "x" }) == 1)
        assert(cluster:wait_until(function()
          return core.file_look(dir .. "/1.log") ~= nil
        end, "10s"))
      end }), { dir = dir })
    assert(result.ok, result.violation and result.violation.text)
  end)

  it("for Maelstrom is not killed by nemesis.everything", function()
    local result = chaos.run(scenario({ "sh", "-c", PLAIN .. "cat" },
      { members = 3, duration = "300ms", nemesis = raft.nemesis.everything {
        every = "2ms", lasts = "1ms" } }), { dir = dir })
    assert.is_true(result.pauses > 0)
    assert.same({ 0, 0 }, { result.kills, result.crashes })
  end)

  it("is reported in real time when it stops reading", function()
    fails("has not read its stdin", chaos.run(scenario({ "sh", "-c", PLAIN
      .. "sleep 100", timeout = "500ms" }, { duration = "20s",
      workload = raft.workload.register {} }), { dir = dir }))
  end)
end)
