-- SPDX-License-Identifier: MIT
--
-- stubs.lua - the subcommand luaraft stubs: writes a typed client.

local bare = require "raft.machine.bare"
local flags = require "raft.internal.cli.flags"
local output = require "raft.internal.support.output"

---@class raft.cli.command.stubs: raft.cli.Command
local command = {
  name = "stubs", group = "project",
  summary = "Generate a typed client for a service.",
  flags = {
    { "language", "`python` (also for asyncio) or `typescript`.",
      choices = { "python", "typescript" } },
    flags.MACHINE,
    { "--out FILE", "Write to this file. Only a generated client is replaced.",
      implied = "stdout" },
  },
  exit_codes = { [1] = "The service does not load or declares no handler, or"
    .. " the file cannot be written." },
}

---@return string? text
---@return string? message
local function generate(language, machine)
  local generator, message = bare.open { machine = machine, commands = true }
  if not generator then
    return nil, message
  end
  local description, problem = bare.describe(generator)
  generator:close()
  if not description then
    return nil, problem
  elseif description.mistake then
    return nil, description.mistake
  end
  local ok, result =
    pcall(require("raft.internal.client.stubs." .. language).write,
    description)
  if ok then
    return result
  elseif type(result) ~= "table" then
    error(result, 0)
  end
  return nil, result.message
end

---@type raft.cli.Run
function command.run(console, args, context)
  local text, problem = generate(args.language, args.machine)
  if not text then
    return context:fail(problem, "invalid")
  elseif not args.out or args.out == "-" then
    console.out(text)
    return 0
  end
  local ok, message = output.swap(args.out, "stubs", text)
  if not ok then
    return context:fail(message, "io")
  end
  return 0
end

return command
