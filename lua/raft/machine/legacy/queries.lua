-- SPDX-License-Identifier: MIT
--
-- queries.lua - finds the queries in a stored service library. Those before
-- luaraft 2.0 keep them under the name "question".

local queries = {}

local rawget = rawget

--- Returns what a service, or a table of its library, has for a noun.
---@param owner table
---@param noun "command"|"query"|"timer"
---@return table
function queries.by_noun(owner, noun)
  if noun ~= "query" then
    return owner[noun]
  end
  return rawget(owner, "query_handlers") or rawget(owner, "question")
    or owner.query
end

--- Gives a service the edge by which the graph of an earlier version reaches
--- its queries, so that an upgrade finds the constants that only they use.
---@param t table any table of a graph (links/graph.lua)
---@param edges table<string, any> its values, by step
function queries.add_old_edge(t, edges)
  if edges[".query_handlers"] and rawget(t, "service.library") then
    edges[".question"] = edges[".question"] or edges[".query_handlers"]
  end
end

return queries
