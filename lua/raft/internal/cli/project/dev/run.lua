-- SPDX-License-Identifier: MIT
--
-- run.lua - the subcommand luaraft dev: a cluster that follows the files of
-- a machine, and a prompt.

local Session = require "raft.internal.cli.project.dev.session"
local Source = require "raft.internal.cli.project.dev.source"
local Terminal = require "raft.internal.cli.project.dev.terminal"
local calls = require "raft.internal.cli.project.dev.calls"
local checks = require "raft.internal.cli.project.dev.checks"
local core = require "raft.core"
local editing = require "raft.internal.cli.project.dev.editing"
local parsers = require "raft.internal.cli.parsers"
local reload = require "raft.internal.cli.project.dev.reload"
local scratch = require "raft.internal.cli.test.chaos.scratch"
local signals = require "raft.internal.cli.signals"

local posix = core.posix

local cli_dev = {}

local OK, FAILED, USAGE = 0, 1, 2
local STEP_US = 100 * 1000 -- between two looks at the files and the logs
local LINGER_US = 10 * 1000 * 1000 -- for waiting commands, at the end of a pipe

-- Runs a function that may block for seconds, and lets a signal end the process
-- meanwhile. The kernel then kills the members, and a guard removes the files.
local function interruptibly(fn, ...)
  local caught = signals.catch(signals.ENDING)
  signals.restore(caught)
  fn(...)
  signals.catch(caught)
end

---@param session raft.dev.Session
local function serve(session)
  local terminal = session.terminal
  local ends = math.huge
  while not (session.has_quit or terminal.is_lost or posix.take_signal()) do
    for _, client in pairs(session.clients) do
      client:step()
    end
    session.members:look()
    local text = terminal:read()
    -- After the read, so that a line meets the code that was saved before it.
    if reload.is_due(session) then
      interruptibly(reload.run, session)
    end
    if text then
      interruptibly(calls.run, session, text)
    elseif session.is_saving_due then
      interruptibly(checks.run, session, true)
    elseif terminal.has_ended and (terminal.is_typed or session.waiting == 0)
    then
      return
    elseif core.now() > ends then
      return terminal:fail("the input has ended; commands that still wait: %d",
        session.waiting)
    else
      if terminal.has_ended then
        ends = math.min(ends, core.now() + LINGER_US)
      end
      terminal:prompt()
      core.poll({ session.client:fd(), (terminal:fd()) }, {}, STEP_US)
    end
  end
end

---@param session raft.dev.Session
---@return integer exit_code
---@return string? message
local function run(session)
  local ok, message, is_mistake
  interruptibly(function()
    ok, message, is_mistake = session:start()
  end)
  if not ok then
    return is_mistake and USAGE or FAILED, message
  elseif session.terminal.has_input then
    session.terminal:say "Type help, or edit and save. Ctrl-C ends the cluster."
  end
  serve(session)
  return session.failure and FAILED or OK, session.failure
end

--- Runs luaraft dev.
---@param console raft.cli.Console
---@param args table the parsed command line
---@param context raft.cli.Context
---@return integer exit_code
function cli_dev.run(console, args, context)
  local terminal, machine, problem = Terminal.new(console), args.machine, nil
  if not machine then
    machine, problem = Source.find()
  end
  if not machine then
    context:fail(problem)
    return USAGE
  end
  local exit_code = editing.maybe_restart()
  if exit_code then
    return exit_code
  end
  local options = args.machine_options and args.machine_options.value
  return scratch.with(nil, function(dir)
    posix.handle(posix.PIPE, "ignore")
    posix.setenv("TMPDIR", dir) -- so that the guard removes all other files too
    local session = Session.new { scratch = dir, terminal = terminal,
      dir = args.keep or dir .. "/data",
      source = Source.new(machine, options,
        args.variables and args.variables.value,
        parsers.renames(args.rename)),
      add_rollback = args.add_rollback }
    local ok, code, message = pcall(run, session)
    session:close()
    terminal:close()
    if not ok then
      error(code, 0)
    elseif message then
      context:fail(message)
    elseif args.strict and terminal.has_failed then
      return FAILED
    end
    return code
  end)
end

return cli_dev
