-- SPDX-License-Identifier: MIT
--
-- prepare.lua - installs and builds what the methods of a search need. The
-- builds are those of scripts/test.

local shell = require "raft.internal.support.shell"

local prepare = {}

local function step(...)
  return shell.line("scripts/lib/suite/steps %s", { ... })
end

local function setup(group)
  return { group, step("setup", group), is_setup = true }
end

local STEPS = {
  setup "quick",
  setup "all",
  setup "full",
  { "luas", step "build_every_lua", is_plain = true },
  { "plain", step "build_lua_54", is_plain = true },
  { "bugs", step "build_bugs" },
  { "fuzz", step "build_fuzz" },
  { "asan", step "build_asan" },
  -- This links an interpreter with the sanitizers.
  { "asan", shell.line "SPEC_BUILD=build/asan scripts/spec 5.4 --version" },
}

--- Lists the commands to run before a search.
---@param chosen search.Method[]
---@param given search.Options
---@return raft.support.shell.Line[]
function prepare.commands(chosen, given)
  local needed, list = { quick = true }, {}
  needed.bugs = given.bug and not given.is_built
  for _, method in ipairs(chosen) do
    for _, name in ipairs(method.needs) do
      needed[name] = true
    end
  end
  for _, row in ipairs(STEPS) do
    local is_unwanted = row.is_setup and given.no_setup
      or row.is_plain and (given.is_built or given.bug)
    if needed[row[1]] and not is_unwanted then
      list[#list + 1] = row[2]
    end
  end
  return list
end

--- Runs those commands, and shows the output of one that fails.
---@param chosen search.Method[]
---@param given search.Options
---@return boolean ok
function prepare.run(chosen, given)
  for _, command in ipairs(prepare.commands(chosen, given)) do
    print("preparing: " .. command.text)
    local pipe = shell.open("%s 2>&1", command)
    local output = pipe:read "a"
    if not pipe:close() then
      io.stderr:write(output)
      return false
    end
  end
  return true
end

return prepare
