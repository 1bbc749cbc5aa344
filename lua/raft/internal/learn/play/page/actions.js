// SPDX-License-Identifier: MIT
//
// actions.js - the buttons and forms that act on the cluster.

/* global h, keyButton, listOf, textOf */
/* exported ACTING_KEYS, drawChoiceActions, drawCommandForm, drawMembersForm,
   drawClusterActions */

const ACTING_KEYS = [["c", "crash or start the member"],
  ["r", "restart the member"], ["p", "pause or resume the member"],
  ["i", "isolate or reconnect the member"],
  ["l 1 … 9", "cut or heal its link to another member"],
  ["t z", "make the member leader; take a snapshot"],
  ["x w", "drop the message; make it wait"],
  ["x f g", "cut or heal the link: both ways; one way"],
  ["h", "heal all links"],
  ["/", "type a command"], ["a", "send the command"],
  ["v", "change the members"], ["o", "open a story or a challenge"],
  ["s S", "save a scenario; share a page"]];

const actionButton = (view, label, key, request, props) =>
  keyButton(label, key, () => view.act(request),
    { "data-do": request.do, ...props });

function memberActions(view, { id }) {
  const { playback } = view.player, moment = view.player.moment();
  const { state, role } = moment.member(id), isDown = state === "down";
  const others = playback.ids().filter(other => other !== id);
  const isCut = other => moment.isCut(id, other) || moment.isCut(other, id);
  const button = (label, key, name, disabled) =>
    actionButton(view, label, key, { do: name, member: id }, { disabled });
  return [h("div.buttons",
    isDown ? button("Start", "c", "start") : button("Crash", "c", "crash"),
    button("Restart", "r", "restart", isDown),
    state === "paused" ? button("Resume", "p", "resume")
      : button("Pause", "p", "pause", isDown),
    others.length && others.every(isCut) ? button("Reconnect", "i", "rejoin")
      : button("Isolate", "i", "isolate"),
    view.can().members && [
      button("Make leader", "t", "transfer", isDown || role === "leader"),
      button("Snapshot", "z", "snapshot", isDown)]),
  h("div.links", h("span", "Cut link ", h("kbd", "l")), others.map(to =>
    h("button", { type: "button", "data-key": "l " + to,
      "aria-label": "cut the link to " + to, "aria-pressed": String(isCut(to)),
      onclick: () =>
        view.act({ do: isCut(to) ? "mend" : "cut", from: id, to }) }, to)))];
}

function messageActions(view, { id }) {
  const disabled = !view.player.moment().flying.has(id);
  return h("div.buttons",
    actionButton(view, "Drop", "x", { do: "drop", message: id }, { disabled }),
    actionButton(view, "Delay", "w", { do: "delay", message: id },
      { disabled }));
}

function linkActions(view, { from, to }) {
  const moment = view.player.moment();
  const button = (name, key, isCut, request) => actionButton(view,
    (isCut ? "Heal " : "Cut ") + name, key,
    { do: isCut ? "mend" : "cut", ...request });
  const oneWay = (a, b, key) => button(`${a} → ${b}`, key, moment.isCut(a, b),
    { from: a, to: b, both: false });
  return h("div.buttons", oneWay(from, to, "f"), oneWay(to, from, "g"),
    button("both", "x", moment.isCut(from, to) && moment.isCut(to, from),
      { from, to }));
}

function drawChoiceActions(view) {
  const draw = { member: memberActions, message: messageActions,
    link: linkActions }[view.chosen.type];
  return draw && h("div.actions", draw(view, view.chosen));
}

function drawClusterActions(view) {
  return h("div.buttons",
    actionButton(view, "Heal all links", "h", { do: "heal" },
      { disabled: !view.player.moment().cuts.length }),
    view.can().members
      && keyButton("Members…", "v", () => view.openDialog("members")));
}

/** Sends the command. "set x 1" then becomes "set x 2": entries differ. */
function sendCommand(view, form) {
  const { text, kind, member } = form.elements;
  view.act({ do: "command", text: text.value, kind: kind.value,
    member: Number(member.value) });
  text.value = text.value.replace(/^(set \S+ )(\d{1,9})$/,
    (_, start, number) => start + (Number(number) + 1));
}

/** Turns "set x 1" into "get x" for a read, and back for a write. */
function matchKind({ text, kind }) {
  text.value = kind.value === "write"
    ? text.value.replace(/^get (\S+)$/, "set $1 1")
    : text.value.replace(/^set (\S+) .*$/, "get $1");
}

/** Lists the machine's calls. A click puts one into the form. */
function drawUsages(usages) {
  const choose = ({ elements: { text, kind } }, usage) => {
    text.value = textOf(usage);
    kind.value = "write"; // the server knows which names are queries
  };
  return usages.length > 0 && h("details", h("summary", "Commands and queries"),
    usages.map(usage => h("button.item", { type: "button",
      onclick: event => choose(event.target.form, usage) }, textOf(usage))));
}

function drawCommandForm(view) {
  const { playback } = view.player;
  const option = (value, label) => h("option", { value }, label);
  return h("form.command", { key: playback.setup,
    onsubmit: event => {
      event.preventDefault();
      sendCommand(view, event.target);
    } },
  h("input", { type: "text", name: "text", "aria-label": "command",
    value: textOf(playback.setup.example), autocomplete: "off", "data-key": "/",
    spellcheck: "false", onclick: event => event.target.focus() }),
  keyButton("Send", "a", null, { type: "submit" }),
  h("select", { name: "kind", "aria-label": "kind of call",
    onchange: event => matchKind(event.target.form.elements) },
  ["write", ...listOf(view.can().reads)].map(kind =>
    option(kind, /^(write|read)$/.test(kind) ? kind : kind + " read"))),
  h("select", { name: "member", "aria-label": "receiver" },
    option(0, "to the leader"),
    playback.ids().map(id => option(id, "to " + id))),
  drawUsages(listOf(playback.setup.usages)));
}

/** Starts the spare members that are added, and asks for the change. */
function changeMembers(view, form) {
  const { playback } = view.player;
  const having = part => playback.allIds()
    .filter(id => form.elements["member" + id].value === part);
  const voters = having("voter"), learners = having("learner");
  view.act(...[...voters, ...learners].filter(id => !playback.used.has(id))
    .map(member => ({ do: "start", member })),
  { do: "members", voters, learners });
}

function drawMembersForm(view) {
  const { voters, learners } = view.player.moment().authority();
  const partOf = id => listOf(voters).includes(id) ? "voter"
    : listOf(learners).includes(id) ? "learner" : "not a member";
  return h("form", { method: "dialog", key: [voters, learners].join("/"),
    onsubmit: event => changeMembers(view, event.target) },
  view.player.playback.allIds().map(id => h("label", "Member " + id,
    h("select", { name: "member" + id, value: partOf(id) },
      ["voter", "learner", "not a member"].map(part => h("option", part))))),
  h("button.primary", { type: "submit" }, "Ask the leader"));
}
