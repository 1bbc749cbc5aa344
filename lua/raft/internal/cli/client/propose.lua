-- SPDX-License-Identifier: MIT
--
-- propose.lua - luaraft propose.

local flags = require "raft.internal.cli.flags"
local json = require "raft.internal.support.json"
local parsers = require "raft.internal.cli.parsers"
local posix = require("raft.core").posix
local request = require "raft.internal.cli.client.request"
local signals = require "raft.internal.cli.signals"
local target = require "raft.internal.cli.target"

local REFUSED, INTERRUPTED = 1, 130

---@class raft.cli.command.propose: raft.cli.Command
local command = {
  name = "propose", group = "client",
  summary = "Send one command, and print the machine's result.",
  flags = {
    request.flags "command",
    flags.CLIENT,
    { "--wait TIME", "How long the command of a service may wait until it is"
      .. " ready. The timeout counts on top.", parse = parsers.duration,
      implied = "no wait" },
    { "--key KEY", "An idempotency key: a repetition with it gets the first"
      .. " result. It has at most 255 bytes, or 240 with --wait.",
      parse = parsers.key },
    { "--index", "Also print a log index, for `luaraft query --index`." },
  },
  exit_codes = {
    [1] = "Refused or failed. After `result_lost`, or an earlier call with the"
      .. " same --key, the command may have been applied nevertheless.",
    [3] = "The outcome is unknown: the command may have been applied, or may"
      .. " still be.",
  },
  exit_on = { cancelled = 3, no_memory = 3, session_expired = 3, timeout = 3,
    unknown = 3 },
  interrupted = "the command may still be applied",
}

---@return integer exit_code
local function report(console, args, context, ...)
  local ok, result, code, detail = ...
  if detail and detail.refused then
    if detail.retry_ms then
      result = ("%s; try again in %d s"):format(result,
        math.ceil(detail.retry_ms / 1000))
    end
    context:fail(result, code)
    return REFUSED -- whatever code the service has chosen
  elseif not ok then
    return context:fail(result, code)
  elseif args.index then
    result = { result = result, index = code.index }
  end
  console.out(json.encode(result) .. "\n")
  return 0
end

-- Says what has become of a command whose wait a signal has ended.
---@param call raft.Call
local function report_interrupted(console, args, context, call)
  local outcome = command.interrupted
  if call:is_done() then
    local ok, _, code, detail = call:wait()
    local is_undone = code == "cancelled" or detail and detail.refused
    if ok or code ~= "cancelled" then
      report(console, args, context, call:wait())
    end
    if ok then
      outcome = "the command had already been applied"
    elseif is_undone and not args.key then -- an earlier call may have run it
      outcome = "the command was not applied"
    end
  end
  console.err(("luaraft propose: interrupted; %s\n"):format(outcome))
end

function command.check(args)
  local mistake = request.read(args) or target.check_client(args)
  if mistake then
    return mistake
  elseif args.key and args.wait and #args.key > 240 then
    return "--key with --wait: expected at most 240 bytes"
  end
end

---@type raft.cli.Run
function command.run(console, args, context)
  if args.request.too_large then
    return context:fail(args.request.too_large, "too_large")
  end
  local options = { timeout = args.timeout, wait = args.wait,
    key = args.key, index = args.index }
  local signal
  local code = context:with_client(function(client)
    if not args.wait then
      return report(console, args, context,
        client:propose(args.request.value, options))
    end
    local caught = signals.catch(signals.ENDING)
    local call = client:send_propose(args.request.value, options)
    signal = signals.await(client, call)
    if signal then
      signals.give_up(client, call)
    end
    signals.restore(caught) -- writing the result may block
    signal = signal or posix.take_signal()
    if signal then
      report_interrupted(console, args, context, call)
      return INTERRUPTED
    end
    return report(console, args, context, call:wait())
  end)
  if signal and signal ~= posix.INT then
    return signals.raise(signal)
  end
  return code
end

return command
