// SPDX-License-Identifier: MIT
//
// ring.js - draws the members in a ring, their links, and the messages.

/* global h, listOf, shorten, textOf, Moment */
/* exported drawRing, messageName, roleName, termClass, ringLegend */

const RING = { width: 470, height: 456, x: 235, y: 238, radius: 178 };
const MOST_MESSAGES = 80, MOST_LABELS = 10, MOST_LINKED = 15;
const MESSAGE_NAMES = new Map([["pre_vote", "pre-vote?"], ["vote", "vote?"],
  ["pre_vote_result", "pre-vote"], ["vote_result", "vote"],
  ["append_result", "ack"]]);

const termClass = term => term > 0 ? "term" + Math.floor(term) % 8 : "noterm";
const shiftTo = p => `translate(${p.x.toFixed(1)} ${p.y.toFixed(1)})`;

function messageName(message) {
  const name = MESSAGE_NAMES.get(message.kind) || textOf(message.kind);
  if (message.ok !== false) return name;
  return name === "ack" ? "rejected" : "no " + name;
}

function roleName(member, moment) {
  if (member.state === "down") return "down";
  const { voters, outgoing, learners } = moment.authority();
  const has = ids => listOf(ids).includes(member.id);
  let role = textOf(member.role).replace("pre_candidate", "pre-candidate");
  if (role === "follower" && listOf(voters).length
    && !has(voters) && !has(outgoing)) {
    role = has(learners) ? "learner" : "not a member";
  }
  return member.state === "paused" ? ("paused " + role).trim() : role;
}

/** Where each member stands, its radius, and the scale of messages. */
function ringLayout(ids) {
  const places = new Map(), radius = ids.length > 1 ? RING.radius : 0;
  // An even ring has a member at the very bottom, which needs room below.
  const tall = ids.length % 2 && ids.length < 7 ? 1 : 0.9;
  const y = RING.y + (ids.length === 3 ? 24 : tall < 1 ? -10 : 6);
  ids.forEach((id, i) => {
    const angle = 2 * Math.PI * i / ids.length;
    places.set(id, { x: RING.x + radius * Math.sin(angle),
      y: y - radius * tall * Math.cos(angle) });
  });
  return { places, size: Math.max(14, Math.min(35, 215 / ids.length)),
    scale: Math.max(0.45, Math.min(1, 7 / ids.length)) };
}

/** A point between two members, 'aside' to the right of the direct line. */
function between(a, b, part, margin = 0, aside = 0) {
  const length = Math.hypot(b.x - a.x, b.y - a.y) || 1;
  const dx = (b.x - a.x) / length, dy = (b.y - a.y) / length;
  const kept = Math.min(margin, length * 0.4);
  const along = kept + (length - 2 * kept) * part;
  return { x: a.x + dx * along - dy * aside, y: a.y + dy * along + dx * aside,
    angle: Math.atan2(dy, dx) * 180 / Math.PI };
}

function drawLink(view, layout, from, to) {
  const moment = view.player.moment();
  const a = layout.places.get(from), b = layout.places.get(to);
  const there = moment.isCut(from, to), back = moment.isCut(to, from);
  const line = { x1: a.x, y1: a.y, x2: b.x, y2: b.y };
  const choice = { type: "link", from, to };
  // The arrow on a link that is cut one way shows the way that still works.
  const mark = there ? between(b, a, 0.53) : between(a, b, 0.47);
  return h("g.link", { "data-link": from + "-" + to,
    class: (there || back ? "cut" : "") + view.chosenClass(choice),
    onclick: () => view.choose(choice) },
  h("line.reach", { ...line }), h("line.wire", { ...line }),
  (there || back) && h("path", {
    transform: `${shiftTo(mark)} rotate(${mark.angle})`,
    d: there && back ? "M-5-7l4 14M1-7l4 14" : "M-5-6l8 6-8 6" }));
}

/** A large ring has hundreds of links, so it shows only those in use. */
function drawLinks(view, layout, ids) {
  const used = new Set(view.player.messages()
    .flatMap(m => [m.from + "-" + m.to, m.to + "-" + m.from]));
  return ids.map(from => ids.filter(to => to > from
    && (ids.length <= MOST_LINKED || used.has(from + "-" + to)))
    .map(to => drawLink(view, layout, from, to)));
}

