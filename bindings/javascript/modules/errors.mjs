// SPDX-License-Identifier: MIT
//
// errors.mjs - the errors.

import { PASSING } from "./constants.mjs";

/** The base of this module's errors. */
export class RaftError extends Error {
  /** @param {string} code @param {string} message @param {any} [detail] */
  constructor(code, message, detail = {}) {
    super(message);
    this.name = ERROR_NAMES.get(new.target) ?? new.target.name;
    this.code = code;
    this.detail = detail;
  }
}

/** The service has refused the call, with a code of its own. */
export class Refused extends RaftError {}

/** The events after a watch's position are gone: read the state again. */
export class PositionLost extends Refused {}

/** Nothing was applied; or, with apply_failed, the handler has an error. */
export class Failed extends RaftError {}

/** The command may have been applied. Repeat it only with this key. */
export class OutcomeUnknown extends RaftError {
  /** @param {{code: string, message: string, detail?: any}} error
   *  @param {string} key */
  constructor({ code, message, detail }, key) {
    super(code, message, detail);
    this.key = key;
  }
}

/** A lock or lease has ended before its callback. */
export class Lost extends RaftError {}

/** A minifier renames classes, but not keys. @type {Map<Function, string>} */
const ERROR_NAMES = new Map(Object.entries({ RaftError, Refused, PositionLost,
  Failed, OutcomeUnknown, Lost }).map(([name, kind]) => [kind, name]));

/** @param {any} error */
export function isPassing(error) {
  return (error instanceof Failed || error instanceof OutcomeUnknown)
    && PASSING.includes(error.code);
}

/** Whether a closed index has refused a call, which has had no effect.
 *  @param {any} error */
export const hasMetIndex = (error) => error instanceof Refused
  && error.code === "indexing" && error.detail?.retry_ms !== undefined;
