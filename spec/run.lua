-- SPDX-License-Identifier: MIT
--
-- run.lua - the specs under `luarocks test`, with the Lua that it selected.
--
-- The rock does not include raft.probe. If that module cannot be loaded, only
-- spec/lua runs. scripts/test runs all specs.
--
--   eval "$(luarocks-5.4 path --tree TREE)" && luarocks-5.4 test

if #arg == 0 then
  local all = pcall(require, "raft.probe")
  arg[1] = all and "spec" or "spec/lua"
  io.stderr:write("running ", arg[1], all and "\n"
    or " only: raft.probe is not there (see scripts/test)\n")
end

require "busted.runner" { standalone = false }
