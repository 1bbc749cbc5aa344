-- SPDX-License-Identifier: MIT
--
-- counter.lua - a counter in seq-kv, with an optional bug.

local node = ...
local BUG = node.options.bug

local function kv(body, fn) node:call("seq-kv", body, fn) end

local function serve(request)
  kv({ type = "read", key = "sum" }, function(got)
    local old, delta = got.value or 0, request.command.delta
    if not delta then
      return node:reply(request, { type = "read_ok",
        value = BUG == "doubles" and 2 * old or old })
    end
    kv({ type = BUG == "no_cas" and "write" or "cas", key = "sum", from = old,
      to = old + delta, value = old + delta, create_if_not_exists = true },
      function(done)
        if done.code then return serve(request) end
        node:reply(request, { type = "add_ok" })
      end)
  end)
end

node:on("request", function(request)
  if BUG == "stale_read" then return serve(request) end
  kv({ type = "write", key = node.id, value = node:now() }, -- to catch up
    function() serve(request) end)
end)
