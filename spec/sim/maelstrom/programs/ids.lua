-- SPDX-License-Identifier: MIT
--
-- ids.lua - unique ids from a count of starts, with an optional bug.

local node = ...
local BUG = node.options.bug

local start, count = (node.stored.start or 0) + 1, 0
node:store("start", BUG ~= "forgets" and start or nil)
if BUG ~= "no_sync" then node:sync() end
node:on("request", function(request)
  count = count + 1
  node:reply(request, { type = "generate_ok",
    id = { BUG == "no_member" and 0 or node.id, start, count } })
end)
