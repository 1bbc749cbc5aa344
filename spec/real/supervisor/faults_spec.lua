-- SPDX-License-Identifier: MIT
--
-- Tests each fault of disks and clocks by what a service sees of it
-- (witness.py). The runs are those of an ordinary user.

local Cluster = require "spec.real.cluster"
local Runs = require "spec.real.chaos_runs"
local handle = require "raft.internal.chaos.supervisor.handle"
local process = require "spec.real.process"
local user = require "spec.real.supervisor.user"

-- The service starts through a shell that forks. see(expression) evaluates the
-- expression in member 1, and is(expected, expression) checks its value.
local SCENARIO = [[
require("raft.internal.chaos.external.cluster").SETTLE_US = 0
local witness = { name = "witness", faults = %s }
function witness.start(place)
  return { "sh", "-c", place.id > 1 and "sleep 1000" or '"$@"; exit', "sh", %q,
    %q, place.host, place.port, place.dir }
end
function witness.encode(command) return command[2] .. "\n" end
function witness.decode(bytes)
  local line, rest = bytes:match "^(.-)\n(.*)$"
  if not line then return "more" end
  return "ok", tonumber(line) or line, rest
end
function witness.connect(place)
  return require("raft.internal.chaos.external.wire").connect(place.host,
    place.port)
end
return raft.scenario { driver = witness, members = %d,
-- One story crashes a killed member, and one expects a wipe to be refused.
accept = { "idle_step", "refused_step" },
run = function(cluster)
  local client = client_of(cluster, 1)
  local function see(expression)
    return client:query { "get", expression }
  end
  local function is(expected, expression)
    local got = see(expression)
    assert(got == expected, expression .. " is " .. got)
  end
  local READ = "os.pread(log, 99, 0).decode()"
  %s
end }
]]

