// SPDX-License-Identifier: MIT
//
// public_types.mjs FILE: prints the public part of the client's declarations.
// TypeScript exports every @typedef, and every member whose name has a "_".

import fs from "node:fs";
import { createRequire } from "node:module";

const ts = createRequire(import.meta.url)("typescript");

const PUBLIC_TYPES = ["Event", "FollowOptions", "Terms", "WatchOptions"];
const MADE_BY_CLIENT = ["Hold", "Lock", "Lease", "Job", "Watch", "Follow"];

const path = process.argv[2];
const file = ts.createSourceFile(path, fs.readFileSync(path, "utf8"),
  ts.ScriptTarget.Latest, true);

// The declaration already has the types that the tags of its comment give.
function comment(node) {
  const text = node.jsDoc?.at(-1).comment;
  return text ? `/** ${text.replace(/\n\s*/g, "\n *  ")} */\n` : "";
}

function textOf(node) {
  return comment(node) + node.getText().replace(/\n {4}/g, "\n");
}

function printClass(node) {
  const head = file.text.slice(node.getStart(), node.members.pos);
  console.log(`\n${comment(node)}${head}`);
  for (const member of node.members) {
    if (ts.isConstructorDeclaration(member)
        && MADE_BY_CLIENT.includes(node.name.text)) {
      console.log("    protected constructor();");
    } else if (!member.name?.getText().startsWith("_")) {
      console.log(textOf(member).replace(/^/gm, "    "));
    }
  }
  console.log("}");
}

console.log("// SPDX-License-Identifier: MIT\n//\n"
  + "// Written by scripts/javascript --types, from luaraft_client.mjs.");
for (const node of file.statements) {
  if (node.getText().startsWith("export class")) {
    printClass(node);
  } else if (PUBLIC_TYPES.includes(node.name?.text)) {
    console.log(`\n${comment(node)}${node.getText()}`);
  }
}
