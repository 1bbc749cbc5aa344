// SPDX-License-Identifier: MIT
//
// values.mjs - converts values to and from JSON.

import { randomUUID } from "node:crypto";
import { now } from "./clock.mjs";

const NUMBERS = new Map([["nan", NaN], ["inf", Infinity], ["-inf", -Infinity]]);

// Where the built-in commands have a condition or a value to store. null means
// "no value" there, a condition that is left out is not checked, and a
// selection that is left out selects all.
const DECISIVE = new Map([["set", [[2]]], ["cas", [[2], [3]]],
  ["transact", [[1, "expect", "*"], [1, "set", "*"]]],
  ["purge", [[2, "state"]]], ["revive", [[2, "job"]]],
  ["timers.drop", [[1, "kind"], [1, "key"]]],
  ...["delete", "delete_prefix", "lease.revoke"].map((name) =>
    /** @type {[string, any]} */ ([name, [[2, "expect", "*"]]]))]);

/** Whether JSON uses a map of only this pair for bytes or for a number.
 *  @param {string} key @param {any} item */
function looksSpecial(key, item) {
  if (key !== "$bytes" && key !== "$number") return false;
  if (item instanceof Uint8Array) item = Buffer.from(item).toString();
  if (key === "$number") return NUMBERS.has(item);
  return typeof item === "string" && item.length % 2 === 0
    && !/[^\da-f]/i.test(item);
}

/** Returns what a value of a response stands for. A map that only looks special
 *  has come with its string as bytes.
 *  @param {any} value */
function special(value) {
  if (!value || typeof value !== "object") return value;
  const keys = Object.keys(value), [key] = keys, item = value[key];
  if (keys.length !== 1 || !looksSpecial(key, item)) return value;
  if (typeof item !== "string") return { [key]: item.toString() };
  return key === "$bytes" ? Buffer.from(item, "hex") : NUMBERS.get(item);
}

/** @param {any} value @returns {string} */
export function encode(value) {
  if (value === undefined || value === null) return "null";
  // The first test is five times as fast, but finds whole pairs too.
  if (typeof value === "string" && /[\ud800-\udfff]/.test(value)
      && /\p{Cs}/u.test(value)) {
    throw new TypeError("expected a well-formed string, got half a surrogate"
      + " pair; do not cut a string inside a character");
  }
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
  if (value instanceof Date) return encode(value.toISOString()); // if valid
  if (typeof value.toJSON === "function") return encode(value.toJSON());
  if (Object.prototype.toString.call(value) !== "[object Object]") {
    throw new TypeError(`${String(value)} would not arrive as it is`);
  }
  const pairs = Object.entries(value).filter((pair) => pair[1] !== undefined);
  if (pairs.length === 1 && looksSpecial(...pairs[0])) {
    throw new TypeError(`a map of only ${pairs[0][0]} would not arrive as one`);
  }
  return `{${pairs.map((pair) => pair.map(encode).join(":")).join()}}`;
}

/** Throws if a value has undefined on a path, where "*" is every key.
 *  @param {any} value @param {(string | number)[]} path @param {string} name */
function checkDefined(value, [step, ...rest], name) {
  if (step === undefined || !value || typeof value !== "object") return;
  for (const key of step === "*" ? Object.keys(value) : [step]) {
    const place = `${name}[${JSON.stringify(key)}]`;
    if (key in value && value[key] === undefined) {
      throw new TypeError(`${place}: expected a value, got undefined; write`
        + " null for no value, or leave a condition out");
    }
    checkDefined(value[key], rest, place);
  }
}

/** @param {any} command */
export function encodeCommand(command) {
  for (const path of DECISIVE.get(command?.[0]) ?? []) {
    checkDefined(command, path, command[0]);
  }
  return encode(command);
}

/** Estimates the bytes of an answer, which encode may refuse.
 *  @param {any} answer */
export const sizeOf = (answer) => Buffer.byteLength(JSON.stringify(answer,
  (_, value) => typeof value === "bigint" ? String(value) : value));

/** @param {any} options @param {string[]} names */
export function checkOptions(options, names) {
  if (typeof options === "function") {
    throw new TypeError("expected options, such as {}, before the callback");
  }
  if (!options || typeof options !== "object") {
    throw new TypeError(`expected an object of options, got ${options}`);
  }
  // As with fetch, a controller may stand for { signal }.
  if (options instanceof AbortController && names.includes("signal")) return;
  for (const name in options) {
    if (!names.includes(name)) {
      throw new TypeError(`unknown option ${name}; expected one of`
        + ` ${names.join(", ")}`);
    }
  }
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
