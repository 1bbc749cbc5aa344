-- SPDX-License-Identifier: MIT
--
-- luaraft chaos rejects an invalid scenario or command line with a one-line
-- error, and never mixes the results of two runs in one folder.

local Cluster = require "spec.real.cluster"
local Runs = require "spec.real.chaos_runs"

describe("luaraft chaos with invalid input #once", function ()
  local runs

  before_each(function ()
    runs = Runs.new()
  end)

  after_each(function ()
    runs:close()
  end)

  local QUIET = [[
return raft.scenario { members = 1, run = function(cluster)
  cluster:await_leader()
end }
]]

  local function refuses(arguments, text)
    local code, said = runs:run(arguments)
    assert.same({ 2, "luaraft" .. text .. "\n" }, { code, said })
    local folders, processes = runs:left()
    assert.same({ "", 0 }, { folders, processes })
  end

  it("names the argument, the expected value and the given value", function ()
    local path = runs:scenario("quiet", QUIET)
    refuses(path .. " --members 40",
      ": --members: expected an integer from 1 to 30, got 40")
    refuses(path .. " --port 70000",
      ": --port: expected an integer from 1 to 65000, got 70000")
    refuses(path .. " --level loud",
      ": --level: expected one of info, debug, wire, got loud")
  end)

  it("refuses a used results folder before the run starts", function ()
    local path = runs:scenario("quiet", QUIET)
    local code, said = runs:run(path .. " --keep kept")
    assert.equal(0, code, said)
    local summary = runs:read "kept/summary.txt"
    assert.truthy(summary:find("quiet.lua: seed 1, ", 1, true), summary)
    refuses(path .. " --seed 2 --keep kept",
      ' chaos: --keep: expected an empty directory, or none, got kept with'
      .. ' "members" in it')
    assert.equal(summary, runs:read "kept/summary.txt")
    refuses(path .. " --keep quiet.lua/kept",
      " chaos: --keep: cannot use the directory quiet.lua/kept: not a"
      .. " directory")
    refuses(path .. " --keep /proc/kept",
      " chaos: --keep: cannot use the directory /proc/kept: no such file or"
      .. " directory")
  end)

  it("gives a folder to only one of two simultaneous runs", function ()
    local path = runs:scenario("second", [[
return raft.scenario { members = 1, run = function(cluster)
    cluster:sleep "1s"
  end }
]])
    runs:start(path .. " --seed 1 --keep same")
    local codes, said = {}, {}
    codes[2], said[2] = runs:run(path .. " --seed 2 --keep same")
    codes[1], said[1] = runs:finish()
    local winner = codes[1] == 0 and 1 or 2
    assert.same({ 0, 2 }, { codes[winner], codes[3 - winner] }, said[1]
      .. said[2])
    assert.truthy(said[3 - winner]:find('got same with "', 1, true))
    local summary = runs:read "same/summary.txt"
    assert.truthy(summary:find("seed " .. winner, 1, true), summary)
  end)

  it("reserves a folder name even while the folder is empty", function ()
    local folder, name = require "raft.internal.chaos.directory",
      runs.dir .. "/found"
    assert.equal(name, folder.new(name))
    assert.equal(name .. "-2", folder.new(name))
    assert.equal(runs.dir .. "/no/found", folder.new(runs.dir .. "/no/found"))
  end)

  it("leaves a folder free where a run had nothing to keep", function ()
    local code, said = runs:run(runs:scenario("never", [[
return raft.scenario { machine = "register", run = function() end }
]]) .. " --keep never")
    assert.equal(3, code, said)
    code, said = runs:run(runs:scenario("quiet", QUIET) .. " --keep never")
    assert.equal(0, code, said)
  end)

  it("refuses a fault that is impossible in its cluster", function ()
    local code, said = runs:run(runs:scenario("wipes", [[
return raft.scenario { members = 2, duration = "1s",
  workload = raft.workload.register {}, nemesis = raft.nemesis.wipe {} }
]]))
    assert.equal(3, code, said)
    assert.matches("wipes.lua:%d+: nemesis.wipe {} needs at least 3 members,"
      .. " got 2", said)
  end)

  it("keeps each run of a scenario in a separate folder", function ()
    local code, said = runs:run(runs:scenario("quiet", QUIET)
      .. " --time 1ms --keep kept")
    assert.equal(0, code, said)
    assert.truthy(runs:read "kept/quiet-1-chaos/summary.txt", said)
    assert.is_nil(runs:read "kept/summary.txt")
    local wrong = runs:scenario("wrong", [[
return raft.scenario { members = 1, run = function() error("so") end }
]])
    for _, name in ipairs { "wrong-1-chaos", "wrong-1-chaos-2" } do
      code, said = runs:run(wrong)
      assert.equal(1, code)
      assert.truthy(said:find("kept: " .. name .. "/summary.txt", 1, true),
        said)
      assert.truthy(runs:read(name .. "/members/1.log"))
    end
  end)

  it("reports a machine without snapshots as the simulator does", function ()
    Cluster.sh("cp spec/real/machines/bare.lua " .. runs.dir)
    local story = runs:scenario("story", [[
return raft.scenario { members = 1, machine = "bare.lua",
  run = function(cluster)
  cluster:await_leader()
  cluster:snapshot(1)
end }
]])
    local nemesis = runs:scenario("nemesis", [[
local idle = { client = function() end }
local given = { members = 1, machine = "bare.lua", duration = "10s" }
given.workload, given.nemesis = idle, raft.nemesis.snapshot { every = "100ms" }
return raft.scenario(given)
]])
    local words = ("scenario: %%s: cluster:snapshot: expected a machine with"
      .. " the methods 'snapshot' and 'restore', got %s/bare.lua without"
      .. " them")
      :format(runs.dir)
    for _, row in ipairs { { story, 5 }, { nemesis, 5 } } do
      local code, said = runs:run(row[1])
      assert.equal(1, code, said)
      local place = ("%s:%d"):format(row[1], row[2])
      assert.truthy(said:find(words:format(place), 1, true), said)
    end
  end)

  it("leaves SIGHUP ignored, as under nohup", function ()
    assert.same({ 0, "false\n" }, { Cluster.sh("env --ignore-signal=HUP "
      .. Cluster.COMMAND:match "%S+" .. [[ -e '
      local core = require "raft.core"
      core.sim_interrupt(true, true)
      os.execute "kill -HUP $PPID"
      print(core.sim_interrupted())']]) })
  end)

  it("reports an interrupt, whichever call the signal disturbed", function ()
    local code, said = runs:run(runs:scenario("quiet", QUIET),
      runs:after_directory [[
        core.posix.kill(core.posix.getpid(), core.posix.HUP)
        os.remove(dir)
        dir, message = nil, "Interrupted system call"]])
    assert.equal(3, code, said)
    assert.equal("luaraft chaos: interrupted; 0 seeds ran; failures: none\n",
      said)
  end)
end)
