-- SPDX-License-Identifier: MIT
--
-- html.lua - the status page that a member serves over HTTP. The markup is
-- static, and never includes text from users or members.

local input = require "raft.internal.support.input"
local style = require "raft.internal.member.node.live.style"

local script = input.installed(input.here(), { "script.js" })

return [[
<!doctype html>
<html lang="en">
<meta charset="utf-8">
<meta name="viewport" content="width=device-width, initial-scale=1">
<link rel="icon" href="data:,">
<title>luaraft</title>
<style>]] .. style .. [[</style>
<header>
  <div><h1 id="name">luaraft</h1><p id="source" class="note"></p></div>
  <nav aria-label="Page">
    <a href="metrics">Metrics</a>
    <a href="cluster">JSON</a>
    <button id="pause" type="button">Pause</button>
  </nav>
</header>
<main>
<p id="summary" role="status">Loading…</p>
<nav id="others" aria-label="Other members" hidden></nav>
<noscript><p>This page needs JavaScript. The links above do not.</p></noscript>
<div id="data" hidden>
<section class="tiles" aria-label="Overview">
  <div><h2>Leader</h2><p id="leader" class="figure"></p>
    <p id="term" class="note"></p></div>
  <div><h2>Committed entries</h2><p id="commit" class="figure"></p>
    <p id="waiting" class="note"></p></div>
  <div><h2>Writes per second</h2><p id="rate" class="figure"></p>
    <p id="rate-note" class="note"></p>
    <svg viewBox="0 0 59 20" preserveAspectRatio="none" aria-hidden="true">
      <path id="rate-line"/></svg></div>
  <div><h2>Write latency, 99%</h2><p id="latency" class="figure"></p>
    <p id="latency-note" class="note"></p>
    <svg viewBox="0 0 59 20" preserveAspectRatio="none" aria-hidden="true">
      <path id="latency-line"/></svg></div>
</section>
<h2 id="members-title">Members</h2>
<table aria-labelledby="members-title" role="table">
  <thead><tr>
    <th scope="col">Member<th scope="col">State<th scope="col">Term
    <th scope="col">Applied<th scope="col">Lag<th scope="col">Sync, 99%
    <th scope="col">Log files<th scope="col">Disk free
  <tbody id="members">
</table>
<h2 id="events-title">Recent events</h2>
<ol id="events" aria-labelledby="events-title"></ol>
</div>
</main>
<script>]] .. script .. [[</script>
</html>
]]
