// SPDX-License-Identifier: MIT
//
// Uses the client of odd.lua. tsc fails if an expected error is missing.

import { Client } from "luaraft-client";
import { Api, type EchoAll_ } from "./odd.mjs";

const ODD = 'a"\\\n%s ${name} $list é\u2028';
const ALL: EchoAll_ = { [ODD]: 2, any: [1], class: ODD, flag: false, int: 1,
  list: [1, null], map: { x: 1 }, null: null, number: 0.5, part: 0.5,
  text: "t", ttl: "1s" };

export async function wrong(api: Api) {
  // @ts-expect-error: no such handler
  api.halve(2);
  // @ts-expect-error: a missing argument
  api.half();
  // @ts-expect-error: a wrong type
  api.half("2");
  // @ts-expect-error: the gap would arrive as null
  api.gap(undefined, 1);
  // @ts-expect-error: missing fields
  api.echo({ text: "t" });
  // @ts-expect-error: no such choice
  api.echo({ ...ALL, class: "b" });
  // @ts-expect-error: no such field
  (await api.echo(ALL)).txet;
  // @ts-expect-error: it may be null
  (await api.echo(ALL)).null.length;
  // @ts-expect-error: no such key
  (await api.echo(ALL)).map.z;
  // @ts-expect-error: it may be missing
  (await api.empty()).absent.x;
  // @ts-expect-error: an option of commands
  api.half(2, { key: "k" });
  // @ts-expect-error: a followed answer has its type
  for await (const half of api.follow_half_(2)) half.length;
}

function same(got: unknown, wanted: unknown) {
  const text = JSON.stringify(got);
  if (text !== JSON.stringify(wanted)) throw new Error(text);
}

const EMPTY = { ["__proto__"]: {}, deep: [{}, { a: {} }], list: [] };
const client = new Client();
const api = await new Api(client);
same(await api.echo(ALL), { ...ALL, ttl: 1000000 });
same(await api.empty(), EMPTY);
same(await api.propose_note(), "7nil");
same(await api.propose_note(undefined, null), "7null");
same(await api.gap(null, 1, { wait: 5000 }), null);
same(await api.set(1, undefined, 2), 3);
same(await api.words(1, 2, 3, 4, 5, 6, 7), "1234567");
same(await Promise.all([api.a_b(), api.a_b_(), api.import(), api.then_(),
  api.constructor_()]), ["a_b", "a.b", "import", "then", "constructor"]);
await api.keep({ a: 1 });
const answers = api.follow_kept(), seen = [];
for await (const answer of answers) {
  seen.push(answer);
  if (seen.length === 1) await api.keep({});
  else answers.close();
}
same(seen, [{ a: 1 }, {}]);
await client.close();
console.log("done");
