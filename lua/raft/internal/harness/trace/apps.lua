-- SPDX-License-Identifier: MIT
--
-- apps.lua - adds the processes of an application to the picture of a run.

local trace_apps = {}

-- trace/fault.lua describes these faults by the ids of their ends.
local IS_OF_LINK = { cut = true, ["one way cut"] = true, partition = true,
  reset = true, ["slow link"] = true, ["clients cut off"] = true }

-- Names both ends in the text of each fault of a link.
local function name_links(run, members)
  local function name_of(id)
    return run.names[id] or members == 1 and "store" or ("member %d"):format(id)
  end
  for _, fault in ipairs(run.faults) do
    if fault.peers then
      local peers = {}
      for i, id in ipairs(fault.peers) do
        peers[i] = name_of(id)
      end
      fault.text = ("%s %s %s"):format(name_of(fault.targets[1]),
        fault.name:find "^partition" and "from" or "to",
        table.concat(peers, ", "))
    elseif fault.text and IS_OF_LINK[fault.name] then
      fault.text = fault.text:gsub("%f[%d+]%d+", function(id)
        return name_of(tonumber(id))
      end)
    end
  end
end

--- Gives each process its name and its lane.
---@param run Run
---@param names table<integer, string> by id
---@param members integer how many the store has
function trace_apps.add(run, names, members)
  run.names = names
  for id in pairs(names) do
    run.nodes = math.max(run.nodes, id)
  end
  name_links(run, members)
end

return trace_apps
