-- SPDX-License-Identifier: MIT
--
-- What signals and outages do to the subcommands that wait. The claim is an
-- hour, so a ticket that is left behind blocks its line for the whole spec.

local Rig = require "spec.real.lock.rig"
local process = require "spec.real.process"
local shell = require "raft.internal.support.shell"

describe("a subcommand that waits", function ()
  local rig

  local function await_waiting(count)
    rig:wait(count .. " waiting queries", function ()
      return (rig.cluster:status(1).waiting_reads or 0) == count
    end)
  end

  local function waiter(command)
    await_waiting(0)
    local child = rig:spawn("exec " .. command)
    await_waiting(1)
    return child
  end

  local function take(queue)
    return ([[luaraft propose --wait 1h '["take", "%s", "1h"]']]):format(queue)
  end

  local function signal_member(name)
    shell.run("kill -%s %s", name, rig.cluster.pids[1])
  end

  lazy_setup(function () rig = Rig.new() end)
  after_each(function ()
    signal_member "CONT"
    rig:clear()
  end)
  lazy_teardown(function () rig:close() end)

  for name, status in pairs { TERM = "signal 15", HUP = "signal 1",
                              INT = "exit 130" } do
    it("leaves the line of a queue at " .. name, function ()
      local child = waiter(take(name))
      shell.run("kill -%s %d", name, child:pid())
      assert.equal(status, rig:status(child))
      assert.equal("luaraft propose: interrupted; the command was not"
        .. " applied\n", rig:read "out")
      assert(rig.client:propose { "put", name, 1 })
      assert(rig.client:propose { "take", name, "1h" })
    end)
  end

  for name, status in pairs { TERM = "exit 143", KILL = "signal 9" } do
    it("leaves the line of a lock at " .. name, function ()
      local acquire = { "acquire", name, "", "1h" }
      assert(rig.client:propose(acquire))
      local child = waiter(("luaraft lock %s -- touch ran.is"):format(name))
      local holder = rig:child_of(child:pid())
      shell.run("kill -%s %d", name, child:pid())
      rig:await_end(holder)
      assert.equal(status, rig:status(child))
      rig:rob(name)
      assert(rig.client:propose(acquire))
    end)
  end

  it("prints the result of a command that was under way", function ()
    await_waiting(0)
    assert(rig.client:propose { "put", "late", "job" })
    signal_member "STOP"
    local child = rig:spawn("exec " .. take "late" .. " --timeout 1min")
    rig:wait("the handler of TERM", function ()
      local status = process.read(child:pid(), "status")
      return status:find "^Name:%s+lua" -- ASan also catches BUS, FPE and SEGV
        and status:find "SigCgt:%s+%x+4[04][0c]3\n"
    end)
    shell.run("kill %d; sleep 0.2", child:pid())
    signal_member "CONT"
    assert.equal("signal 15", rig:status(child))
    assert.matches('"value":"job".*had already been applied', rig:read "out")
  end)

  it("releases a lock that arrives after the signal", function ()
    await_waiting(0)
    signal_member "STOP"
    local child = rig:spawn
      "exec luaraft lock late --ttl 1h --timeout 1min -- touch ran.is"
    rig:wait("the fork", function ()
      return process.read(child:pid(), "status")
        :find "SigCgt:%s+%x+4[ae][0c]7\n"
    end)
    shell.run("kill %d; sleep 0.3", child:pid())
    signal_member "CONT"
    assert.equal("exit 143", rig:status(child))
    assert.equal(0, rig:holder "late".token)
  end)

  it("ends although no member answers", function ()
    local child = waiter(take "silent" .. " --timeout 1h")
    signal_member "STOP"
    shell.run("kill %d", child:pid())
    assert.equal("signal 15", rig:status(child))
  end)

  for _, words in ipairs { "luaraft watch changes", take "first",
    [[luaraft query --wait 1h '["ready", ["take", "none", "1h"] ]']] } do
    it("ends at TERM as process 1: " .. words:match " (%a+)", function ()
      if not Rig.as_first() then
        return pending "needs the right to make a PID namespace"
      end
      local child = waiter(Rig.as_first() .. " " .. words)
      shell.run("kill %s", rig:child_of(child:pid()))
      assert.equal("exit 143", rig:status(child))
    end)
  end

  it("says when a watch loses the cluster, and finds it again", function ()
    waiter "luaraft watch changes --timeout 500ms"
    signal_member "STOP"
    rig:sees "luaraft watch: [^\n]*; still trying\n$"
    signal_member "CONT"
    rig:sees "still trying\nluaraft watch: the cluster answers again\n"
  end)
end)
