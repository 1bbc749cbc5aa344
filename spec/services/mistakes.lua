-- SPDX-License-Identifier: MIT
--
-- mistakes.lua - plants a mistake in the client or in a service, for the time
-- of one function.

local shell = require "raft.internal.support.shell"
local whole_file = require "spec.support.whole_file"
local workshop = require "spec.support.workshop"

local mistakes = {}

local function replaced(path, right, wrong)
  local text = whole_file.read(path)
  local from, to = text:find(right, 1, true)
  assert(from, path .. " no longer has: " .. right)
  return text:sub(1, from - 1) .. wrong .. text:sub(to + 1)
end

--- Returns fn(), while raft.internal.client.common.NAME has the functions of a
--- changed text.
function mistakes.in_client(name, right, wrong, fn)
  local module, saved = require("raft.internal.client.common." .. name), {}
  local text = replaced("lua/raft/internal/client/common/" .. name .. ".lua",
    right, wrong)
  for key, value in pairs(assert((rawget(_G, "loadstring") or load)(text))()) do
    saved[key], module[key] = module[key], value
  end
  local ok, result = pcall(fn)
  for key, value in pairs(saved) do
    module[key] = value
  end
  assert(ok, result)
  return result
end

--- Returns fn(), while machines load a changed text of lua/raft/PATH.
function mistakes.in_machine(path, right, wrong, fn)
  local dir, before = os.tmpname(), package.path
  shell.run("rm %s && mkdir -p %s", dir, dir .. "/raft/" .. path:match "^.*/")
  workshop.write(replaced("lua/raft/" .. path, right, wrong),
    dir .. "/raft/" .. path)
  package.path = dir .. "/?.lua;" .. before
  local ok, result = pcall(fn)
  package.path = before
  shell.run("rm -r %s", dir)
  assert(ok, result)
  return result
end

return mistakes
