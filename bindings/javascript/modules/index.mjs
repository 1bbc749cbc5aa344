// SPDX-License-Identifier: MIT
//
// A client of a luaraft cluster, over HTTP. It needs Node.js 18 and no package.
// The manual is docs/clients/javascript.md. Times are in milliseconds.

export { Client, Hold, Job, Lease, Lock } from "./client.mjs";
export { Failed, Lost, OutcomeUnknown, PositionLost, RaftError,
  Refused } from "./errors.mjs";
export { Follow, Watch } from "./streams.mjs";
