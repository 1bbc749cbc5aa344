// SPDX-License-Identifier: MIT
//
// calls.js - joins the charts of report/calls.lua with the lanes. A bar below
// each chart marks the time that the lanes show, and a click moves the lanes.

/* global view, setView, canvas */
/* exported markCharts */

const CHARTS = Array.from(document.querySelectorAll("svg.chart"), svg => ({
  svg, from: Number(svg.dataset.from), to: Number(svg.dataset.to),
  left: Number(svg.dataset.left), right: Number(svg.dataset.right) }));
function markCharts() {
  for (const c of CHARTS) {
    const x = t => c.left + (c.right - c.left)
      * Math.max(0, Math.min(1, (t - c.from) / (c.to - c.from)));
    const bar = c.svg.querySelector(".seen");
    bar.setAttribute("x", x(view.from));
    bar.setAttribute("width", Math.max(2, x(view.to) - x(view.from)));
  }
}
for (const c of CHARTS) {
  c.svg.addEventListener("click", e => {
    const box = c.svg.getBoundingClientRect(), part = (c.to - c.from) / 20;
    const x = (e.clientX - box.left) / box.width * c.svg.viewBox.baseVal.width;
    const t = c.from + (x - c.left) / (c.right - c.left) * (c.to - c.from);
    const half = Math.min(view.to - view.from, 2 * part) / 2;
    setView(t - half, t + half);
    canvas.scrollIntoView({ block: "nearest" });
  });
}