function drawTimer(member, t, radius) {
  if (!Array.isArray(member.timer) || member.state === "down") return null;
  const [since, until] = member.timer;
  const left = Math.max(0, Math.min(1, (until - t) / (until - since || 1)));
  return h("g.timer", h("circle.track", { r: radius }),
    h("circle.left", { r: radius, pathLength: 100, transform: "rotate(-90)",
      "stroke-dasharray": (100 * left).toFixed(1) + " 100" }));
}

/** One dot per voter, filled if the candidate has its vote. */
function drawVotes(member, { places, scale }, y) {
  if (!/candidate$/.test(member.role) || member.state === "down") return null;
  const voters = listOf(member.voters).length ? member.voters
    : [...places.keys()];
  return h("g.votes", voters.map((id, i) => h("circle", { r: 4 * scale, cy: y,
    cx: (i - (voters.length - 1) / 2) * 11 * scale,
    class: listOf(member.votes).includes(id) && "granted" })));
}

function drawMember(view, layout, id) {
  const moment = view.player.moment(), member = moment.member(id);
  const place = layout.places.get(id), size = layout.size;
  const leads = member.role === "leader" && member.state !== "down";
  const role = roleName(member, moment), choice = { type: "member", id };
  const first = view.player.playback.setup.names_from;
  const isAbove = place.y < RING.y;
  return h("g.member", { transform: shiftTo(place), "data-member": id,
    "data-role": role, "data-term": member.term,
    class: [termClass(member.term), member.state, leads ? "leads" : "",
      view.player.latest().member === id ? "subject" : "",
      view.chosenClass(choice)].join(" "),
    onclick: () => view.choose(choice) },
  h("circle.halo", { r: size + 13 }),
  h("circle.body", { r: leads ? size + 5 : size }),
  drawTimer(member, view.player.t, size + 5),
  h("g", { transform: `scale(${size / 35})` },
    leads && h("path.crown", { d: "M-11-21l-2-12 7 5 6-8 6 8 7-5-2 12z" }),
    h("text.id", { y: member.term ? 4 : 9 },
      first === undefined ? id : "n" + (id - 1 + first)),
    member.term > 0 && h("text.term", { y: 20 },
      (member.term < 1000 ? "term " : "") + member.term)),
  member.state === "paused" && h("g.badge",
    { transform: shiftTo({ x: size * 0.85, y: -size * 0.7 }) },
    h("circle", { r: 11 }), h("path", { d: "M-3-5v10M3-5v10" })),
  h("text.role", { y: isAbove ? -size - 17 : size + 28 },
    (layout.scale === 1 || role !== "follower") && shorten(role, 16)),
  drawVotes(member, layout, isAbove ? size + 18 : -size - 18));
}

/** The shape of a message: entries are a box, as in the logs. */
function messageShape(message) {
  const entries = listOf(message.entries), last = entries[entries.length - 1];
  if (message.lost) {
    return [h("circle", { r: 11 }),
      h("path.sign", { d: "M-12-12l24 24M12-12l-24 24" })];
  }
  if (last) {
    return [h("g", { class: termClass(last.term) },
      entries.length > 1
        && h("rect", { x: -8, y: -16, width: 24, height: 24, rx: 4 }),
      h("rect", { x: -12, y: -12, width: 24, height: 24, rx: 4 }),
      h("text.sign", { y: 5 }, last.term))];
  }
  if (message.ok !== undefined) {
    return [h("circle", { r: 11 }), h("path.sign",
      { d: message.ok ? "M-5 0l4 4 6-8" : "M-5 0h10" })];
  }
  const asks = message.kind === "vote" || message.kind === "pre_vote";
  return [h("circle", { r: message.quiet ? 7 : 11 }),
    asks && h("text.sign", { y: 5 }, "?")];
}

function messageClass(message) {
  if (message.lost) return "lost";
  const kind = textOf(message.kind);
  return [/^(pre_)?vote/.test(kind) ? "ballot" : "",
    kind.startsWith("pre_") ? "pre" : "", message.quiet ? "quiet" : "",
    message.ok === undefined ? "" : message.ok ? "answer" : "answer no"]
    .join(" ");
}