describe("a service under the supervisor #once", function()
  local runs

  before_each(function()
    runs = Runs.new()
  end)

  after_each(function()
    runs:close()
  end)

  local function scenario(body, faults, members)
    return runs:scenario("witness", SCENARIO:format(faults or "{ disk = true }",
      user.PYTHON, user.ROOT .. "/spec/real/supervisor/witness.py",
      members or 1, body))
  end

  local function check(expected, ...)
    local code, said = user.run(runs, scenario(...))
    assert.equal(expected, code, said)
    return said
  end

  it("loses unsynced writes in a crash, but not when it is killed", function()
    check(0, [[
      see "os.write(log, b'a'), os.fsync(log), os.write(log, b'b')"
      local pid = see "os.getpid()"
      cluster:kill(1)
      -- PostgreSQL would take a zombie for the owner of its lock file.
      assert(not require("raft.core").file_look("/proc/" .. pid))
      cluster:restart(1)
      is("ab", READ)
      cluster:crash(1) cluster:restart(1)
      is("a", READ)
      cluster:disk(1, { lies = true })
      see "os.write(log, b'c'), os.fsync(log)"
      cluster:kill(1) cluster:crash(1) cluster:restart(1)
      is("a", READ)]])
  end)

  it("loses writes to files that their owner may not open", function()
    check(0, [[
      for _, mode in ipairs { "0o444", "0o200" } do
        see(("(f := os.open('%s', os.O_CREAT | os.O_WRONLY, %s)), os.write(f,"
          .. " b'a'), os.fsync(f), os.write(f, b'b')"):format(mode, mode))
        cluster:crash(1) cluster:restart(1)
        is(1, ("os.stat('%s').st_size"):format(mode))
        is("'" .. mode .. "'",
          ("repr(oct(os.stat('%s').st_mode & 0o777))"):format(mode))
      end]])
  end)

  it("sees a slow, a failing and a full disk", function()
    local out = check(0, [[
      local SYNCED = "os.write(os.open('log', os.O_WRONLY | os.O_DSYNC), b'a')"
      cluster:disk(1, { slow = "100ms" })
      is("True", "seconds(os.fsync, log) >= 0.1")
      is("True", "seconds(lambda: " .. SYNCED .. ") >= 0.1")
      cluster:disk(1, { slow = "1h" })
      cluster:disk(1, { slow = false, fail = 2 })
      is("None", "os.fsync(log)")
      is("EIO", "os.fdatasync(log)")
      is("None", "os.fsync(log)")
      cluster:disk(1, { fail = 1 })
      is("EIO", SYNCED)
      cluster:disk(1, { full = "10B" })
      is(8, "os.write(log, bytes(8))")
      is("ENOSPC", "os.writev(log, [bytes(2), bytes(1)])")
      is("ENOSPC", "os.posix_fallocate(log, 0, 99)")
      is(9, "os.write(os.open('log', os.O_WRONLY), bytes(9))")
      is(99, "os.write(1, bytes(99))")
      cluster:kill(1) cluster:restart(1)
      is("ENOSPC", "os.write(log, bytes(11))")
      cluster:disk(1, { full = false })
      is(11, "os.write(log, bytes(11))")]])
    assert.matches("cluster:disk { full } may have refused no write", out)
  end)

  it("loses what a failed sync has not saved", function()
    check(0, [[
      see "os.write(log, b'a'), os.fsync(log), os.write(log, b'b')"
      cluster:disk(1, { fail = 1 })
      is("EIO", "os.fsync(log)")
      cluster:crash(1) cluster:restart(1)
      is("a", READ)]])
  end)

  it("completes no sync after the moment of a crash", function()
    check(0, [[
      cluster:disk(1, { slow = "2s" })
      see "os.write(log, b'a'), begin(os.fsync, log), time.sleep(0.1)"
      local supervisor = see "os.getpgrp()"
      -- The sync becomes due while the crash has suspended the supervisor.
      require("raft.internal.support.shell").run("kill -STOP %d", supervisor)
      cluster:sleep "2s"
      cluster:crash(1) cluster:restart(1)
      is("", READ)]])
  end)

  it("needs only as much space for a copy as the source has left", function()
    check(0, [[
      see "os.write(log, bytes(600))"
      cluster:disk(1, { full = "1000B" })
      is("copy", "__import__('shutil').copyfile('log', 'copy')")
      local TO = "os.open('rest', os.O_CREAT | os.O_WRONLY)"
      is("ENOSPC", "os.copy_file_range(log, " .. TO .. ", 9999, 100)")
      is(300, "os.copy_file_range(log, " .. TO .. ", 9999, 300)")]])
  end)

  it("stops with all its threads in a pause", function()
    check(0, [[
      local input = require "raft.internal.support.input"
      see "[begin(time.sleep, 1000) for _ in range(8)]"
      local tasks = ("/proc/%d/task/"):format(see "os.getpid()")
      for _ = 1, 3 do
        cluster:pause(1)
        for _, task in ipairs(require("raft.core").file_list(tasks)) do
          local state = (input.read(tasks .. task .. "/stat") or ") t ")
            :match "%) (%a) "
          assert(task:find "^%." or state:lower() == "t", state)
        end
        cluster:resume(1)
        is(2, "1 + 1")
      end]])
  end)

  it("ends a wait that began before the clock jumped past it", function()
    check(0, [[
      see "begin(sleep_until, 3600), begin(wait_on_semaphore, 3600)"
      cluster:sleep "200ms"
      cluster:pause(1) cluster:resume(1) -- the kernel restarts the calls
      is(0, "len(ended)")
      cluster:clock(1, { jump = "2h" })
      is(2, "[time.sleep(0.01) for _ in range(2000) if len(ended) < 2] * 0"
        .. " or len(ended)")]], "{ clock = true }")
  end)

  it("may exit after a fault of its disk, but not otherwise", function()
    local said = check(1, [[
      local function exit()
        see "__import__('threading').Timer(0.05, os._exit, [1]).start()"
        assert(cluster:wait_until(function()
          return cluster:status(1).state == "stopped"
        end, "60s"))
      end
      cluster:disk(1, { fail = 1 })
      see "os.fsync(log)"
      exit()
      cluster:restart(1)
      see "print('second life', flush=True)"
      exit()]])
    assert.matches("member 1 has ended.*second life", said)
  end)

  it("finds its files damaged or gone", function()
    check(0, [[
      see "os.write(log, b'aaaa'), os.fsync(log)"
      assert(cluster:rot(1)) cluster:restart(1)
      is("aaab", "''.join(sorted(" .. READ .. "))")
      assert(not cluster:wipe(2))]], nil, 3)
    check(0, [[
      see "os.write(log, b'aaaa'), os.fsync(log), os.mkdir('.sub')"
      assert(cluster:wipe(1)) cluster:restart(1)
      is("['log']0", "str(os.listdir()) + str(os.fstat(log).st_size)")]],
      nil, 3)
  end)

  it("finds the files truncated at which rot aims", function()
    local said = check(1, [[
      see "os.write(log, b'aaaa'), os.mkdir('d'), os.system('echo 12 > d/a.db')"
      see "os.system('cp d/a.db d/a-db; chmod 444 d/a.db; sync')"
      assert(not cluster:rot(1, { files = "a" })) cluster:restart(1)
      assert(cluster:rot(1, { files = "?/*.db", truncate = true }))
      cluster:restart(1)
      is("aaaa3", READ .. " + str(os.stat('d/a-db').st_size)")
      error("size " .. see "os.stat('d/a.db').st_size")]], nil, 3)
    local summary = runs:read "witness-1-chaos/summary.txt"
    assert.matches("d/a.db, truncated at byte " .. said:match "size (%d)",
      summary, 1, true)
    assert.matches("\n  damage of each rot: member 1: d/a.db truncated at byte",
      said)
  end)

  it("learns what a crash of a strict disk has undone", function()
    local said = check(1, [[
      see "open('a', 'w').close(), os.sync()"
      for _ = 1, 30 do
        see "os.rename('a', 'b')"
        cluster:crash(1) cluster:restart(1)
        is("False", "os.path.exists('a')")
        see "os.rename('b', 'a'), os.sync()"
      end]], '{ disk = "strict" }')
    assert.matches("undone names 1", said)
    assert.matches("undone 1, [^\n]*: rename a to b",
      runs:read "witness-1-chaos/summary.txt")
  end)

  it("sees its wall clock jump, also behind a shell", function()
    check(0, [[
      local wall = require("raft.core").wall
      local function is_ahead(by)
        for _, clock in ipairs { "time.time()", "libc.time(None)",
            "timeofday()", "os.popen('date +%s').read().strip()" } do
          local before = wall() / 1e6
          local seen = see(clock) - by
          assert(seen >= before - 1 and seen <= wall() / 1e6, clock)
        end
        for _, wait in ipairs { "wait_on_semaphore", "sleep_until" } do
          is("True", "0.04 < seconds(" .. wait .. ", 0.05) < 50")
        end
      end
      local began = see "time.monotonic()"
      cluster:clock(1, { jump = "1h" })
      is_ahead(3600)
      assert(see "time.monotonic()" - began < 3600)
      cluster:clock(1, { jump = "-3h" })
      cluster:crash(1) cluster:restart(1)
      is_ahead(-7200)
      cluster:clock(1, { skew = "0s" })
      is_ahead(0)]], "{ clock = true }")
  end)

  it("has no fault that its driver or its processes rule out", function()
    assert.matches("cluster:clock on witness needs a driver with faults = {"
      .. " clock = true }", check(3, 'cluster:clock(1, { jump = "1h" })'), 1,
      true)
    -- The process makes itself not dumpable, which hides it from its own user.
    local code, said = user.run(runs, scenario [[
      if see "os.getuid()" == 0 then
        cluster:not_applicable "may not inspect"
      end
      see "libc.prctl(4, 0), os.write(log, b'a')"
      cluster:crash(1)]])
    assert.equal(3, code, said)
    assert.matches("may not inspect", said)
  end)

  it("is not applicable if it cannot start without io_uring", function()
    local code, said = user.run(runs, runs:scenario("ring", ([[
      return raft.scenario { members = 1, run = function() end,
        driver = { name = "ring", faults = { disk = true },
          call = function() end, start = function() return { %q, "-c",
            "import ctypes; exit(ctypes.CDLL(None).syscall(425, 0, 0))" }
          end } }]]):format(user.PYTHON)))
    assert.equal(3, code, said)
    assert.matches("denied io_uring_setup", said)
  end)

  local it_as_root = user.prefix() ~= "" and not handle.obstacle_of_root()
    and it or pending

  it_as_root("says that root lacks SYS_PTRACE for another user", function()
    local path = runs:scenario("other", [[
      return raft.scenario { members = 1, run = function() end,
        driver = { name = "other", user = "daemon", call = function() end,
          start = function() return { "true" } end } }]])
    for prefix, expected in pairs {
      [""] = false, ["setpriv --bounding-set=-sys_ptrace"] = true } do
      local _, said = runs:run(path .. " --faults", prefix)
      assert.equal(expected, said:find "SYS_PTRACE" ~= nil, said)
    end
  end)

  for _, signal in ipairs { "INT", "KILL" } do
    it("does not outlive a command that gets SIG" .. signal, function()
      local pid = runs:start(scenario(([[
        see "os.system('setsid sh -c \"sleep 1000; : %s\" &')"
        see "open('%s/ready', 'w')"
        cluster:sleep "1h"]]):format(runs.dir, runs.dir), "{ clock = true }"))
      Runs.wait("the service", function()
        return runs:read "ready"
      end)
      assert.is_true(#process.find(runs.dir .. "/tmp") >= 3)
      Cluster.sh(("kill -%s %s"):format(signal, pid))
      runs:finish()
      Runs.wait("all processes to end", function()
        return #process.find(runs.dir) == 0
      end)
    end)
  end
end)
