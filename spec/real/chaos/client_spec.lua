-- SPDX-License-Identifier: MIT
--
-- Tests drivers whose client is a program.

local Cluster = require "spec.real.cluster"
local Runs = require "spec.real.chaos_runs"
local chaos = require "raft.chaos"
local client = require "raft.chaos.driver.client"
local process = require "spec.real.process"
local programs = require "raft.internal.chaos.external.programs"
local raft = require "raft"
local user = require "spec.real.supervisor.user"

-- A command is Python code. Unless it answers, its value is the result.
local PROGRAM = [[
import json, os, subprocess, sys, time
exec(sys.argv[1])
def say(**outcome):
    global said
    said = True
    print(json.dumps({"id": request["id"], **outcome}))
for line in sys.stdin:
    request, said = json.loads(line), False
    if request["op"] == "start":
        start, result = request, None
    elif request["op"] == "call":
        result = eval(request["command"][0])
    else:
        result = request["member"]["id"] == 2 or request["op"] == "ready"
    if not said:
        say(result=result)
]]

describe("a client program #once", function()
  local runs, warnings

  before_each(function()
    runs, warnings = Runs.new(), {}
  end)

  after_each(function()
    runs:close()
  end)

  local function limit(limits, name, value)
    local usual = limits[name]
    finally(function() limits[name] = usual end)
    limits[name] = value
  end

  -- Calls script(call, cluster). 'first' is code that precedes the requests.
  local function run(script, first, changes)
    local made = changes or {}
    made[1] = { name = "mine", ready = function() return true end,
      client = { user.PYTHON, "-c", PROGRAM, first or "" },
      start = function() return { "sleep", 1000 } end }
    local result = chaos.run(raft.scenario { driver = made, members = 2,
      run = function(cluster)
        local own = cluster:client(1, { timeout = "20s" })
        script(function(...)
          return own:try("propose", { ... })
        end, cluster)
      end }, { dir = runs.dir, warn = function(text)
        table.insert(warnings, text)
      end })
    assert(not result.violation, result.violation and result.violation.text)
    return result
  end

  local function problem_of(code, first)
    return select(2, pcall(run, function(call) call(code) end, first))
  end

  it("is one process for each client, and passes values unchanged", function()
    run(function(call, cluster)
      local _, pid = call "os.getpid()"
      assert.same({ true }, { call "None" })
      assert.same({ true, false }, { call "False" })
      local values = { {}, { raft.null }, 2 ^ 53 - 1, "\255\0\n", "é",
                       ("x"):rep(900000) }
      assert.same({ true, values }, { call("request['command'][1]", values) })
      assert.same({ true, 2 }, { call "len(start['members'])" })
      assert.same({ true, 2 }, { call("request['member']['id'] == 2 and 2"
        .. " or say(refused='a follower')") })
      local ok, message, code = call "say(unknown='why')"
      assert.same({ nil, "why", "unknown" }, { ok, message, code })
      assert.equal("rollback", select(3, call "say(rollback='a conflict')"))
      assert.same({ true, 1 }, { call "say(result=1, unknown=None)" })
      assert.same({ true, pid }, { call "os.getpid()" })
      assert.is_true(pid ~= cluster:client {}:query { "os.getpid()" })
    end)
  end)

  it("answers 'ready' and 'leads', as the driver's user", function()
    local own = select(2, Cluster.sh "id -u"):match "%d+"
    run(function(call, cluster)
      assert.equal(2, cluster:leader())
      assert.same({ true, { own == "0" and 65534 or tonumber(own), "b" } },
        { call "[os.getuid(), os.environ['A']]" })
    end, "", { ready = "client", leads = "client", user = "nobody",
      environment = { A = "b" } })
  end)

  it("is replaced if it hangs, with its children", function()
    run(function(_, cluster)
      local own = cluster:client { timeout = "60s" }
      local child = own:query { "subprocess.Popen(['sleep', '1000']).pid" }
      assert.equal("timeout", select(3, own:try("propose",
        { "time.sleep(1000)" }, { timeout = "1s" })))
      assert.equal("next", own:query { "'next'" })
      assert(cluster:wait_until(function() return process.has_ended(child) end))
    end)
  end)

  it("may print noise, and answers to other requests", function()
    run(function(call)
      assert.same({ true, 2 }, { call([[print("noise", line, '{"id": 0,]]
        .. [[ "result": 1}', request, sep="\n") or 2]]) })
    end)
    assert.matches("^noise\n.*'op'", runs:read "client-1.log")
  end)

  it("may die, even if its child keeps the pipe open", function()
    run(function(call)
      local _, message, code = call "[subprocess.Popen(['sleep', '99']), 1 / 0]"
      assert.matches("ended with exit 1; .*ZeroDivisionError", message)
      assert.equal("unknown", code)
      local _, pid = call "[say(result=os.getpid()), os._exit(0)]"
      Runs.wait("its end", function() return process.has_ended(pid) end)
      assert.same({ true, 1 }, { call "1" })
    end)
    assert.matches("^Traceback", runs:read "client-1.log")
    assert.matches("^client%-1: .*ZeroDivisionError", warnings[1])
  end)

  it("may take longer to start than a call has", function()
    run(function(_, cluster)
      assert.equal(1, cluster:client { timeout = "1s" }:propose { "1" })
    end, "time.sleep(1.5)")
  end)

  it("cannot fill the memory with one line", function()
    limit(client.limits, "line_bytes", 100000)
    run(function(call)
      assert.matches("more than 100000 bytes", (select(2, call "'x' * 10**6")))
      assert.same({ true, 1 }, { call "1" })
    end)
  end)

  it("is ended if too many are idle", function()
    limit(programs.limits, "processes", 1)
    run(function(call, cluster)
      local _, pid = call "os.getpid()"
      cluster:client {}:query { "1" }
      assert.is_true(process.has_ended(pid))
      assert.same({ true, 1 }, { call "1" })
    end)
  end)

  it("ends the run with a reason if it breaks the protocol", function()
    assert.matches("has ended with exit 1; .*No module named 'absent'",
      problem_of("1", "import absent"))
    assert.matches('one of "result".*got {"error":"x"',
      problem_of "say(error='x')")
    assert.matches("must answer with", problem_of "say()")
    assert.matches("answers with invalid JSON.*%d bits", problem_of "2**64")
    assert.matches("has no say", run(function(call)
      call "say(unsupported=True)"
    end).not_applicable)
    limit(client.limits, "start_us", 0.5e6)
    assert.matches("and a flush", problem_of("1", "sys.stdout = open(1, 'w')"))
  end)

  it("is no business of a driver that has its own field 'client'", function()
    local own = { client = "my-cli", start = print, call = print }
    assert.equal(print, require("raft.chaos.driver").load(own).call)
  end)

  for _, signal in ipairs { "INT", "KILL" } do
    it("leaves no daemon behind after SIG" .. signal, function()
      runs:write("daemon", [[(setsid sleep 1000 & echo $! $$ > pids)
        exec sleep 1000]])
      local pid = runs:start(runs:scenario("run", [[return raft.scenario {
        driver = { client = { "sh", "daemon.lua" }, ready = "client",
          start = function() return { "sleep", 1000 } end },
        members = 1, run = print }]]), "env --default-signal=INT")
      local pids = Runs.wait("the daemon", function()
        return (runs:read "pids" or ""):match "^.*\n"
      end)
      Cluster.sh(("kill -%s %s"):format(signal, pid))
      runs:finish()
      for left in pids:gmatch "%d+" do
        Runs.wait("its end", function() return process.has_ended(left) end)
      end
    end)
  end

  local has_redis = Cluster.sh("command -v redis-server && " .. user.PYTHON
    .. " -c 'import redis'") == 0
  local it_with_redis = has_redis and it or pending

  it_with_redis("#full of the manual finds that retries add twice", function()
    local code, said = user.run(runs, user.ROOT .. "/docs/examples/retries.lua"
      .. " --seed 1")
    assert.equal(1, code, said)
    Cluster.sh(("cd docs/examples; cp retries.lua %s; sed s/out=True/out=False/"
      .. " retries.py > %s/retries.py"):format(runs.dir, runs.dir))
    code, said = user.run(runs, "retries.lua --seed 1 --namespaces")
    assert.equal(0, code, said)
  end)
end)