function messageLabel(message) {
  const entries = listOf(message.entries);
  if (message.lost) return "lost";
  if (message.held) return "delayed";
  if (!entries.length) return shorten(messageName(message), 14);
  return entries.length > 1 ? entries.length + " entries"
    : "entry " + entries[0].index;
}

/** A message that is lost as it is sent still flies a little, to be seen. */
function messagePart(message, player) {
  if (!message.lost) return Moment.progress(message, player.t);
  return message.lostAt > message.sent
    ? Moment.progress(message, message.lostAt)
    : Math.min(0.35, (player.t - message.sent) / player.playback.delay);
}

function drawMessages(view, layout) {
  const shown = view.player.messages().filter(m => layout.places.has(m.from)
    && layout.places.has(m.to)).slice(-MOST_MESSAGES);
  const placed = [];
  for (const message of shown) {
    const spot = aside => between(layout.places.get(message.from),
      layout.places.get(message.to), messagePart(message, view.player),
      layout.size + 30 * layout.scale, aside * layout.scale);
    const isFree = p => placed.every(({ at }) =>
      Math.hypot(at.x - p.x, at.y - p.y) > 17 * layout.scale);
    placed.push({ message,
      at: [6, 26, -14, 46].map(spot).find(isFree) || spot(6) });
  }
  const hasRoom = (at, y) => placed.every(other => other.at === at
    || Math.abs(other.at.x - at.x) > 56 || Math.abs(other.at.y - y) > 24)
    && [...layout.places.values()].every(p =>
      Math.hypot(p.x - at.x, p.y - y) > layout.size + 26);
  return placed.map(({ message, at }) => {
    const choice = { type: "message", id: message.id };
    const side = shown.length <= MOST_LABELS
      && [29, -29].find(by => hasRoom(at, at.y + by));
    // A moving target may be gone before a click ends.
    return h("g.message", { "data-message": message.id,
      transform: `${shiftTo(at)} scale(${layout.scale})`,
      class: messageClass(message) + view.chosenClass(choice),
      onpointerdown: () => view.choose(choice) },
    h("circle.halo", { r: 20 }),
    !message.lost && h("path.nose",
      { transform: `rotate(${at.angle})`, d: "M16-5l8 5-8 5z" }),
    messageShape(message),
    side && h("text.label", { y: side + 4.5 }, messageLabel(message)));
  });
}

/** Members that have never run wait in a corner. */
function drawSpares(view) {
  const playback = view.player.playback, ids = playback.ids();
  const spares = playback.allIds().filter(id => !ids.includes(id));
  return h("g.spares", spares.length > 0 && h("text", { x: 8, y: 14 }, "spare"),
    spares.map((id, i) => h("g.member.down", { "data-member": id,
      transform: shiftTo({ x: 21 + 32 * i, y: 36 }),
      class: view.chosenClass({ type: "member", id }),
      onclick: () => view.choose({ type: "member", id }) },
    h("circle.halo", { r: 17 }), h("circle.body", { r: 13 }),
    h("text", { y: 5 }, id))));
}

function drawRing(view) {
  const ids = view.player.playback.ids(), layout = ringLayout(ids);
  const moment = view.player.moment();
  return h("svg.ring", { viewBox: `0 0 ${RING.width} ${RING.height}`,
    role: "img", "aria-label": ids.map(id => `member ${id}: `
      + roleName(moment.member(id), moment)).join(", ") },
  h("g", drawLinks(view, layout, ids)),
  view.isLive && drawSpares(view),
  h("g", ids.map(id => drawMember(view, layout, id))),
  h("g", drawMessages(view, layout)));
}

function ringLegend() {
  const item = (name, shape) => h("span",
    h("svg", { viewBox: "-14 -14 28 28", "aria-hidden": "true" }, shape), name);
  const sample = (name, message) => item(name,
    h("g.message", { class: messageClass(message) }, messageShape(message)));
  return h("p.legend",
    item("election timer", drawTimer({ timer: [0, 3] }, 1, 10)),
    sample("vote?", { kind: "vote" }),
    sample("yes", { kind: "vote_result", ok: true }),
    sample("no", { kind: "vote_result", ok: false }),
    sample("entries", { kind: "append", entries: [{ term: 1 }] }),
    sample("ack", { kind: "append_result", ok: true }));
}
