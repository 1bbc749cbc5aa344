-- SPDX-License-Identifier: MIT
--
-- txn.lua - transactions on one value of lin-kv, with an optional bug.

local node = ...
local BUG = node.options.bug
local unpack = table.unpack or unpack -- luacheck: ignore

local SERVICE = BUG == "seq-kv" and BUG or "lin-kv" -- lists and registers

node:on("request", function(request)
  node:call(SERVICE, { type = "read", key = "all" }, function(got)
    local old, new, steps = got.value or {}, {}, request.command.txn
    for key, value in pairs(old) do new[key] = value end
    for _, step in ipairs(steps) do
      local key = "k" .. step[2]
      if step[1] == "r" then
        step[3] = new[key] or step[3]
      elseif step[1] == "w" then
        new[key] = step[3]
      else
        new[key] = { unpack(new[key] or {}) }
        table.insert(new[key], step[3])
      end
    end
    node:call(SERVICE, { type = BUG == "no_cas" and "write" or "cas",
      key = "all", from = old, to = new, value = new,
      create_if_not_exists = true }, function(done)
        if done.code or BUG == "false_abort" and node:random(20) == 1 then
          return node:fail(request, 30)
        end
        node:reply(request, { type = "txn_ok", txn = steps })
      end)
  end)
end)
