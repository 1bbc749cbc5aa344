-- SPDX-License-Identifier: MIT
--
-- needs.lua - specs that need something of the host. Without it they are
-- pending, and never absent, so that scripts/test can say what has not run.

local shell = require "raft.internal.support.shell"

local needs = {}

--- Returns 'it', or else a function that declares a pending spec.
---@param is_there any whether the host has it
---@param what string completes "needs …"
---@param it function of busted
---@param pending function of busted
---@return function
function needs.it(is_there, what, it, pending)
  if is_there then
    return it
  end
  return function (name)
    pending(("%s (needs %s)"):format(name, what))
  end
end

--- As needs.it, for a program on the PATH.
---@param name string
---@param it function
---@param pending function
---@return function
function needs.program(name, it, pending)
  return needs.it(shell.run("command -v %s > /dev/null", name), name, it,
    pending)
end

--- As needs.it, for what the stage "setup" of --all downloads.
---@param path string
---@param it function
---@param pending function
---@return function
function needs.download(path, it, pending)
  return needs.it(shell.run("test -e %s", path),
    path .. ", from scripts/test --all setup", it, pending)
end

return needs
