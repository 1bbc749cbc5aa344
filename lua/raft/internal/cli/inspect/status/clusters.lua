-- SPDX-License-Identifier: MIT
--
-- clusters.lua - says where a list of addresses does not fit one cluster.

local tables = require "raft.internal.support.tables"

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

--- Names the voters to which no address has led.
---@param console raft.cli.Console
---@param rows table[] the status of each member that answered
---@param addresses string[] all that were asked, whether or not they answered
function clusters.name_unasked(console, rows, addresses)
  local is_known, unasked = {}, {}
  local function key(row, id)
    return ("%s %.0f"):format(tostring(row.cluster), id)
  end
  for _, row in ipairs(rows) do
    is_known[key(row, row.id)] = true
  end
  for _, row in ipairs(rows) do
    for _, member in ipairs(row.members or {}) do
      if member.voter and not is_known[key(row, member.id)]
         and not tables.contains(addresses, member.address) then
        is_known[key(row, member.id)] = true
        table.insert(unasked, ("%.0f at %s"):format(member.id, member.address))
      end
    end
  end
  if unasked[1] then
    console.err(("voters that were not asked: %s\n"):format(
      table.concat(unasked, ", ")))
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
