-- SPDX-License-Identifier: MIT
--
-- page.lua - the pages of luaraft play: the live one, and the one to share.

local input = require "raft.support.input"
local stage = require "raft.report.stage"

local page = {}

local HERE = input.here() .. "page/"

--- Makes the page that shows the server's run, and sends it actions.
---@return string html
function page.live()
  return stage.page { title = "luaraft play", connects = true,
    style = input.installed(HERE, { "live.css" }),
    script = input.installed(HERE, { "server.js", "actions.js", "menus.js",
      "live.js" }) }
end

--- Makes a page that replays a film, and needs no other file or server.
---@param film table see lua/raft/report/film.lua
---@return string html
function page.share(film)
  return stage.page { title = film.title or "run", film = film,
    script = "window.stage = Stage.ofPage(); window.stage.begin();\n" }
end

return page
