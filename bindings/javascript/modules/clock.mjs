// SPDX-License-Identifier: MIT
//
// clock.mjs - the clock of all deadlines.

import os from "node:os";
import { performance } from "node:perf_hooks";

const LEAP = 20; // of the wall clock; the host's uptime has steps of 10 ms

/** How far the host's uptime, which counts a suspend, is ahead of the uptime of
 *  the process, which on Linux does not. */
function uptimeLead() {
  try {
    return -1000 * (process.uptime() - os.uptime());
  } catch { // a sandbox may deny it
    return Date.now() - performance.now();
  }
}

const firstLead = uptimeLead();
let wallLead = Date.now() - performance.now(), suspended = 0;

/** Like performance.now, but it keeps running while the host is suspended, as
 *  the clocks of the cluster do. The uptime is slow to read, so it is read only
 *  after a leap of the wall clock, which every suspend causes. */
export function now() {
  const steady = performance.now(), lead = Date.now() - steady;
  if (Math.abs(lead - wallLead) > LEAP) {
    const total = uptimeLead() - firstLead;
    if (total > suspended + LEAP) suspended = total;
    wallLead = lead;
  }
  return steady + suspended;
}
