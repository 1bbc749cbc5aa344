-- SPDX-License-Identifier: MIT
-- A worker that posts each job of the queue "hooks" to a URL, at least once.
--   luaraft serve raft.services --dir DIR
--   luaraft propose --to ADDRESS '["put", "hooks", "paid", {"attempts": 5}]'
--   lua5.4 webhook.lua URL ADDRESS [ADDRESS [ADDRESS]]
local raft = require "raft"

local url = assert(table.remove(arg, 1), "expected a URL and addresses")
local client = assert(raft.client { arg[1], arg[2], arg[3] })

local function quoted(text)
  return "'" .. text:gsub("'", "'\\''") .. "'"
end

-- The key lets the receiver recognise a repetition.
local function post(job, key)
  if type(job.value) ~= "string" then -- an error would end every worker in turn
    io.stderr:write(("job %.0f: expected a string\n"):format(job.id))
    return false
  end
  local status = os.execute(("curl -fsS -m 20 -H %s"
    .. " --data-raw %s -- %s"):format(quoted("Idempotency-Key: " .. key),
    quoted(job.value), quoted(url)))
  return status == true or status == 0
end

while true do
  local ok, job, code = client:propose({ "take", "hooks", "30s" },
    { wait = "1h" })
  -- A job that an older library has put has no receipt.
  local receipt = ok and (job.receipt or job.id)
  if ok and post(job, job.receipt or ("%.0f"):format(job.id)) then
    client:propose { "done", receipt }
  elseif ok then
    client:propose { "extend", receipt, job.attempt, 2 ^ job.attempt .. "s" }
  elseif code ~= "not_ready" then
    io.stderr:write(job, "\n")
    client:sleep "1s"
  end
end
