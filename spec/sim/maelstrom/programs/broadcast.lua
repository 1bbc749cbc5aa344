-- SPDX-License-Identifier: MIT
--
-- broadcast.lua - gossip for broadcast and g-set, with an optional bug.

local node = ...
local BUG = node.options.bug

local has, all, neighbours = {}, {}, node.peers

local function pass(to, value)
  node:send(to, { type = "pass", value = value })
  if BUG ~= "no_retry" then
    node:after(to .. " " .. value, "500ms", function() pass(to, value) end)
  end
end

local function learn(value, from)
  if has[value] then return end
  has[value], all[#all + 1] = true, value
  for _, to in ipairs(neighbours) do
    if to ~= from and not (BUG == "one_hop" and from) then pass(to, value) end
  end
end

node:on("pass", function(message, from)
  learn(message.value, from)
  if BUG ~= "no_retry" then
    node:send(from, { type = "got", value = message.value })
  end
end)
node:on("got", function(message, from)
  node:cancel(from .. " " .. message.value)
end)
node:on("request", function(request)
  local body = request.command
  if body.type == "topology" then
    neighbours = body.topology[node.id]
    if BUG == "invents" then learn(-1) end
  elseif body.type == "read" then
    return node:reply(request, { type = "read_ok",
      [neighbours == node.peers and "value" or "messages"] = all })
  else
    learn(body.message or body.element)
  end
  node:reply(request, { type = body.type .. "_ok" })
end)
