-- SPDX-License-Identifier: MIT
local HELLO = { role = "client", protocol = 1, errors = "text" }
local function call(method, ...) -- tries each address in $MEMBERS in turn
  for _, at in ipairs(vim.fn["repeat"](vim.split(vim.env.MEMBERS, ","), 33)) do
    local is_up, member = pcall(vim.fn.sockconnect, "tcp", at, { rpc = true })
    if is_up then
      vim.rpcnotify(member, "hello", HELLO)
      local ok, answer = pcall(vim.rpcrequest, member, method, ...)
      pcall(vim.fn.chanclose, member)
      if ok then return answer end
      assert(("not_leader overloaded"):find(answer:match "^[%w_]*"), answer)
    end
    vim.wait(100)
  end
end

local session = call "open_session" -- retried commands are applied only once
call("propose", { "add", "visits", 2 }, session, 1, 1)
call("propose", { "add", "visits", 3 }, session, 2, 2)
print(call("query", { "get", "visits" }, "linear"))
