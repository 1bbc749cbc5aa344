-- SPDX-License-Identifier: MIT
--
-- style.lua - the style sheet of the timeline and lists of the HTML page. The
-- colours are in cluster_view/theme.css.

return [==[
#cluster-view { height: calc(100vh - 38px); }
@media (max-width: 960px) { #cluster-view { height: auto; } }
header { padding: 14px 20px 8px; }
#cluster-view + header { padding-top: 6px; border-top: 1px solid var(--faint); }
#sum { color: var(--soft); margin-top: 2px; }
#verdict { margin: 6px 0 0; overflow-wrap: anywhere; }
#bad { display: flex; gap: 10px; align-items: baseline; text-align: left;
  width: 100%; margin: 10px 0 0; padding: 8px 12px; border-radius: 8px;
  border: 1px solid var(--bad); background: var(--fault);
  color: var(--ink); font: inherit; cursor: pointer; }
#bad b { color: var(--bad); white-space: nowrap; }
#bad span { overflow-wrap: anywhere; }
.story { margin: 10px 0 0; padding-left: 26px; max-width: 110ch; }
.story li::marker { font-weight: 600; }
.story button { font: inherit; color: inherit; background: none; border: 0;
  padding: 1px 4px; text-align: left; cursor: pointer; }
.story button:hover { text-decoration: underline; }
nav { display: flex; flex-wrap: wrap; gap: 6px 8px; padding: 4px 20px 8px;
  align-items: center; }
nav .group { display: flex; flex-wrap: wrap; gap: 4px; align-items: center;
  margin-right: 10px; }
nav .group > span { color: var(--soft); font-size: 12px; margin-right: 2px; }
nav button { font: inherit; font-size: 12.5px; color: var(--ink);
  background: var(--panel); border: 1px solid var(--faint);
  border-radius: 7px; padding: 3px 9px; cursor: pointer; display: flex;
  align-items: center; gap: 6px; min-height: 28px; }
nav button:hover { border-color: var(--soft); }
nav button[aria-pressed=false] { opacity: .45; text-decoration: line-through; }
nav svg { flex: none; }
#lanes { position: relative; margin: 0 20px; border-radius: 10px;
  border: 1px solid var(--faint); background: var(--panel); flex: none;
  overflow: hidden; }
#view { display: block; width: 100%; cursor: grab; }
#view:active { cursor: grabbing; }
#map { display: block; width: 100%; height: 44px; cursor: pointer;
  border-top: 1px solid var(--faint); }
#view, #map { touch-action: pan-y pinch-zoom; }
#playhead { position: absolute; top: 26px; bottom: 44px; width: 2px;
  background: var(--pick); opacity: .6; pointer-events: none; }
#tip { position: absolute; pointer-events: none; max-width: 380px;
  background: var(--panel); border: 1px solid var(--soft);
  border-radius: 8px; padding: 7px 10px; font-size: 12.5px; z-index: 2;
  box-shadow: 0 4px 18px rgba(0,0,0,.18); overflow-wrap: anywhere; }
#tip b, #pick b { font-weight: 650; }
#tip div { color: var(--soft); }
main { display: grid; grid-template-columns: minmax(0,1fr) 340px; gap: 16px;
  padding: 12px 20px 20px; align-items: start; }
.box { border: 1px solid var(--faint); border-radius: 10px;
  background: var(--panel); padding: 10px 12px; }
#list { max-height: 400px; overflow: auto; }
table { border-collapse: collapse; width: 100%; font-size: 12.5px;
  font-variant-numeric: tabular-nums; }
th { text-align: left; font-weight: 600; color: var(--soft);
  position: sticky; top: 0; background: var(--panel); padding: 3px 8px; }
td { padding: 2px 8px; border-top: 1px solid var(--grid);
  vertical-align: top; overflow-wrap: anywhere; }
td:first-child { white-space: nowrap; text-align: right;
  font-family: ui-monospace, "DejaVu Sans Mono", monospace;
  font-size: 12px; }
tbody tr { cursor: pointer; }
tbody tr:hover td { background: var(--grid); }
tr.picked td { background: var(--fault); }
#keys { color: var(--soft); font-size: 12px; margin-top: 12px;
  line-height: 2; }
.away { position: absolute; left: -9999px; width: 1px; height: 1px;
  overflow: hidden; }
@media (max-width: 820px) { main { grid-template-columns: 1fr; }
  header, nav, main { padding-left: 10px; padding-right: 10px; }
  #lanes { margin-left: 10px; margin-right: 10px; } }
@media print { nav, #keys, #map { display: none; } }
]==]
