-- SPDX-License-Identifier: MIT
--
-- Tests luaraft chaos, which runs scenarios on processes of this computer.

local Cluster = require "spec.real.cluster"
local Runs = require "spec.real.chaos_runs"
local helper = require "spec.support.helper"
local input = require "raft.internal.support.input"
local json = require "raft.internal.support.json"
local probe = require "raft.probe"
local raft = require "raft"
local whole_file = require "spec.support.whole_file"

describe("luaraft chaos #once", function ()
  local runs

  before_each(function ()
    runs = Runs.new()
  end)

  after_each(function ()
    runs:close()
  end)

  local function nothing_is_left()
    local folders, processes = runs:left()
    assert.equal("", folders)
    assert.equal(0, processes)
  end

  local function passes_everything(path)
    local code, said = runs:run(path .. " --seed " .. helper.seed)
    assert.equal(0, code, said)
    local operations = tonumber(said:match "(%d+) operations")
    assert.is_true(operations > 50, said)
    assert.truthy(said:find "faults: %a+", said)
    nothing_is_left()
  end

  local EVERYTHING = assert(input.read "scripts/chaos/everything.lua")

  it("§ all faults, mixed, on five members with seven workloads: all holds",
  function ()
    passes_everything(runs:until_enough({ faults = { any = 10 }, calls = 100 },
      "everything", EVERYTHING))
  end)

  it("holds under all faults for five minutes #search", function ()
    passes_everything(runs:write("everything", EVERYTHING) .. " --time 300s")
  end)

  it("starts a workload only after the first election", function ()
    local code, said = runs:run(runs:scenario("early", [[
return raft.scenario { members = 1, duration = "1ms",
  workload = { client = function(_, cluster)
    error("the leader is " .. tostring(cluster:leader()))
  end } }
]]))
    assert.equal(1, code, said)
    assert.matches("the leader is 1", said)
  end)

  it("demotes a voter and promotes it again", function ()
    local path = runs:scenario("votes", [[
return raft.scenario { members = 3, run = function(cluster)
  ready(cluster)
  local one = raft.nemesis.membership { target = 3, every = "10ms",
                                        lasts = "1s" }
  local is_done = false
  -- The nemesis does not notice if a change of leader drops its request.
  cluster:spawn(function()
    repeat
      one:run(cluster, nil, 1)
    until cluster:wait_until(function() return is_done end, "5s")
  end)
  local handle =
    require("raft.internal.support.user_code.user_line").unwrap(cluster).handle
  local members = raft.admin(handle.members[1].dir)
  local function votes()
    local ok, now = members:members()
    return ok and now.members[3].voter
  end
  assert(cluster:wait_until(function() return votes() == false end))
  assert(cluster:wait_until(function() return votes() == true end))
  is_done = true
end }]])
    local code, said = runs:run(path)
    assert.equal(0, code, said)
    nothing_is_left()
  end)

  it("runs a scripted scenario, whose faults take effect", function ()
    local path = runs:scenario("story", [[
return raft.scenario { members = 3, run = function(cluster)
  cluster:partition({ 3 }, { 1, 2 })
  local client = client_of(cluster)
  client:propose { "set", "x", 1 }
  await_faults(cluster)
  assert(cluster:snapshot(3, { wait = false })) -- it has applied nothing yet
  cluster:heal()
  assert(cluster:wait_until(function()
    return (cluster:status(3).snapshot_index or 0) > 0
  end))
  cluster:settle()
  local leader = cluster:await_leader()
  cluster:partition({ leader }, cluster:others(leader))
  await_faults(cluster)
  local only = client_of(cluster, leader)
  local ok, _, code = only:try("query", { "get", "x" }, { timeout = "1s" })
  assert(not ok, code)
  assert(only:query({ "get", "x" }, { read = "stale" }) == 1)
  ok, _, code = only:try("query", { "get", "x" }, { read = "stale",
    max_age = "50ms" })
  assert(not ok and code == "too_stale", code)
  client:propose { "set", "x", 2 }
  assert(client:query({ "get", "x" }, { read = "follower" }) == 2)
  cluster:heal()
  cluster:settle()
  cluster:cut("clients", 1)
  await_faults(cluster)
  local cut = cluster:client(1, { only = true, timeout = "1s" })
  assert(not cut:try("query", { "get", "x" }, { read = "stale" }))
  cluster:mend("clients", 1)
  cluster:pause(2)
  assert(cluster:status(2).paused)
  cluster:resume(2)
  cluster:crash(1)
  assert(cluster:status(1).state == "down")
  cluster:restart(1)
  cluster:await("replica.opened", 1)
  cluster:disk(3, { fail = 1 })
  -- Member 3 stops at its first write after it has read the fault command.
  assert(cluster:wait_until(function()
    client:propose { "set", "x", 3 }
    return cluster:status(3).state == "stopped"
  end))
  cluster:heal_all()
  cluster:settle()
  for id = 1, 3 do
    local own = client_of(cluster, id)
    assert(own:query({ "get", "x" }, { read = "stale" }) == 3)
  end
end }
]])
    local code, said = runs:run(path)
    assert.equal(0, code, said)
    assert.truthy(said:find("faults: crashes 1, pauses 1, disk failures 1", 1,
      true), said)
    nothing_is_left()
  end)

  it("forwards no client that is cut off from the leader", function ()
    local path = runs:scenario("cut", [[
return raft.scenario { members = 3, run = function(cluster)
  local leader = ready(cluster)
  local client = client_of(cluster, cluster:others(leader)[1])
  cluster:cut("clients", leader)
  await_faults(cluster)
  assert(not client:try("propose", { "set", "x", 1 }, { timeout = "3s" })
    or cluster:leader() ~= leader)
end }
]])
    for _, flag in ipairs { "", " --plain" } do
      local code, said = runs:run(path .. flag)
      assert.equal(0, code, said)
    end
  end)

  it("damages only one log, which its member then refuses", function ()
    local code, said = runs:run(runs:scenario("rot", [[
return raft.scenario { members = 3,
accept = { "refused_step" }, -- the wipe must be refused
run = function(cluster)
  local leader, client = ready(cluster), client_of(cluster)
  for i = 1, 5 do
    client:propose { "set", "x", i }
  end
  assert(cluster:rot(leader))
  cluster:restart(leader)
  assert(cluster:wait_until(function()
    return cluster:status(leader).state == "stopped"
  end))
  assert(cluster:status(leader).code == "corrupt", cluster:status(leader).code)
  local other = cluster:others(leader)[1]
  local ok, why = cluster:wipe(other)
  assert(not ok and why == "a quorum might not recover")
  cluster:heal_all()
  client:propose { "set", "x", 6 }
end }
]]))
    assert.equal(0, code, said)
    assert.truthy(said:find("rots 1", 1, true), said)
  end)

  it("wipes a minority of disks, whose members are then refused", function ()
    local code, said = runs:run(runs:scenario("wipe", [[
return raft.scenario { members = 5,
accept = { "refused_step" }, -- the third wipe must be refused
run = function(cluster)
  local leader, client = ready(cluster), client_of(cluster)
  for i = 1, 5 do
    client:propose { "set", "x", i }
  end
  assert(cluster:wipe(leader))
  cluster:restart(leader)
  cluster:await("replica.refused .*code=wiped")
  client:propose { "set", "x", 6 }
  local next_leader = cluster:await_leader()
  assert(next_leader ~= leader)
  assert(cluster:wait_until(function() return cluster:wipe(next_leader) end))
  cluster:restart(next_leader)
  client:propose { "set", "x", 7 }
  local last = cluster:await_leader()
  assert(last ~= leader and last ~= next_leader)
  assert(not cluster:wipe(last))
  assert(client:query { "get", "x" } == 7)
end }
]]))
    assert.equal(0, code, said)
    assert.truthy(said:find("wipes 2", 1, true), said)
  end)

  it("cannot inject faults into an ordinary member", function ()
    local lua = rawget(_G, "jit") and "luajit"
      or "lua" .. _VERSION:match "%d.%d"
    local at, dir = Cluster.host() .. ":7101", runs.dir .. "/data"
    assert(raft.init { id = 1, dir = dir, members = { at } })
    local process = assert(raft.core.process_start { lua, "scripts/luaraft",
      "serve", "raft.kv", "--dir", dir, log = runs.dir .. "/log" })
    local client = assert(raft.client { at, timeout = "20s" })
    assert(client:propose { "set", "x", 1 })
    process:write "die 1\nfail 1\ncut 0\n"
    for i = 2, 5 do
      assert(client:propose { "set", "x", i })
    end
    client:close()
    assert.is_nil(process:ended(100000))
    process:signal "TERM"
    assert.same({ "exit", 0 }, { process:ended(10000000) })
  end)

  it("saves the location and time of a failure", function ()
    local path = runs:scenario("wrong", [[
local workload = { model = "register", client = function() end }
-- Unlike a client, setup is not stopped when the duration is over.
function workload:setup(cluster)
  local history, leader = cluster:history(), ready(cluster)
  local old = client_of(cluster, leader)
  local function write(value)
    local op = history:invoke(1, "write", nil, value, cluster:now())
    client_of(cluster):propose { "set", "x", value }
    history:ok(op, value, cluster:now())
  end
  write(1)
  cluster:partition({ leader }, cluster:others(leader))
  await_faults(cluster)
  write(2)
  local op = history:invoke(1, "read", nil, nil, cluster:now())
  history:ok(op, old:query({ "get", "x" }, { read = "stale" }),
    cluster:now())
end
return raft.scenario { members = 3, duration = "100ms", concurrency = 1,
  workload = workload,
}
]])
    local code, said = runs:run(path)
    assert.equal(1, code, said)
    assert.truthy(said:find("wrong.lua: seed 1: linearizable: no order of the"
      .. " operations explains the history (at ", 1, true), said)
    assert.truthy(said:find("kept: wrong-1-chaos/summary.txt", 1, true), said)
    local summary = runs:read "wrong-1-chaos/summary.txt"
    assert.truthy(summary:find "Look first at [%d.]+ s: page.html#t=", summary)
    assert.truthy(summary:find("partition ", 1, true), summary)
    assert.truthy(runs:read "wrong-1-chaos/history.edn"
      :find(":process :nemesis, :type :info, :f :start-partition, ", 1, true))
    local check, verdict = Cluster.sh(("%s scripts/luaraft check --model"
      .. " register %s/wrong-1-chaos/history.jsonl"):format(
        rawget(_G, "jit") and "luajit" or "lua" .. _VERSION:match "%d.%d",
        runs.dir))
    assert.equal(1, check, verdict)
    for _, name in ipairs { "page.html", "trace.txt", "trace.jsonl",
      "members/1.log", "members/3/log-0000000001" } do
      assert.truthy(runs:read("wrong-1-chaos/" .. name), name)
    end
    local last, members = 0, {}
    for wall, member in ("\n" .. runs:read "wrong-1-chaos/all.log")
      :gmatch "\n(%d+)\t(%d)\t" do
      assert.is_true(tonumber(wall) >= last)
      last, members[tonumber(member)] = tonumber(wall), true
    end
    assert.same({ true, true, true }, members)
    assert.truthy(runs:read "wrong-1-chaos/trace.txt"
      :find("append previous=%d+ entries=%d+ commit=%d+ %(arrives"))
    nothing_is_left()
  end)

  it("draws a failure that happened early in the run", function ()
    local chaos = require "raft.chaos"
    local evidence = require "raft.internal.chaos.directory.evidence"
    local history, failed_at = { model = "register", client = function () end }
    function history:setup(cluster) -- luacheck: no self
      local list = cluster:history()
      local client = cluster:client { timeout = "60s" }
      local function cause_messages()
        for i = 1, 20 do
          client:propose { "set", "x", i }
        end
      end
      cluster:await_leader()
      local op = list:invoke(1, "read", nil, nil, cluster:now())
      cause_messages()
      failed_at = cluster:now()
      list:ok(op, 7, failed_at) -- the history has no write of this value
      cause_messages()
      cluster:sleep "2500ms"
    end
    local scenario = raft.scenario { members = 3, duration = "10ms",
      concurrency = 1, workload = history }
    local dir, run = runs.dir .. "/own", nil
    Cluster.sh("mkdir " .. dir)
    chaos.run(scenario, { dir = dir, level = "wire", keep_traces = 100,
      watch = function (handle, result, cluster)
        run = evidence.collect(handle, result, cluster, { title = "gone" })
      end })
    local first, last = run.records[1].time, run.records[#run.records].time
    assert.is_true(last <= run.window.to and last < failed_at + 2.4e6, last)
    local sent = 0
    for _, record in ipairs(run.records) do
      sent = sent + (record.kind == "raft.send" and 1 or 0)
    end
    assert.is_true(sent > 20, sent .. " from " .. first)
  end)

  it("reports a mistake with the user's file and line", function ()
    local path = runs:scenario("mistake", [[
return raft.scenario { members = 3, run = function(cluster)
  cluster:await_leader()
  cluster:pauze(1)
end }
]])
    local code, said = runs:run(path)
    assert.equal(1, code)
    assert.truthy(said:find(path .. ":4: cluster has no \"pauze\", did you"
      .. " mean \"pause\"?", 1, true), said)
    nothing_is_left()
  end)

  it("says not applicable for features that real members lack", function ()
    local verb = runs:scenario("verb", [[
return raft.scenario { members = 1, run = function(cluster)
  cluster:machine(1, { fail = 1 })
end }
]])
    local option = runs:scenario("option", [[
return raft.scenario { members = 1, sim_options = { older = 2 },
  run = function() end }
]])
    local code, said = runs:run(verb .. " " .. option)
    assert.equal(3, code, said)
    assert.truthy(said:find("not applicable: " .. verb .. ":3: real members"
      .. " have no machine that fails", 1, true), said)
    assert.truthy(said:find("not applicable: real members have no option"
      .. " older", 1, true), said)
    nothing_is_left()
  end)

  it("tells in one line what this computer lacks", function ()
    local path = runs:scenario("plain", [[
return raft.scenario { members = 1, run = function(cluster)
  cluster:await_leader()
end }
]])
    local taken, port
    repeat
      port = 20000 + math.random(10000)
      local ok, socket = pcall(probe.socket_listen, "127.0.0.1", port)
      taken = ok and socket
    until taken
    local code, said = runs:run(("%s --port %d"):format(path, port - 1))
    probe.socket_close(taken)
    assert.equal(1, code, said)
    assert.truthy(said:find("^luaraft chaos: [^\n]+: member 1 has ended: "
      .. "[^\n]*address[^\n]*\n0 seeds ran;"), said)
    code, said = runs:run("nothing.lua")
    assert.equal(2, code)
    assert.truthy(said:find "^luaraft chaos: [^\n]*nothing.lua[^\n]*\n", said)
    nothing_is_left()
  end)

  it("prints an object for each run with --json", function ()
    local path = runs:scenario("one", [[
return raft.scenario { members = 3, run = function(cluster)
  client_of(cluster):propose { "set", "x", 1 }
  cluster:kill(cluster:await_leader())
  error "on purpose"
end }]])
    local code, said = runs:run(path .. " --json --seed 7 2> /dev/null")
    assert.equal(1, code)
    local ok, line = json.decode(said)
    assert.is_true(ok, line)
    assert.same({ "result", path, false, "failed", 7 }, { line.type, line.file,
      line.ok, line.verdict, line.seed })
    assert.same({ kills = 1 }, line.faults)
    assert.same({ ok = 1 }, line.calls)
    assert.matches("on purpose", line.failure.text)
    assert.truthy(runs:read(line.kept .. "/summary.txt"))
    nothing_is_left()
  end)

  it("does what docs/chaos.md says", function ()
    local page = whole_file.read("docs/chaos.md")
    whole_file.write(runs.dir .. "/majority.lua",
      (page:match "```lua\n(.-)```"))
    local count = 0
    for line in page:match "```sh\n(.-)```":gmatch "[^\n]+" do
      local code, said = runs:run(line:match "^luaraft chaos (.*)$")
      assert.equal(0, code, said)
      count = count + 1
    end
    assert.equal(3, count)
    assert.truthy(runs:read "kept/summary.txt":find("No failure was found.", 1,
      true))
    nothing_is_left()
  end)

  local WAITS = [[
return raft.scenario { members = 3, run = function(cluster)
  cluster:await_leader()
  cluster:pause(2)
  cluster:sleep "60s"
end }
]]

  local function all_run()
    local _, processes = runs:left()
    return processes == 3 and runs:read_paused() or nil
  end

  for _, signal in ipairs { "INT", "TERM", "HUP" } do
    it("ends all its processes at SIG" .. signal, function ()
      local pid = runs:start(runs:scenario("waits", WAITS))
      Runs.wait("three members, one of them paused", all_run)
      Cluster.sh(("kill -%s %s"):format(signal, pid))
      local code, said = runs:finish()
      assert.equal(3, code, said)
      assert.equal("luaraft chaos: interrupted; 0 seeds ran; failures: none\n",
        said)
      nothing_is_left()
    end)
  end

  it("counts the failure of an earlier file after Ctrl-C", function ()
    local pid = runs:start(runs:scenario("fails",
      'return raft.scenario { members = 1, run = function() error "no" end }')
      .. " " .. runs:scenario("waits", WAITS))
    Runs.wait("three members, one of them paused", all_run)
    Cluster.sh("kill -INT " .. pid)
    assert.equal(1, (runs:finish()))
  end)

  it("leaves nothing behind when it is killed itself", function ()
    local pid = runs:start(runs:scenario("waits", WAITS))
    Runs.wait("three members, one of them paused", all_run)
    Cluster.sh("kill -KILL " .. pid)
    Runs.wait("the end of all", function ()
      local folders, processes = runs:left()
      return folders == "" and processes == 0
    end)
  end)
end)
