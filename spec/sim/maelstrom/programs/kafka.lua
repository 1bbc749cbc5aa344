-- SPDX-License-Identifier: MIT
--
-- kafka.lua - logs in lin-kv, with an optional bug.

local node = ...
local BUG = node.options.bug
local unpack = table.unpack or unpack -- luacheck: ignore

local committed, SERVE = {}, {}

local function read(key, fn)
  node:call("lin-kv", { type = "read", key = key },
    function(got) fn(got.value or {}) end)
end

function SERVE.send(body, done)
  read(body.key, function(old)
    local new = { unpack(old) }
    new[#new + 1] = body.msg
    if BUG == "twice" and #new == 5 then new[6] = body.msg end
    node:call("lin-kv", { type = BUG == "no_cas" and "write" or "cas",
      key = body.key, from = old, to = new, value = new,
      create_if_not_exists = true }, function(answer)
        if answer.code then return SERVE.send(body, done) end
        done { offset = 10 * #new } -- offsets may have gaps
      end)
  end)
end

function SERVE.poll(body, done)
  local msgs, open = {}, 0
  for key, from in pairs(body.offsets) do
    open, msgs[key] = open + 1, {}
    from = from + (BUG == "skips" and 10 or BUG == "repeats" and -1 or 0)
    read(key, function(log)
      if BUG == "one_lags" and node.id == 2 then log = {} end
      for i = 1, BUG == "hides_last" and #log - 1 or #log do
        if 10 * i >= from and #msgs[key] < 3 then
          table.insert(msgs[key], { 10 * i, BUG == "invents" and 0 or log[i] })
        end
      end
      open = open - 1
      if open == 0 then done { msgs = msgs } end
    end)
  end
end

function SERVE.commit_offsets(body, done)
  for key, offset in pairs(body.offsets) do
    committed[key] = offset + (BUG == "sums" and committed[key] or 0)
  end
  done { code = BUG == "half_commit" and 22 or nil }
end

function SERVE.list_committed_offsets(_, done) done { offsets = committed } end

node:on("request", function(request)
  SERVE[request.command.type](request.command, function(answer)
    if answer.code then return node:fail(request, answer.code) end
    answer.type = request.command.type .. "_ok"
    node:reply(request, answer)
  end)
end)
