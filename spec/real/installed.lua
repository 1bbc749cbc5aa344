-- SPDX-License-Identifier: MIT
--
-- installed.lua - returns whether this host has the programs of a driver. Any
-- other failure of the driver is raised, so that a broken one is not skipped.

local driver = require "raft.chaos.driver"

return function (given)
  local ok, message = pcall(driver.load, given)
  assert(ok or message:find "expected the program .* on PATH"
    or message:find "%(Debian: ", message)
  return ok
end
