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
      .. " ready. The timeout counts on top.", read = parsers.duration,
      implied = "no wait" },
    { "--key KEY", "An idempotency key: a repetition with it gets the first"
      .. " result. It has at most 255 bytes, or 240 with --wait.",
      read = parsers.key },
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
local function report(console, given, context, ...)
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
  elseif given.index then
    result = { result = result, index = code.index }
  end
  console.out(json.encode(result) .. "\n")
  return 0
end

-- Says what has become of a command whose wait a signal has ended.
---@param call raft.Call
local function report_interrupted(console, given, context, call)
  local outcome = command.interrupted
  if call:is_done() then
    local ok, _, code, detail = call:wait()
    local is_undone = code == "cancelled" or detail and detail.refused
    if ok or code ~= "cancelled" then
      report(console, given, context, call:wait())
    end
    if ok then
      outcome = "the command had already been applied"
    elseif is_undone and not given.key then -- an earlier call may have run it
      outcome = "the command was not applied"
    end
  end
  console.err(("luaraft propose: interrupted; %s\n"):format(outcome))
end

function command.check(given)
  local mistake = request.read(given) or target.check_client(given)
  if mistake then
    return mistake
  elseif given.key and given.wait and #given.key > 240 then
    return "--key with --wait: expected at most 240 bytes"
  end
end

---@type raft.cli.Run
function command.run(console, given, context)
  if given.request.too_large then
    return context:fail(given.request.too_large, "too_large")
  end
  local options = { timeout = given.timeout, wait = given.wait,
    key = given.key, index = given.index }
  local signal
  local code = context:with_client(function(client)
    if not given.wait then
      return report(console, given, context,
        client:propose(given.request.value, options))
    end
    local caught = signals.catch(signals.ENDING)
    local call = client:send_propose(given.request.value, options)
    signal = signals.await(client, call)
    if signal then
      signals.give_up(client, call)
    end
    signals.restore(caught) -- writing the result may block
    signal = signal or posix.take_signal()
    if signal then
      report_interrupted(console, given, context, call)
      return INTERRUPTED
    end
    return report(console, given, context, call:wait())
  end)
  if signal and signal ~= posix.INT then
    return signals.raise(signal)
  end
  return code
end

return command
