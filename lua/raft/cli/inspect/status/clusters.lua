-- SPDX-License-Identifier: MIT
--
-- clusters.lua - says where a list of addresses does not fit one cluster.

local clusters = {}

local function warning_of(rows)
  local list, addresses = {}, {}
  for _, row in ipairs(rows) do
    if row.cluster and row.role ~= "waiting" then
      if not addresses[row.cluster] then
        list[#list + 1], addresses[row.cluster] = row.cluster, {}
      end
      table.insert(addresses[row.cluster], row.address)
    end
  end
  for i, cluster in ipairs(list) do
    list[i] = cluster .. " at " .. table.concat(addresses[cluster], ", ")
  end
  if list[2] then
    return ("warning: these addresses lead to different clusters: %s\n")
      :format(table.concat(list, "; "))
  end
end

--- Warns if the members are of several clusters. Prints each mismatch of
--- --peers, although that becomes a trouble only later.
---@param console raft.cli.Console
---@param rows table[] the status of each member that answered
---@param is_json boolean? the rows were printed whole
function clusters.report(console, rows, is_json)
  for _, row in ipairs(rows) do
    if row.list_mismatch and not is_json then
      console.out(("list mismatch on member %.0f: %s\n"):format(row.id,
        row.list_mismatch))
    end
  end
  local warning = warning_of(rows)
  if warning then
    console.err(warning)
  end
end

return clusters
