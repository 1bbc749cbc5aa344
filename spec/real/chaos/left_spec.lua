-- SPDX-License-Identifier: MIT
--
-- luaraft chaos must leave no processes or temporary files, however it ends. If
-- the computer lacks resources for a run, the error must not blame a member.

local Cluster = require "spec.real.cluster"
local Runs = require "spec.real.chaos_runs"
local chaos = require "raft.chaos"
local probe = require "raft.probe"
local raft = require "raft"
local socket = require "socket"

describe("luaraft chaos, and the computer it is on #once", function ()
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

  local WAITS = [[
return raft.scenario { members = 1, run = function(cluster)
  cluster:await_leader()
  cluster:pause(1)
  cluster:sleep "60s"
end }
]]

  -- A wrapper for rm that simulates Ctrl-C during the cleanup.
  local IMPATIENT = [[
#!/bin/sh
kill -INT 0
exec /bin/rm "$@"
]]

  it("removes its folder, also when Ctrl-C comes once more", function ()
    Cluster.sh(("mkdir %s/bin; cat > %s/bin/rm << 'END'\n%sEND\n"
      .. "chmod +x %s/bin/rm"):format(runs.dir, runs.dir, IMPATIENT, runs.dir))
    local code, said = runs:run(runs:scenario("quiet", QUIET),
      ("setsid -w env PATH=%s/bin:$PATH"):format(runs.dir))
    assert.equal(0, code, said)
    assert.same({ "", 0 }, { runs:left() })
  end)

  it("leaves no folder when Ctrl-C comes while it is made", function ()
    local code, said = runs:run(runs:scenario("quiet", QUIET), "setsid -w "
      .. runs:after_directory "core.posix.kill(0, core.posix.INT)")
    assert.same({ 3, "luaraft chaos: interrupted; 0 seeds ran; failures:"
      .. " none\n" }, { code, said })
    assert.same({ "", 0 }, { runs:left() })
  end)

  it("releases the results folder when it is killed", function ()
    local pid = runs:start(runs:scenario("waits", WAITS) .. " --keep kept")
    Runs.wait("a member that stands still", function ()
      return runs:read_paused()
    end)
    Cluster.sh("kill -KILL " .. pid)
    runs:finish()
    Runs.wait("the end of all", function ()
      return runs:left() == ""
    end)
    local code, said = runs:run(runs:scenario("quiet", QUIET)
      .. " --keep kept")
    assert.equal(0, code, said)
  end)

  -- Like Redis and nginx, this daemon has lost its environment.
  local DAEMON = [[
return raft.scenario { members = 1, run = function(cluster)
  while cluster:is_running() do cluster:sleep "10ms" end
end, driver = require "raft.chaos.driver.command" { get = "true", set = "true",
  start = "(env -i setsid sh -c 'echo $$ > daemon; exec sleep 99' &);"
    .. " exec sleep 99" } }
]]

  for _, signal in ipairs { "INT", "KILL" } do
    it("ends the daemons of a service after SIG" .. signal, function ()
      local pid = runs:start(runs:scenario("daemon", DAEMON),
        "env --default-signal=INT")
      local daemon = Runs.wait("the daemon", function ()
        return (runs:read "daemon" or ""):match "^(%d+)\n"
      end)
      Cluster.sh(("kill -%s %s"):format(signal, pid))
      runs:finish()
      Runs.wait("the end of the daemon", function ()
        return Cluster.sh(("grep -qs sleep /proc/%s/cmdline"):format(daemon))
          ~= 0
      end)
    end)
  end

  -- Occupies a local port. @return the port, and a function that releases it
  local function take_port()
    while true do
      local port = 20000 + math.random(10000)
      local ok, listener = pcall(probe.socket_listen, "127.0.0.1", port)
      if ok then
        return port, function ()
          probe.socket_close(listener)
        end
      end
    end
  end

  it("does not begin where another run has its ports", function ()
    local port, give_back = take_port()
    local code, said = runs:run(("%s --port %d"):format(runs:scenario("begins",
      [[
return raft.scenario { members = 3, run = function()
  error "it has begun"
end }
]]), port - 1))
    give_back()
    assert.equal(1, code, said)
    assert.truthy(said:find("^luaraft chaos: [^\n]+: member 1 has ended: "
      .. "[^\n]*address already in use\n0 seeds ran;"), said)
  end)

  -- Runs a scenario in this process that kills and restarts member 2. In
  -- between it calls tell(member), which must arrange for the restart to fail.
  -- Returns the error that the run raised.
  local function failure_of(tell, port)
    local _, message = pcall(chaos.run, raft.scenario { members = 2,
      run = function (cluster)
        cluster:await_leader()
        cluster:kill(2)
        local behind =
          require("raft.internal.support.user_code.user_line").unwrap(cluster)
        tell(behind.handle.members[2])
        cluster:restart(2)
        cluster:sleep "20s"
      end }, { dir = runs.dir, port = port })
    return message
  end

  it("blames no member for a port that was taken meanwhile", function ()
    local port, give_back = take_port()
    give_back()
    local taken
    local message = failure_of(function ()
      taken = assert(socket.bind("127.0.0.1", port + 1))
    end, port - 1)
    taken:close()
    assert.equal(("member 2 has ended: cannot listen at 127.0.0.1:%d: address"
      .. " already in use"):format(port + 1), message)
  end)

  it("does not blame a member whose output has no disk space", function ()
    local message = failure_of(function (member)
      assert(os.remove(member.log))
      Cluster.sh("ln -s /dev/full " .. member.log)
    end)
    assert.equal(("member 2 has ended: it cannot write to %s/2.log; is that"
      .. " disk full?"):format(runs.dir), message)
  end)
end)
