-- SPDX-License-Identifier: MIT
--
-- replicate.lua - the pages of the Lua functions for members, clients and
-- machines. outline.lua describes the form.

local node = {
  name = "node", title = "Members in Lua",
  summary = "`raft.init` and `raft.node` make and run a member.",
  text = "For an introduction, see docs/embedding.md.",
  { "node", "node.init", as = "raft.init" },
  { heading = "The node", class = "raft.Node", only = "" },
  { "node", "Node:", as = "node:", without = "client" },
}

return {
  { title = "Members and clients", node },
}
