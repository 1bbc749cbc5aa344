// SPDX-License-Identifier: MIT
//
// values.mjs - converts values to and from JSON.

import { randomUUID } from "node:crypto";
import { now } from "./clock.mjs";

const NUMBERS = new Map([["nan", NaN], ["inf", Infinity], ["-inf", -Infinity]]);

/** Returns the bytes or number that a map stands for, or else the value.
 *  @param {any} value */
function special(value) {
  if (!value || typeof value !== "object" || Object.keys(value).length !== 1) {
    return value;
  }
  const digits = value.$bytes;
  if (typeof digits === "string" && digits.length % 2 === 0
      && !/[^\da-f]/i.test(digits)) {
    return Buffer.from(digits, "hex");
  }
  return NUMBERS.has(value.$number) ? NUMBERS.get(value.$number) : value;
}

/** @param {any} value @returns {string} */
export function encode(value) {
  if (value === undefined || value === null) return "null";
  if (typeof value === "string" || typeof value === "boolean") {
    return JSON.stringify(value);
  }
  if (typeof value === "bigint" || Number.isSafeInteger(value)) {
    return String(value);
  }
  if (typeof value === "number") {
    for (const [name, number] of NUMBERS) {
      if (Object.is(value, number)) return `{"$number":"${name}"}`;
    }
    return value.toExponential();
  }
  if (value instanceof Uint8Array) {
    return `{"$bytes":"${Buffer.from(value).toString("hex")}"}`;
  }
  if (Array.isArray(value)) return `[${[...value].map(encode).join()}]`;
  if (typeof value.toJSON === "function") return encode(value.toJSON());
  if (Object.prototype.toString.call(value) !== "[object Object]"
      || special(value) !== value) {
    throw new TypeError(`${String(value)} would not arrive as it is`);
  }
  const pairs = Object.entries(value).filter((pair) => pair[1] !== undefined);
  return `{${pairs.map((pair) => pair.map(encode).join(":")).join()}}`;
}

/** JSON.parse would round large integers, so they pass it as marked strings.
 *  @param {string} text */
export function decode(text) {
  if (!/\d{17}|9\d{15}|"\$/.test(text)) return JSON.parse(text);
  const mark = randomUUID();
  const marked = text.replace(/"[^"\\]*(?:\\.[^"\\]*)*"|[-\d][-+.\de]*/g,
    (token) => /^-?\d+$/.test(token) && !Number.isSafeInteger(Number(token))
      ? `"${mark}${token}"` : token);
  return JSON.parse(marked, (_, value) =>
    typeof value === "string" && value.startsWith(mark)
      ? BigInt(value.slice(mark.length)) : special(value));
}

/** @param {number} ttl */
export function ttlText(ttl) {
  if (!(Number.isFinite(ttl) && ttl >= 10)) {
    throw new RangeError(`ttl: expected 10 milliseconds or more, got ${ttl}`);
  }
  return `${Math.ceil(ttl * 1000)}us`;
}

/** @param {number} ms */
export const duration = (ms) => `${Math.max(1, Math.ceil(ms))}ms`;

/** @param {number} wait */
export function endOf(wait) {
  if (typeof wait !== "number" || Number.isNaN(wait)) {
    throw new TypeError(`wait: expected milliseconds, got ${wait}`);
  }
  return now() + wait;
}
