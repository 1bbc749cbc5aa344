-- SPDX-License-Identifier: MIT
--
-- fake_raft.lua - a mock of the module raft, for specs of the command luaraft.
--
-- A spec sets answers[name] to the list of values that the mocked function
-- 'name' returns, or to a function that computes them. The default result is
-- true. 'asked' records the calls of the last command, each as a list of the
-- function's name and its arguments. 'closed' counts the clients that the
-- command has closed.

local command_line = require "spec.support.command_line"

local fake_raft = {}

local function answer(name)
  return function (...)
    table.insert(fake_raft.asked, { name, ... })
    local given = fake_raft.answers[name] or { true }
    if type(given) == "function" then
      return given(...)
    end
    return given[1], given[2], given[3]
  end
end

local function method(name)
  return function (_, ...)
    return answer(name)(...)
  end
end

local NODE = {
  run = method "run",
  address = function ()
    return "h:1"
  end,
}

local CLIENT = {
  propose = method "propose", query = method "query",
  status = method "status",
  close = function ()
    fake_raft.closed = fake_raft.closed + 1
  end,
}

local RAFT = {
  _VERSION = "luaraft 9", init = answer "init", join = answer "join",
  node = function (options)
    local ok, message, code = answer "node" (options)
    return ok and NODE, message, code
  end,
  admin = function ()
    return { members = method "members", set = method "set",
      upgrade = method "upgrade" }
  end,
  client = function (addresses)
    answer "client" (addresses)
    return CLIENT
  end,
}

function fake_raft.forget()
  fake_raft.answers = {}
end

--- Runs luaraft with these arguments. @return the exit code, stdout, stderr
function fake_raft.run(...)
  fake_raft.asked, fake_raft.closed = {}, 0
  return command_line.run({ ... }, RAFT)
end

return fake_raft
