-- SPDX-License-Identifier: MIT
--
-- cluster_view.lua - builds HTML pages around the cluster view, which shows a
-- playback (frames.lua) as a ring of members with their logs. Reports, luaraft
-- play and the files that it shares all use it.
--
-- The scripts and style sheets of the directory cluster_view/ are copied into
-- each page, and the page's policy forbids loading anything else.

local input = require "raft.internal.support.input"

local cluster_view = {}

--- Where the scripts and style sheets are installed.
cluster_view.DIRECTORY = input.here() .. "cluster_view/"

local STYLES = { "theme.css", "layout.css", "shapes.css" }
local SCRIPTS = { "dom.js", "time_scale.js", "frames.js", "player.js",
  "ring.js", "logs.js", "details.js", "story.js", "transport.js",
  "cluster_view.js" }

-- support/output.lua recognises a page by its second line.
local FRAME = [==[
<!DOCTYPE html>
<html lang="en" data-theme="light">
<head>
<meta charset="utf-8">
<meta name="viewport" content="width=device-width, initial-scale=1">
<meta http-equiv="Content-Security-Policy" content="$policy">
<title>$title</title>
<style>
$style</style>
<script>
if (matchMedia("(prefers-color-scheme: dark)").matches) {
  document.documentElement.dataset.theme = "dark";
}
</script>
</head>
<body>
$body
<noscript><p>This page needs JavaScript. To read a run as text, use
<code>luaraft sim --trace text</code>.</p></noscript>
<script type="application/json" id="playback">$playback</script>
<script>
"use strict";
{
$script}
</script>
</body>
</html>
]==]

local POLICY = "default-src 'none'; style-src 'unsafe-inline';"
  .. " script-src 'unsafe-inline'"

--- The element that a page's script passes to the class ClusterView.
cluster_view.ELEMENT = '<div id="cluster-view" tabindex="-1"></div>'

--- Escapes text for use in HTML.
---@param text any
---@return string
function cluster_view.escape(text)
  return (tostring(text):gsub("[&<>\"]", {
    ["&"] = "&amp;", ["<"] = "&lt;", [">"] = "&gt;", ['"'] = "&quot;" }))
end

---@class ClusterViewPage
---@field title string plain text
---@field script string? runs last, and alone sees the names of the cluster
--- view's scripts. Without it, the page has no cluster view
---@field playback table? becomes the JSON in the element with the id "playback"
---@field body string? HTML; by default only cluster_view.ELEMENT
---@field style string? CSS
---@field connects boolean? whether the page may send requests to its server

--- Makes a page with the cluster view.
---@param page ClusterViewPage
---@return string html
function cluster_view.page(page)
  return (FRAME:gsub("%$(%l+)", {
    title = cluster_view.escape(page.title),
    policy = POLICY .. (page.connects and "; connect-src 'self'" or ""),
    style = input.installed(cluster_view.DIRECTORY, STYLES)
      .. (page.style or ""),
    body = page.body or cluster_view.ELEMENT,
    playback = page.playback
      and require("raft.internal.harness.report.frames").json(page.playback)
      or "null",
    script = page.script and input.installed(cluster_view.DIRECTORY, SCRIPTS)
      .. page.script or "",
  }))
end

return cluster_view
