// SPDX-License-Identifier: MIT
//
// synonyms.js - the manual's terms for words that readers bring with them.

/* exported SYNONYMS */

const SYNONYMS = new Map(Object.entries({
  authentication: "certificate", authorization: "role", cert: "certificate",
  compaction: "snapshot", datacenter: "zone", docker: "container",
  downgrade: "previous", hardware: "sizing", infinite: "endless",
  k8s: "kubernetes", max: "maximum", mtls: "tls", mutex: "lock",
  node: "member", "node.js": "javascript", nodejs: "javascript",
  pagination: "page", permission: "role", quorum: "majority", ram: "memory",
  region: "zone", reject: "refuse", replica: "member", reproduce: "repeat",
  rollback: "undo", rotate: "renew", schema: "migrate", server: "member",
  ssl: "tls", subscribe: "watch", throughput: "performance",
  typescript: "javascript", validate: "declare",
}));
