// SPDX-License-Identifier: MIT
//
// A client of a luaraft cluster, over HTTP. It needs Node.js 18 and no package.
// The manual is docs/clients/javascript.md. Times are in milliseconds.

export { Client } from "./client.mjs";
export { Failed, Lost, OutcomeUnknown, PositionLost, RaftError,
  Refused } from "./errors.mjs";
export { Hold, Job, Lease, Lock } from "./holds.mjs";
export { Follow, Watch } from "./streams.mjs";
