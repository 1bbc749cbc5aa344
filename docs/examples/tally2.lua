-- SPDX-License-Identifier: MIT
local Tally = { version = 2 }
Tally.__index = Tally
function Tally.new() return setmetatable({ state = { sum = 0 } }, Tally) end
function Tally:apply(n)
  self.state = { sum = self.state.sum + n, last = n }
  return self.state
end
function Tally:query() return self.state end
function Tally:snapshot() return self.state end
function Tally:restore(image) self.state = image end
function Tally:migrate(image, from)
  self:restore(from.version == 1 and { sum = image } or image)
end
function Tally.commands(random) return random(100) end -- for tests
return Tally
