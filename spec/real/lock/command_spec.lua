-- SPDX-License-Identifier: MIT
--
-- luaraft lock without a terminal: what the command inherits, and how it ends.

local Rig = require "spec.real.lock.rig"
local process = require "spec.real.process"
local raft = require "raft"
local shell = require "raft.internal.support.shell"
local user = require "spec.real.supervisor.user"

describe("luaraft lock", function ()
  local rig

  -- Starts a process in the command's group, one in another group, and a
  -- daemon. All ignore TERM.
  local function start_family(words)
    rig:write("idle", "trap '' TERM; echo $$ > $1.is; exec sleep 99")
    rig:write("family", [[echo $PPID > holder.is; sh idle near &
      timeout 99 sh idle job & (setsid sh idle daemon &); read x; exit 3]])
    local child = rig:spawn("exec " .. words .. " -- sh family")
    local pids = { rig:line "near", rig:line "job", rig:line "daemon" }
    local function ended()
      return { process.has_ended(pids[1]), process.has_ended(pids[2]),
        process.has_ended(pids[3]) }
    end
    finally(function ()
      for i, has_ended in ipairs(ended()) do
        if not has_ended then
          shell.run("kill -9 %s", pids[i])
        end
      end
    end)
    return child, ended, pids
  end

  lazy_setup(function () rig = Rig.new() end)
  after_each(function () rig:clear() end)
  lazy_teardown(function () rig:close() end)

  it("passes on the exit code, also if SIGCHLD is ignored", function ()
    assert.equal("exit 9", rig:status(rig:spawn
      "trap '' CHLD; exec luaraft lock a -- sh -c 'exit 9'"))
    assert.equal("exit 138", rig:status(rig:spawn
      "exec luaraft lock a -- sh -c 'kill -USR1 $$'"))
  end)

  it("passes on descriptors and ignored signals, and no others", function ()
    rig:write("show", "grep '^Sig[IB]' /proc/self/status; ls /proc/self/fd")
    rig:status(rig:spawn [[trap '' HUP PIPE TTIN; exec 7< show
      bash show > plain.is; luaraft lock a -- bash show > locked.is]])
    assert.equal(rig:line "plain", rig:line "locked")
  end)

  it("lets a script's child clean up after TERM", function ()
    rig:write("job", [[trap 'sleep 0.3; echo > clean.is; exit' TERM
      sleep 99 & echo > ready.is; wait]])
    local child = rig:spawn "exec luaraft lock a -- sh -c 'sh job; true'"
    rig:line "ready"
    shell.run("kill %d", child:pid())
    assert.equal("exit 143", rig:status(child))
    assert.equal("\n", rig:read "clean.is")
  end)

  it("does not repeat a TERM that every process has got", function ()
    rig:write("job", [[trap 'echo TERM >> got.is' TERM; trap exit USR2
      echo $$ > job.is; while :; do read line; done]])
    local child = rig:spawn "exec luaraft lock a -- sh job"
    local job, holder = rig:line "job", rig:child_of(child:pid())
    local witness = rig:wait("the witness", function ()
      local pid = process.read(holder, ("task/%s/children"):format(holder))
        :match "%d+ (%d+)"
      return pid and process.read(pid, "comm") == "cat\n" and pid
    end)
    -- While the holder is stopped, the command handles the first TERM alone.
    shell.run("kill -STOP %s; kill %d %s", holder, child:pid(),
      { holder, job, witness })
    rig:line "got"
    shell.run("kill -CONT %s", holder)
    rig:await_end(witness)
    shell.run("kill -USR2 %d", child:pid())
    rig:status(child)
    assert.equal("TERM", rig:line "got")
  end)

  it("is not stopped by the signals of a terminal", function ()
    local child = rig:spawn [[exec luaraft lock a -- \
      sh -c 'trap "exit 9" TERM; sleep 99 & echo > ready.is; wait']]
    rig:line "ready"
    for _, signal in ipairs { "TSTP", "TTIN", "TTOU", "TERM" } do
      shell.run("kill -%s %d", signal, child:pid())
    end
    assert.equal("exit 9", rig:status(child))
  end)

  it("waits for a filter of the command's output", function ()
    assert.equal("exit 0", rig:status(rig:spawn [[exec luaraft lock a -- \
      bash -c 'exec > >(sleep 0.3; cat > report.is); echo result']]))
    assert.equal("result\n", rig:read "report.is")
  end)

  it("kills only the group, one ttl after a normal end", function ()
    local child, ended = start_family "luaraft lock b --ttl 2s"
    child:write "\n"
    assert.equal("exit 3", rig:status(child))
    assert.same({ true, false, false }, ended())
    assert.matches("killed the processes", rig:read "out")
  end)

  it("spares only daemons if a signal ends the command", function ()
    local child, ended = start_family "luaraft lock c --ttl 2s"
    shell.run("kill %d", child:pid())
    assert.equal("exit 143", rig:status(child))
    assert.same({ true, true, false }, ended())
  end)

  it("lets the command of an inner lock clean up after one TERM", function ()
    rig:write("job", [[trap 'echo TERM >> got.is' TERM
      sleep 99 & echo > ready.is; wait
      for i in 1 2 3 4 5; do sleep 0.1 || echo cut >> got.is; done]])
    local child = rig:spawn [[exec luaraft lock n --ttl 1h -- \
      sh -c 'luaraft lock o -- sh job; true']]
    rig:line "ready"
    shell.run("kill %d", child:pid())
    assert.same({ "exit 143", "TERM\n" },
      { rig:status(child), rig:read "got.is" })
  end)

  for name, case in pairs {
    ["whose script has ended"] = { ttl = "1h", trap = "-" },
    ["for which a script still waits"] = { ttl = "4s", trap = ":" },
  } do
    it("sends TERM to a job " .. name, function ()
      rig:write("job", [[trap 'echo > term.is; exit' TERM
        sleep 99 & echo > ready.is; wait]])
      rig:write("script", "trap $1 TERM; timeout 99 sh job; true")
      local child = rig:spawn(("exec luaraft lock p --ttl %s -- sh -c"
        .. " 'sh script %s; true'"):format(case.ttl, case.trap))
      rig:line "ready"
      shell.run("kill %d", child:pid())
      assert.same({ "exit 143", "\n" },
        { rig:status(child), rig:read "term.is" })
    end)
  end

  it("stops waiting for the group at a second INT", function ()
    local child, ended = start_family "luaraft lock d --ttl 1h"
    rig:wait("the end", function ()
      shell.run("kill -INT %d; sleep 0.1", child:pid())
      return child:ended()
    end)
    assert.same({ "signal 2", true }, { rig:status(child), ended()[1] })
  end)

  -- Only its owner may run the interpreter that has a sanitizer.
  it("kills all descendants of a lost lock, as any user #once", function ()
    local child, ended = start_family(user.prefix() .. " ./luaraft lock e")
    rig:rob "e"
    assert.equal("exit 75", rig:status(child))
    assert.same({ true, true, true }, ended())
  end)

  it("sends TERM and then KILL to all when renewals fail", function ()
    rig:write("job", [[trap 'echo > term.is' TERM; echo $$ > job.is
      while :; do sleep 99 & wait; done]])
    local child = rig:spawn "exec luaraft lock f --ttl 4s -- setsid -w sh job"
    local job = rig:line "job"
    shell.run("kill -STOP %s", rig.cluster.pids[1])
    finally(function () shell.run("kill -CONT %s", rig.cluster.pids[1]) end)
    rig:await_end(job)
    shell.run("kill -CONT %s", rig.cluster.pids[1])
    assert.same({ "exit 75", "\n" }, { rig:status(child), rig:read "term.is" })
  end)

  it("kills all descendants if either of its processes is killed", function ()
    local child, ended = start_family "luaraft lock g --ttl 1h"
    shell.run("kill -9 %d", child:pid())
    rig:wait("the release", function () return rig:holder "g".token == 0 end)
    assert.same({ true, true, true }, ended())
    rig:clear()
    child, ended = start_family "luaraft lock h"
    shell.run("kill -9 %s", rig:line "holder")
    assert.equal("exit 137", rig:status(child))
    assert.same({ true, true, true }, ended())
  end)

  it("takes the command along if both of its processes die", function ()
    local child = rig:spawn [[exec luaraft lock q -- sh -c \
      'echo $PPID > holder.is; echo $$ > command.is; exec sleep 99']]
    local command = rig:line "command"
    shell.run("kill -STOP %d; kill -9 %s %d", child:pid(), rig:line "holder",
      child:pid())
    rig:await_end(command)
  end)

  it("spares the children that it has inherited", function ()
    local child = rig:spawn [[sleep 99 & echo $! > older.is
      exec luaraft lock i -- sh -c 'sleep 99 & echo $! > near.is
        echo $PPID > holder.is; wait']]
    shell.run("kill -9 %s", rig:line "holder")
    rig:await_end(rig:line "near")
    assert.is_false(process.has_ended(rig:line "older"))
    child:close()
  end)

  -- A sanitizer cannot start without /proc.
  it("reaches the command's group without /proc #once", function ()
    if not Rig.as_first() then
      return pending "needs the right to mount"
    end
    rig:write("bare", 'mount -t tmpfs none /proc; exec "$@"')
    local child, ended = start_family "unshare --mount sh bare luaraft lock j"
    rig:rob "j"
    assert.equal("exit 75", rig:status(child))
    assert.same({ true, false, false }, ended())
  end)

  it("leaves no zombies as process 1", function ()
    if not Rig.as_first() then
      return pending "needs the right to make a PID namespace"
    end
    rig:write("orphan", [[pid=$(sleep 0.1 > /dev/null & echo $!)
      while [ -e /proc/$pid ]; do sleep 0.05; done; exit 4]])
    assert.equal("exit 4", rig:status(rig:spawn(
      Rig.as_first() .. " luaraft lock k -- sh orphan")))
  end)

  it("names the holder of a busy lock, and has a code for that", function ()
    local child = rig:spawn
      "exec luaraft lock l -- sh -c 'echo > ready.is; read x'"
    rig:line "ready"
    local owner = ("%s:%d"):format(raft.core.posix.gethostname(), child:pid())
    assert.equal("exit 1", rig:status(rig:spawn
      "luaraft lock l --wait 0s true"))
    assert.equal(('luaraft lock: the lock "l" is held by "%s" (not_ready)\n')
      :format(owner), rig:read "out")
    assert.equal("exit 0", rig:status(rig:spawn
      "luaraft lock l --wait 0s --busy-code 0 false"))
    assert.equal("exit 2", rig:status(rig:spawn
      "luaraft lock l --busy-code 256 true"))
  end)

  it("warns if it takes an option from the command", function ()
    rig:status(rig:spawn [[luaraft lock m --ttl 9s echo a
      luaraft lock m -- echo b -- --ttl 9s]])
    assert.equal("a\nb -- --ttl 9s\n", rig:read "out")
    rig:status(rig:spawn "luaraft lock m echo c --timeout 30s")
    assert.matches("put %-%- before the command[^\n]*\nc\n$", rig:read "out")
  end)
end)

describe("a child process", function ()
  it("keeps its exit code if SIGCHLD was ignored", function ()
    local posix = raft.core.posix
    posix.handle(posix.CHLD, "ignore")
    finally(function () posix.handle(posix.CHLD, "default") end)
    local child = assert(raft.core.process_start { "sh", "-c", "exit 9" })
    assert.same({ "exit", 9 }, { child:ended(60e6) })
  end)
end)
