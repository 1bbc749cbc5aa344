-- SPDX-License-Identifier: MIT
--
-- guarded.lua - a service that refuses its query while the value is "secret".

local S = require("raft.service").new()

function S.command:set(_, value)
  self.value = value
end

function S.query:get(_)
  if self.value == "secret" then
    self:refuse("denied", "the right was withdrawn")
  end
  return self.value
end

return S
