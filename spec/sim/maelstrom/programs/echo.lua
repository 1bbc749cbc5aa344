-- SPDX-License-Identifier: MIT
--
-- echo.lua - returns what it receives, with an optional bug.

local node = ...
local BUG = node.options.bug

node:on("request", function(request)
  node:reply(request, { type = BUG == "type" and "echo" or "echo_ok",
    echo = BUG == "text" and "hello" or request.command.echo })
end)
