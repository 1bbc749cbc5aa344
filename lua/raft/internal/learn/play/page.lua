-- SPDX-License-Identifier: MIT
--
-- page.lua - the pages of luaraft play: the live one, and the one to share.

local input = require "raft.internal.support.input"
local cluster_view = require "raft.internal.harness.report.cluster_view"

local page = {}

local HERE = input.here() .. "page/"

--- Makes the page that shows the server's run, and sends it actions.
---@return string html
function page.live()
  return cluster_view.page { title = "luaraft play", connects = true,
    style = input.installed(HERE, { "live.css" }),
    script = input.installed(HERE, { "server.js", "actions.js", "menus.js",
      "live.js" }) }
end

--- Makes a page that replays a playback, and needs no other file or server.
---@param playback table see lua/raft/internal/harness/report/frames.lua
---@return string html
function page.share(playback)
  return cluster_view.page { title = playback.title or "run",
    playback = playback,
    script = "window.clusterView = ClusterView.ofPage();"
      .. " window.clusterView.begin();\n" }
end

return page
