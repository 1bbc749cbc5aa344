-- SPDX-License-Identifier: MIT
--
-- exit_code.lua - the exit codes of the commands that run or check tests.

local exit_code = { OK = 0, FAILED = 1, USAGE = 2, UNKNOWN = 3 }

local RANK = { [exit_code.OK] = 0, [exit_code.UNKNOWN] = 1,
               [exit_code.FAILED] = 2, [exit_code.USAGE] = 3 }

--- Returns the exit code of a command whose runs have ended with two codes.
---@param code integer
---@param other integer
---@return integer
function exit_code.worse(code, other)
  return RANK[other] > RANK[code] and other or code
end

return exit_code
