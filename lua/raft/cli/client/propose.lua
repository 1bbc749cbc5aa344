-- SPDX-License-Identifier: MIT
--
-- propose.lua - luaraft propose.

local json = require "raft.support.json"
local posix = require("raft.core").posix
local signals = require "raft.cli.signals"

local cli_propose = {}

local REFUSED, USAGE, INTERRUPTED = 1, 2, 130

---@return integer exit_code
local function report(console, given, failed, ...)
  local ok, result, code, detail = ...
  if detail and detail.refused then
    if detail.retry_ms then
      result = ("%s; try again in %d s"):format(result,
        math.ceil(detail.retry_ms / 1000))
    end
    failed(console, "propose", result, code)
    return REFUSED -- whatever code the service has chosen
  elseif not ok then
    return failed(console, "propose", result, code)
  elseif given.index then
    result = { result = result, index = code.index }
  end
  console.out(json.encode(result) .. "\n")
  return 0
end

-- Says what has become of a command whose wait a signal has ended.
---@param call raft.Call
local function report_interrupted(console, given, failed, call)
  local outcome = "the command may still be applied"
  if call:is_done() then
    local ok, _, code, detail = call:wait()
    local is_undone = code == "cancelled" or detail and detail.refused
    if ok or code ~= "cancelled" then
      report(console, given, failed, call:wait())
    end
    if ok then
      outcome = "the command had already been applied"
    elseif is_undone and not given.key then -- an earlier call may have run it
      outcome = "the command was not applied"
    end
  end
  console.err(("luaraft propose: interrupted; %s\n"):format(outcome))
end

--- Runs luaraft propose.
---@param console raft.cli.Console
---@param given table the parsed command line
---@param failed function prints why a subcommand failed
---@param with_client fun(fn: fun(client: raft.Client): integer): integer
---@return integer exit_code
function cli_propose.run(console, given, failed, with_client)
  if given.key and given.wait and #given.key > 240 then
    console.err("luaraft: propose: --key with --wait: expected at most 240"
      .. " bytes\n")
    return USAGE
  end
  local options = { timeout = given.timeout, wait = given.wait,
    key = given.key, index = given.index }
  local signal
  local code = with_client(function(client)
    if not given.wait then
      return report(console, given, failed,
        client:propose(given.json.value, options))
    end
    local caught = signals.catch(signals.ENDING)
    local call = client:send_propose(given.json.value, options)
    signal = signals.await(client, call)
    if signal then
      signals.give_up(client, call)
    end
    signals.restore(caught) -- writing the result may block
    signal = signal or posix.take_signal()
    if signal then
      report_interrupted(console, given, failed, call)
      return INTERRUPTED
    end
    return report(console, given, failed, call:wait())
  end)
  if signal and signal ~= posix.INT then
    return signals.raise(signal)
  end
  return code
end

return cli_propose
