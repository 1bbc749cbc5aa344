-- SPDX-License-Identifier: MIT
--
-- The prompt of luaraft dev on a terminal, with rlwrap.

local Cluster = require "spec.real.cluster"
local Runner = require "spec.real.dev.runner"
local helper = require "spec.support.helper"
local input = require "raft.internal.support.input"
local process = require "spec.real.process"
local shell = require "raft.internal.support.shell"

local UP, LEFT = "\27[A", "\27[D"

local MACHINE = [[
local S = require("raft.service").new()
function S.query:up(text) return text:upper() end
return S
]]

-- sh has job control with -m, and leaves the terminal's modes alone.
local SCRIPT = [[
  export TERM=xterm HOME=$PWD INPUTRC=/dev/null
  unset XDG_STATE_HOME LUARAFT_EDITING
  stty cols 80 rows 24; %s; modes=$(stty -g); trap : INT
  sh -c 'echo $$ > pid; exec "$@"' sh "$@"; code=$?
  if [ $code = 148 ]; then
    echo paused
    if [ "$behind" ]; then
      bg; sleep 1 # so that the job could take the line first
      read line; echo "the shell got $line"; read line
    fi
    fg; code=$?
  fi
  [ $modes = $(stty -g) ] || code=modes
  echo "ended: $code."]]

local TERMINAL = [[exec /usr/bin/python3 -c 'import pty, sys
pty.spawn(sys.argv[1:])' env --default-signal sh -m script "$@"]]

describe("the prompt of luaraft dev #long #once #all", function ()
  local dir, dev

  local function start(setting, flags)
    Runner.save(dir .. "/script", SCRIPT:format(setting or ":"))
    dev = Runner.start(dir, flags, TERMINAL)
    dev:expect "Type help.-> "
  end

  local function answer(keys)
    dev.child:write(keys .. "\r")
    return dev:expect '"(.-)"'
  end

  local function await_cleanup()
    Runner.await(function () return #dev:processes() == 0 end)
  end

  local function finish(keys)
    dev.child:write(keys)
    local code = dev:expect "ended: (%w+)%."
    await_cleanup()
    return code
  end

  local function pid()
    return assert(input.read(dir .. "/pid")):match "%d+"
  end

  before_each(function ()
    dir = Cluster.folder()
    Runner.save(dir .. "/s.lua", MACHINE)
  end)

  after_each(function ()
    dev.child:close()
    shell.run("rm -rf -- %s 2> /dev/null", dir)
  end)

  it("edits a line around a message, and keeps it for later runs", function ()
    start()
    assert.equal("ABC", answer("up ac" .. LEFT .. "b"))
    dev.child:write "up hal"
    dev:expect "hal"
    Runner.save(dir .. "/s.lua", MACHINE .. "-- new")
    dev:expect "version 2 runs.-> up hal"
    assert.equal("HALF", answer "f")
    dev:expect "> "
    assert.equal("0", finish "\3")
    assert.equal("700", (select(2, shell.finish("stat -c %%a %s",
      dir .. "/.local/state/luaraft"))))
    start()
    assert.equal("ABC", answer(UP .. UP))
    dev.child:write "\26"
    dev:expect "paused.-exec.-\n" -- fg names the job
    assert.equal("XY", answer("up y" .. LEFT .. "x"))
    assert.equal("0", finish "\4")
  end)

  local function start_behind()
    start "behind=yes"
    dev.child:write "\26"
    dev:expect "paused.-exec.-\n"
    dev.child:write "this\n"
    dev:expect "the shell got this"
  end

  it("keeps the cluster in the background, and edits after fg", function ()
    start_behind()
    Runner.save(dir .. "/s.lua", (MACHINE:gsub("upper", "reverse")))
    local query = ([[%s query --to %s '["up", "ab"]']]):format(Cluster.COMMAND,
      dev.out:match "LUARAFT_TO=(%S+)")
    Runner.await(function ()
      local code, text = Cluster.sh(query)
      assert.equal(0, code, text)
      return text:find "ba"
    end)
    dev.child:write "\n"
    dev:expect "version 2 runs.-> "
    assert.equal("yx", answer("up y" .. LEFT .. "x"))
    assert.equal("0", finish "\4")
  end)

  for _, signal in ipairs { "TERM", "KILL" } do
    it("leaves no process in the background after " .. signal, function ()
      start_behind()
      shell.run("kill -s %s %s", signal, pid())
      await_cleanup()
      Runner.await(function () return process.has_ended(pid()) end)
    end)
  end

  it("leaves no process in the background of a closed terminal", function ()
    start_behind()
    dev.child:close()
    await_cleanup()
    Runner.await(function () return process.has_ended(pid()) end)
  end)

  it("edits without a home to write to, and ends at TERM", function ()
    start "HOME=/proc"
    assert.equal("AB", answer("up b" .. LEFT .. "a"))
    dev:expect "> "
    shell.run("kill %s", pid())
    assert.equal("0", finish "")
  end)

  it("leaves no process when the terminal is closed", function ()
    start()
    assert.is_true(#dev:processes() >= 3)
    dev.child:close()
    await_cleanup()
    Runner.await(function () return process.has_ended(pid()) end)
  end)

  it("passes the exit code on", function ()
    Runner.save(dir .. "/script", SCRIPT:format ":")
    dev = Runner.start(dir, { "missing.lua" }, TERMINAL)
    dev:expect "cannot read"
    assert.equal("2", finish "")
  end)

  it("prints plain lines for a program that drives it", function ()
    start "set +m" -- no shell makes a job of it, as under expect
    dev.child:write "up a\r"
    assert.equal('up a\r\n"A"\r\n', dev:expect '^(.-"A".-\n)')
    assert.equal("0", finish "\4")
  end)

  it("edits without job control on request", function ()
    start "set +m; export LUARAFT_EDITING=yes"
    assert.equal("AB", answer("up b" .. LEFT .. "a"))
    assert.equal("0", finish "quit\r")
  end)

  local settings = { "stty cols 0", "TERM=dumb", "export LUARAFT_EDITING=no" }
  for i = 1, helper.full and #settings or 1 do
    it("is plain after " .. settings[i], function ()
      start(settings[i])
      assert.equal("A\\u001b[D", answer("up a" .. LEFT))
      assert.equal("0", finish "quit\r")
    end)
  end
end)
