-- SPDX-License-Identifier: MIT
--
-- kv.lua - passes requests on to a service, with an optional bug.

local node = ...
local BUG = node.options.bug

node:on("request", function(request)
  if BUG == "refuses" and request.command.type == "write" then
    return node:fail(request, 11)
  end
  node:call(BUG and BUG:find "kv" and BUG or "lin-kv", request.command,
    function(answer)
      if answer.code then return node:fail(request, answer.code) end
      node:reply(request, answer)
    end)
end)
