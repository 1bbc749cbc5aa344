-- SPDX-License-Identifier: MIT
-- driver.lua - tells luaraft chaos how to start and call regd.lua.
local regd = { name = "regd", faults = { network = true },
  environment = { INSECURE = "yes" } } -- the test has a network of its own

function regd.start(place)
  local peers = {}
  for id = 1, place.nodes do
    peers[id] = place.of(id).host .. ":7100"
  end
  return { "env", "PORT=" .. place.port, "lua5.4", "regd.lua",
    place.dir .. "/raft", place.host, table.concat(peers, ","),
    place.id == 1 and place.start == "first" and "create" or nil }
end

local function ask(conn, line)
  conn:send(line .. "\n")
  local answer = conn:line()
  return answer:match "^ok (.*)" or conn:fail(answer)
end

function regd.ready(conn)
  return ask(conn, "get web")
end

function regd.leads(conn)
  return ask(conn, "role") == "leader"
end

function regd.call(conn, command)
  if command[1] == "add" then
    return ask(conn, ("add %s %d"):format(command[2], command[3]))
  end
  local list = {}
  for word in ask(conn, "get " .. command[2]):gmatch "%d+" do
    list[#list + 1] = tonumber(word)
  end
  return list
end

return regd
