-- SPDX-License-Identifier: MIT
--
-- optimistic.lua - runs a transaction of rw_register on raft.services.store.
--
-- The client reads each key with its revision. It then commits its writes on
-- the condition that none of these revisions has changed.

local optimistic = {}

--- Returns what client:try returns for the command "rw_txn" of a driver.
---@param client Client
---@param steps table[] { "w", key, value } and { "r", key }
---@param read_options table for the queries
---@return true? ok
---@return any reads or a message
---@return string? code "rollback" if nothing was written
function optimistic.run(client, steps, read_options)
  if client.ties then
    client.ties:begin_steps()
  end
  local expect, set, reads = {}, {}, {}
  for _, step in ipairs(steps) do
    local key = step[2]
    if step[1] == "w" then
      set[key] = step[3]
    elseif set[key] then
      table.insert(reads, set[key])
    else
      local ok, item, code = client:try("query", { "get", key }, read_options)
      if not ok then
        return nil, item, code == "apply_failed" and code or "rollback"
      elseif type(item) ~= "table" or not item.revision then
        error("workload rw_register: expected get to return a table with a"
          .. " revision, as raft.services.store does", 0)
      end
      expect[key] = expect[key] or item.revision
      table.insert(reads, item.value or false)
    end
  end
  if #steps == 1 and #reads == 1 then
    return true, reads -- a single query is atomic
  end
  local ok, message, code, detail = client:try("propose",
    { "transact", { expect = expect, set = set } })
  if ok then
    return true, reads
  end
  return nil, message, detail and detail.refused and "rollback" or code
end

return optimistic
