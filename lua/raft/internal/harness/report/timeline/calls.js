// SPDX-License-Identifier: MIT
//
// calls.js - joins the charts of report/calls.lua with the lanes. A bar below
// each chart marks the time that the lanes show, and a click moves the lanes.

/* global view, viewWidth, place, canvas */
/* exported markCharts */

/* A chart joins the periods in which clients called, each as [from, to]. */
const CHARTS = Array.from(document.querySelectorAll("svg.chart"), svg => ({
  svg, periods: JSON.parse(svg.dataset.periods),
  left: Number(svg.dataset.left), right: Number(svg.dataset.right) }));
const chartedBefore = (c, t) => c.periods.reduce(
  (sum, [from, to]) => sum + Math.max(0, Math.min(t, to) - from), 0);
function markCharts() {
  for (const c of CHARTS) {
    const x = t => c.left + (c.right - c.left)
      * chartedBefore(c, t) / chartedBefore(c, Infinity);
    const bar = c.svg.querySelector(".seen");
    bar.setAttribute("x", x(view.from));
    bar.setAttribute("width", Math.max(2, x(view.to) - x(view.from)));
  }
}
for (const c of CHARTS) {
  c.svg.addEventListener("click", e => {
    const box = c.svg.getBoundingClientRect();
    const length = chartedBefore(c, Infinity);
    const x = (e.clientX - box.left) / box.width * c.svg.viewBox.baseVal.width;
    const charted = (x - c.left) / (c.right - c.left) * length;
    const [start] = c.periods.findLast(
      ([from]) => chartedBefore(c, from) <= charted) || c.periods[0];
    const t = start + charted - chartedBefore(c, start);
    place(t, .5, Math.min(viewWidth(), length / 10));
    canvas.scrollIntoView({ block: "nearest" });
  });
}
