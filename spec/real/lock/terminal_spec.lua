-- SPDX-License-Identifier: MIT
--
-- luaraft lock in an interactive shell: the command behaves as under flock(1).

local Rig = require "spec.real.lock.rig"
local process = require "spec.real.process"
local shell = require "raft.internal.support.shell"
local user = require "spec.real.supervisor.user"

describe("luaraft lock on a terminal", function ()
  local rig

  lazy_setup(function ()
    rig = Rig.new()
    rig:write("ask", "echo > asks.is; read x < /dev/tty; echo $x > answer.is")
  end)
  after_each(function () rig:clear() end)
  lazy_teardown(function () rig:close() end)

  for name, line in pairs {
    ["behind a pipe"] = "echo data | luaraft lock a -- sh ask",
    ["in a group of its own"] = "luaraft lock b -- timeout 99 sh ask",
    ["that reads its output"] = "luaraft lock c -- sh -c 'echo;"
      .. " until [ -e answer.is ]; do sleep 0.1; done' | { read y; sh ask; }",
  } do
    it("lets a program prompt " .. name, function ()
      local keys = rig:type(line .. "; echo $? > code.is")
      rig:line "asks"
      keys:write "secret\n"
      assert.same({ "secret", "0" }, { rig:line "answer", rig:line "code" })
    end)
  end

  it("gives the terminal back to the calling script", function ()
    rig:write("script", "luaraft lock d -- timeout 99 sh ask; sh ask")
    local keys = rig:type "sh script; echo $? > code.is"
    rig:line "asks"
    keys:write "one\ntwo\n"
    assert.equal("0", rig:line "code")
    assert.equal("two", rig:line "answer")
  end)

  it("keeps the lock while the job is stopped, and goes on after fg",
    function ()
      local keys = rig:type "sleep 1 | luaraft lock e --ttl 2s -- sh ask &"
      rig:sees "Stopped"
      assert.equal("not_ready",
        (select(3, rig.client:lock("e", { wait = "2500ms" }))))
      keys:write "fg; echo $? > code.is\nsecret\n"
      assert.same({ "secret", "0" }, { rig:line "answer", rig:line "code" })
    end)

  it("ends the calling script at Ctrl-C", function ()
    rig:write("script", "luaraft lock f -- sh -c"
      .. " 'sh ask; echo $$ > pid.is; exec sleep 99'; echo > went_on.is")
    local keys = rig:type "bash script\nsecret"
    local pid = rig:line "pid"
    -- A shell can miss INT while it starts a program.
    rig:wait("sleep", function ()
      return process.read(pid, "comm") == "sleep\n"
    end)
    keys:write "\3"
    rig:wait("the release", function () return rig:holder "f".token == 0 end)
    keys:write "echo $? > code.is\n"
    assert.same({ "130", "" }, { rig:line "code", rig:read "went_on.is" })
  end)

  it("lets the command of an inner lock clean up after Ctrl-C", function ()
    rig:write("job", [[trap 'sleep 0.5 && echo > clean.is; exit' INT
      echo > ready.is; while :; do sleep 0.05; done]])
    local keys = rig:type
      "echo job | luaraft lock m --ttl 1h -- xargs luaraft lock n -- sh"
    rig:line "ready"
    keys:write "\3"
    rig:wait("the release", function () return rig:holder "m".token == 0 end)
    assert.equal("\n", rig:read "clean.is")
  end)

  it("leaves no process for process 1 to reap", function ()
    if not Rig.as_first() then
      return pending "needs the right to make a PID namespace"
    end
    rig:write("first", [[import os
os.waitpid(os.spawnlp(os.P_NOWAIT, *"luaraft luaraft lock o true".split()), 0)
print("left:", sum(name.isdigit() for name in os.listdir("/proc")) - 1)]])
    rig:type(("%s %s first"):format(Rig.as_first(), user.PYTHON))
    assert.equal("0", rig:sees "left: (%d+)")
  end)

  it("passes on no signal that the whole job has received", function ()
    rig:write("count", [[trap 'echo TERM >> got.is' TERM
      trap 'echo USR2 >> got.is; exit' USR2
      echo > ready.is; while :; do sleep 0.05; done]])
    rig:type "luaraft lock g -- sh count & echo $! > front.is"
    local front = rig:line "front"
    rig:line "ready"
    -- While the front is stopped, the command handles the first TERM alone.
    shell.run("kill -STOP %s; kill -TERM -%s", front, front)
    rig:line "got"
    shell.run("kill -CONT %s; sleep 0.3; kill -USR2 %s", front, front)
    rig:await_end(front)
    assert.equal("TERM\nUSR2", rig:line "got")
  end)

  for _, words in ipairs { "sh", "timeout 99 sh" } do
    it("is not stopped by Ctrl-Z, nor is " .. words, function ()
      local keys = rig:type(("luaraft lock h -- %s -c 'sh ask; read x';"
        .. " echo $? > code.is\nsecret"):format(words))
      rig:line "answer"
      keys:write "\26"
      rig:sees "%^Z"
      keys:write "more\n"
      assert.equal("0", rig:line "code")
    end)
  end

  it("continues a command that stops itself at Ctrl-Z", function ()
    rig:write("pager", [[import os, signal
signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGTSTP])
signal.signal(signal.SIGTSTP, signal.SIG_DFL)
print("waiting for a key", flush=True)
signal.sigwait([signal.SIGTSTP])
os.kill(os.getpid(), signal.SIGSTOP)]])
    local keys = rig:type(("luaraft lock h -- %s pager; echo $? > code.is")
      :format(user.PYTHON))
    rig:sees "waiting for a key"
    keys:write "\26"
    assert.equal("0", rig:line "code")
  end)

  it("stops at Ctrl-Z while it waits for the lock", function ()
    assert(rig.client:propose { "acquire", "busy", "", "1h" })
    local keys = rig:type "luaraft lock busy -- sh ask"
    rig:wait("the waiter", function ()
      return rig.cluster:status(1).waiting_reads == 1
    end)
    keys:write "\26"
    rig:sees "Stopped"
    rig:rob "busy"
    keys:write "fg\nsecret\n"
    assert.equal("secret", rig:line "answer")
  end)

  it("kills its descendants only, when the lock is lost", function ()
    rig:write("job", "sleep 99 & echo $! > inner.is; wait")
    rig:type("sh -c 'echo $$ > neighbour.is; exec sleep 99' |"
      .. " { luaraft lock i -- sh job; echo $? > code.is; }")
    local inner, neighbour = rig:line "inner", rig:line "neighbour"
    rig:rob "i"
    assert.equal("75", rig:line "code")
    assert.same({ true, false },
      { process.has_ended(inner), process.has_ended(neighbour) })
  end)

  it("kills a job in another group when its own group is killed", function ()
    rig:write("job", "timeout 99 sh -c 'echo $$ > inner.is; sleep 99'; true")
    local keys = rig:type "luaraft lock j -- sh job &"
    local inner = rig:line "inner"
    keys:write "kill -9 %1\n"
    rig:await_end(inner)
  end)

  it("releases the lock of a stopped job whose shell is killed", function ()
    local keys = rig:type "luaraft lock k -- sh ask &"
    rig:sees "Stopped"
    keys:write "kill -9 $$\n"
    rig:wait("the release", function () return rig:holder "k".token == 0 end)
  end)

  it("lets the command prompt without /proc", function ()
    if not Rig.as_first() then
      return pending "needs the right to mount"
    end
    rig:write("bare", "mount -t tmpfs none /proc; echo | luaraft lock l sh ask")
    local keys = rig:type "unshare --mount sh bare"
    rig:line "asks"
    keys:write "secret\n"
    assert.equal("secret", rig:line "answer")
  end)
end)
