-- SPDX-License-Identifier: MIT
--
-- stage.lua - builds HTML pages around the stage, which shows a film (film.lua)
-- as a ring of members with their logs. Reports, luaraft play and the files
-- that it shares all use it.
--
-- The scripts and style sheets of the directory stage/ are copied into each
-- page, and the page's policy forbids loading anything else.

local input = require "raft.support.input"

local stage = {}

--- Where the scripts and style sheets are installed.
stage.DIRECTORY = input.here() .. "stage/"

local STYLES = { "theme.css", "layout.css", "shapes.css" }
local SCRIPTS = { "dom.js", "folds.js", "film.js", "player.js", "ring.js",
  "logs.js", "details.js", "story.js", "transport.js", "stage.js" }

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
<script type="application/json" id="film">$film</script>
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

--- The element that a page's script passes to the class Stage.
stage.ELEMENT = '<div id="stage" tabindex="-1"></div>'

--- Escapes text for use in HTML.
---@param text any
---@return string
function stage.escape(text)
  return (tostring(text):gsub("[&<>\"]", {
    ["&"] = "&amp;", ["<"] = "&lt;", [">"] = "&gt;", ['"'] = "&quot;" }))
end

---@class StagePage
---@field title string plain text
---@field script string? runs last, and alone sees the names of the stage's
--- scripts. Without it, the page has no stage
---@field film table? becomes the JSON in the element with the id "film"
---@field body string? HTML; by default only stage.ELEMENT
---@field style string? CSS
---@field connects boolean? whether the page may send requests to its server

--- Makes a page with the stage.
---@param page StagePage
---@return string html
function stage.page(page)
  return (FRAME:gsub("%$(%l+)", {
    title = stage.escape(page.title),
    policy = POLICY .. (page.connects and "; connect-src 'self'" or ""),
    style = input.installed(stage.DIRECTORY, STYLES) .. (page.style or ""),
    body = page.body or stage.ELEMENT,
    film = page.film and require("raft.report.film").json(page.film) or "null",
    script = page.script and input.installed(stage.DIRECTORY, SCRIPTS)
      .. page.script or "",
  }))
end

return stage
