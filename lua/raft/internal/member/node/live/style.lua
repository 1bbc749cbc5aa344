-- SPDX-License-Identifier: MIT
--
-- style.lua - the style sheet of a member's status page. No information is
-- conveyed by colour alone.

return [[
:root {
  color-scheme: light dark;
  --page: #f5f6f8; --card: #fff; --line: #d8dce3; --text: #1b1f27;
  --note: #586070; --link: #1757c2;
  --good: #146c36; --warn: #8a5300; --error: #b3202c;
}
@media (prefers-color-scheme: dark) {
  :root {
    --page: #12151a; --card: #1c2028; --line: #353c49; --text: #e7eaf0;
    --note: #a3acbb; --link: #85b4ff;
    --good: #62d48c; --warn: #f0b64f; --error: #ff9097;
  }
}
* { box-sizing: border-box; }
body {
  max-width: 72rem; margin: 0 auto; padding: 1rem;
  font: 0.95rem/1.4 system-ui, sans-serif; font-variant-numeric: tabular-nums;
  background: var(--page); color: var(--text);
}
h1, p, li, tbody th { overflow-wrap: anywhere; }
h1, p { margin: 0; }
h1 { font-size: 1.5rem; }
h2 { font-size: 1.05rem; margin: 1.5rem 0 0.5rem; }
header, nav { display: flex; gap: 0.5rem 1rem; align-items: center; }
header { justify-content: space-between; flex-wrap: wrap; }
a { color: var(--link); padding: 0.4rem 0; }
button { font: inherit; color: inherit; padding: 0.4rem; min-width: 6rem; }
:focus-visible { outline: 3px solid var(--link); outline-offset: 2px; }
button, #summary, .tiles > div, table, ol {
  background: var(--card); border: 1px solid var(--line); border-radius: 6px;
}
#summary {
  margin: 1rem 0; padding: 0.7rem 0.9rem; font-weight: 600;
  border-left: 6px solid currentColor;
}
#others { flex-wrap: wrap; margin-bottom: 1rem; overflow-wrap: anywhere; }
#others[hidden] { display: none; }
.note, small, time, thead th, .tiles h2, td::before {
  color: var(--note); font-size: 0.85rem; font-weight: 400;
}
small { display: block; }
.good { color: var(--good); }
.warn { color: var(--warn); }
.error { color: var(--error); }
.outdated { filter: grayscale(1); color: var(--note); }

.tiles {
  display: grid; grid-template-columns: repeat(4, 1fr); gap: 0 0.75rem;
}
.tiles > div {
  display: grid; grid-template-rows: subgrid; grid-row: span 4; gap: 0;
  padding: 0.7rem 0.9rem;
}
.tiles h2 { margin: 0; }
.figure { font-size: clamp(1.1rem, 4.5vw, 1.6rem); font-weight: 600; }
svg {
  display: block; width: 100%; height: 2.2rem; margin-top: 0.3rem;
  overflow: visible; background: var(--page);
  border-bottom: 1px solid var(--line);
}
path {
  fill: none; stroke: var(--link); stroke-width: 2; stroke-linecap: round;
  stroke-linejoin: round; vector-effect: non-scaling-stroke;
}

table { width: 100%; border-spacing: 0; }
thead th { width: 9%; }
thead th:nth-child(-n+2) { width: 18%; }
thead th:nth-child(4), thead th:nth-child(5) { width: 14%; }
th, td { padding: 0.5rem 0.9rem; text-align: left; vertical-align: top; }
tr > :nth-child(n+3) { text-align: right; white-space: nowrap; }
tbody tr > *, li + li { border-top: 1px solid var(--line); }
td:nth-child(2) { font-weight: 600; }
ol { list-style: none; margin: 0; padding: 0; }
li {
  display: grid; grid-template-columns: 11rem 8rem 1fr; gap: 0 0.5rem;
  padding: 0.35rem 0.9rem; font-size: 0.85rem;
}

@media (max-width: 56rem) {
  .tiles { grid-template-columns: 1fr 1fr; }
  .tiles > :nth-child(n+3) { margin-top: 0.75rem; }
  /* Screen readers still need these, to count the columns. */
  thead, .empty {
    position: absolute; width: 1px; overflow: hidden; opacity: 0;
  }
  tbody tr {
    display: grid; grid-template-columns: repeat(auto-fill, minmax(15rem, 1fr));
    padding: 0.5rem 0;
  }
  tbody tr + tr { border-top: 1px solid var(--line); }
  tbody tr > * { border: 0; padding: 0.1rem 0.9rem; }
  tbody th { grid-column: 1 / -1; }
  td { display: flex; flex-wrap: wrap; justify-content: end; }
  td small { margin-left: 0.4rem; align-self: center; }
  td small:empty { display: none; }
  td::before { content: attr(data-label) / ""; margin-right: auto; }
  li { grid-template-columns: auto 1fr; }
  li code { grid-column: span 2; }
}
]]
