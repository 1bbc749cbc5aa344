-- SPDX-License-Identifier: MIT
--
-- metrics.lua - the command luaraft metrics.

local core = require "raft.core"
local flags = require "raft.internal.cli.flags"
local metrics = require "raft.internal.member.node.metrics"
local output = require "raft.internal.support.output"
local parsers = require "raft.internal.cli.parsers"
local quantity = require "raft.internal.support.quantity"
local report = require "raft.internal.cli.inspect.status.report"
local target = require "raft.internal.cli.target"

---@class raft.cli.command.metrics: raft.cli.Command
local command = {
  name = "metrics", group = "inspect",
  summary = "Print the status as metrics in the text format of Prometheus.",
  flags = {
    flags.CLIENT,
    { "--file FILE", "Replace this file instead of printing.",
      parse = parsers.directory, label = "file" },
    { "--every TIME", "Repeat after this time, until interrupted.",
      parse = quantity.duration, implied = "only once" },
  },
  exit_codes = {
    [0] = "At least one member has answered.",
    [1] = "No member has answered, or the file cannot be written.",
  },
  check = target.check_admin,
}

-- Waits for 'us' microseconds while keeping the client's connections alive.
local function wait(client, us)
  local ends = core.now() + us
  repeat
    local left = math.floor(ends - core.now())
    if left > 0 and not client then
      core.poll({}, {}, math.min(left, 1e5))
    elseif left > 0 then
      client:step(("%.0fus"):format(math.min(left, 1e6)))
    end
  until core.now() >= ends
end

local function write(console, client, args, context)
  while true do
    local rows = {}
    local reached, up = report.each(client, args, context, function (row)
      rows[#rows + 1] = not row.error and row or nil
    end)
    local text = metrics.text(rows, up)
    if not args.file then
      console.out(text)
    else
      local ok, message = output.swap(args.file, "metrics", text)
      if not ok then
        return context:fail(message)
      end
    end
    if not args.every then
      return reached > 0 and 0 or 1
    end
    wait(client, args.every)
  end
end

---@type raft.cli.Run
function command.run(console, args, context)
  if args.dir then
    return write(console, nil, args, context)
  end
  return context:with_client(function(client)
    return write(console, client, args, context)
  end)
end

return command
