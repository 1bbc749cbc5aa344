-- SPDX-License-Identifier: MIT
--
-- broken.lua - raises an error when it is created.

local Machine = {}

function Machine.new()
  return Machine.nothing.at_all
end

return Machine
