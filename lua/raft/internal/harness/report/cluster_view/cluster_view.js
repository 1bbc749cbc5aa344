// SPDX-License-Identifier: MIT
//
// cluster_view.js - puts the parts of the view together, and handles the
// keyboard.
//
// This class shows a recorded playback. The page of luaraft play extends it
// with actions (play/page/live.js).

/* global describeChoice, drawCalls, drawEvents, drawLogs, drawRing,
   drawSentence, drawStates, drawSteps, drawTransport, Playback, h, keyButton,
   LOGS, logsLegend, patch, Player, ringLegend, SPEEDS, textOf */
/* exported ClusterView */

const VIEWING_KEYS = [["Space", "play or pause"],
  ["← →", "one event back or forward"], ["Home End", "the start or the end"],
  ["< >", "back or forward by a twentieth of the run"],
  ["+ −", "faster or slower"], ["n b", "next or previous step of a story"],
  ["1 … 9", "select a member"],
  ["0 k m", "select the next member, link, or message"],
  ["e", "select an entry of the member, from the last"],
  ["[ ]", "earlier or later entries"], ["Esc", "clear the selection"],
  ["q", "show heartbeats and other routine events"], ["d", "light or dark"]];

class ClusterView {
  /**
   * @param {HTMLElement} root the element to fill
   * @param {Playback} playback
   * @param {{onDraw: function}} [options] a function to call after drawing
   */
  constructor(root, playback, options = {}) {
    this.root = root;
    this.options = options;
    this.show(playback);
    this.prefix = ""; // the first of two keys
    this.request = this.lastTick = this.shownStep = 0;
    this.legends = { ring: ringLegend(), logs: logsLegend() };
    root.addEventListener("keydown", event => this.onKey(event));
    root.addEventListener("click", event => {
      // After a click with the mouse, Space plays instead of clicking again.
      if (event.detail && event.target.closest("button, summary")
        && !root.querySelector("dialog[open]")) this.focus();
    });
    for (const type of ["click", "pointerdown", "input", "change"]) {
      root.addEventListener(type, () => this.draw());
    }
  }

  /** The view of the playback that ../cluster_view.lua put into the page. */
  static ofPage(options) {
    const playback =
      JSON.parse(document.getElementById("playback").textContent);
    return new ClusterView(document.getElementById("cluster-view"),
      new Playback(playback), options);
  }

  show(playback) {
    const { speed = 1, showsRoutine = false } = this.player || {};
    this.player = Object.assign(new Player(playback), { speed, showsRoutine });
    this.chosen = null; // { type: "member", "message", "link" or "entry", … }
    this.anchor = 0; // the first index in the logs; 0: follow their ends
  }

  focus() { this.root.focus({ preventScroll: true }); }

  /** The simulator's clock, as in reports and traces. */
  clock(t) {
    return (t / 1e6).toFixed(this.player.playback.delay < 5000 ? 4 : 3) + " s";
  }

  // ---- selecting ----

  choose(choice) {
    if (choice && choice.type === "message") this.player.pause();
    this.chosen = choice;
  }

  chosenClass(choice) {
    const { chosen } = this;
    return chosen && Object.keys(choice).every(k => choice[k] === chosen[k])
      ? " chosen" : "";
  }

  /** Selects the next member, link or message. */
  chooseNext(type) {
    const { player } = this, ids = player.playback.ids();
    if (type === "message") player.pause();
    const choices = {
      member: player.playback.allIds().map(id => ({ type, id })),
      link: ids.flatMap(from => ids.filter(to => to > from)
        .map(to => ({ type, from, to }))),
      message: player.messages().map(({ id }) => ({ type, id })) }[type];
    const now = choices.findIndex(choice => this.chosenClass(choice));
    if (choices.length) this.choose(choices[(now + 1) % choices.length]);
  }

  chooseEarlierEntry() {
    const { type, id, index } = this.chosen || {};
    if (type !== "member" && type !== "entry") return;
    const { base, last } = this.player.moment().member(id);
    const next = index > base + 1 ? index - 1 : last;
    if (next > base) this.choose({ type: "entry", id, index: next });
    if (next < this.firstIndex()) this.anchor = next;
  }

  firstIndex() {
    const logs = this.root.querySelector(".logs");
    return logs ? Number(logs.dataset.first) : 1;
  }

  scrollLogs(by) {
    const moment = this.player.moment();
    const end = Math.max(0, ...[...moment.members.values()].map(m => m.last));
    const first = Math.max(1, this.firstIndex() + by * (LOGS.fewest - 1));
    this.anchor = first + LOGS.fewest > end + 1 ? 0 : first;
  }

  // ---- time ----

  canGrow() { return false; }

  forward() { this.player.forward(); }

  playOrPause() {
    const { player } = this;
    if (player.isPlaying) return player.pause();
    player.settle();
    if (player.isAtEnd() && !this.canGrow()) player.seek(0);
    player.isPlaying = true;
  }

  advance(elapsed) {
    this.player.advance(elapsed);
    if (this.player.isAtEnd() && !this.canGrow()) this.player.pause();
  }

  tick(now) {
    const { player } = this;
    this.request = 0;
    // A hidden tab gets no ticks, and must not jump when it returns.
    if (player.isPlaying || player.goal) {
      this.advance(this.lastTick ? Math.min(100, now - this.lastTick) : 0);
    }
    this.lastTick = now;
    this.draw();
  }

  // ---- keyboard ----

  /** Does what a key without a button stands for. Returns false if nothing. */
  runKey(key) {
    const { player } = this, { playback } = player;
    const faster = by => {
      player.speed = SPEEDS[SPEEDS.indexOf(player.speed) + by] || player.speed;
    };
    const skip = by => player.seekTime(
      Math.round(playback.folds.after(player.t,
        by * playback.folds.between(playback.from, playback.to) / 20)));
    const action = /^[1-9]$/.test(key) && key <= playback.setup.members
      ? () => this.choose({ type: "member", id: Number(key) })
      : { Home: () => player.seek(0), End: () => player.seekTime(playback.to),
        "+": () => faster(1), "=": () => faster(1), "-": () => faster(-1),
        "<": () => skip(-1), ">": () => skip(1),
        0: () => this.chooseNext("member"), k: () => this.chooseNext("link"),
        m: () => this.chooseNext("message"), e: () => this.chooseEarlierEntry(),
        Escape: () => this.choose(null) }[key];
    if (action) action();
    return Boolean(action);
  }

  /** Presses the button whose data-key is the key, or the last two keys. */
  press(key) {
    const buttons = [...this.root.querySelectorAll("[data-key]")];
    const keys = this.prefix + key;
    const button = buttons.find(b => b.dataset.key === keys);
    this.prefix = buttons.some(b => b.dataset.key.startsWith(keys + " "))
      ? keys + " " : "";
    if (button) button.click();
    return Boolean(button || this.prefix) || this.runKey(keys);
  }

  onKey(event) {
    const { target } = event;
    // Remote controls for slides send these two keys.
    const key = { PageDown: "n", PageUp: "b" }[event.key] || event.key;
    const isOwn = target.matches("input[type=text], select") && key !== "Escape"
      || target.matches("button, summary") && key === " ";
    if (this.root.querySelector("dialog[open]") || isOwn) {
      return event.stopPropagation();
    }
    if (event.metaKey || (event.ctrlKey || event.altKey)
      && !event.getModifierState("AltGraph")) return;
    if (key === "Escape") this.focus();
    if (!this.press(key)) return;
    event.preventDefault();
    event.stopPropagation();
    this.draw();
  }

  // ---- drawing ----

  dialog(name, title, ...content) {
    return h("dialog", { class: name, "aria-label": title,
      onclose: () => this.focus() },
    h("div.head", h("h2", title), h("button", { type: "button",
      onclick: event => event.target.closest("dialog").close() }, "Close")),
    content);
  }

  openDialog(name) {
    this.player.pause();
    this.root.querySelector("dialog." + name).showModal();
  }

  keyLists() { return [VIEWING_KEYS]; }

  drawDialogs() {
    const row = ([keys, effect]) => [h("dt", keys.split(" ")
      .map(key => key === "…" ? key : h("kbd", key))), h("dd", effect)];
    return [this.dialog("help", "Keys",
      h("div.lists", this.keyLists().map(list => h("dl", list.map(row)))))];
  }

  drawTools() { return []; }

  drawActions() { return null; }

  drawInvitation() {
    return h("p.soft", "Click a member, a message, a link or an entry.");
  }

  drawChoice() {
    if (!this.chosen) return h("section.card.choice", this.drawInvitation());
    const { title, facts } = describeChoice(this.player, this.chosen);
    return h("section.card.choice",
      h("div.head", title, h("button.plain", { type: "button",
        "aria-label": "Clear the selection", onclick: () => this.choose(null) },
      "×")), this.drawActions(), facts);
  }

  drawSide() {
    const moment = this.player.moment();
    return [this.drawChoice(), moment.calls.length > 0
      && h("section.card", h("h2", "Clients"), drawCalls(moment)),
    this.drawAbout()];
  }

  /** What a story is about; in a shared page, also a challenge's goal. */
  drawAbout() {
    const { about, challenge } = this.player.playback.setup;
    const text = textOf(about || challenge && challenge.goal);
    return text && !this.chosen
      && h("section.card.about", h("h2", "About this run"), h("p", text));
  }

  drawRecords() {
    if (!this.player.playback.isRaft()) {
      return h("section.card.records", h("h2", "States"), drawStates(this));
    }
    const scroll = (label, key, by) =>
      keyButton(label, key, () => this.scrollLogs(by), { class: "plain" });
    return h("section.card.records",
      h("div.head", h("h2", "Logs ", h("small", "a box shows an entry's term")),
        scroll("earlier", "[", -1), scroll("later", "]", 1)),
      drawLogs(this), this.legends.logs);
  }

  drawTop() {
    const flip = () => {
      const { dataset } = document.documentElement;
      dataset.theme = dataset.theme === "dark" ? "light" : "dark";
    };
    const { title, cut, verdict } = this.player.playback.setup;
    return h("div.top", h("h1", textOf(title)),
      verdict && h("b.verdict", { class: verdict }, verdict),
      cut && h("small", "only the end of this long run"), this.drawTools(),
      keyButton("◐", "d", flip, { "aria-label": "Light or dark" }),
      keyButton("Keys", "?", () => this.openDialog("help")));
  }

  /** Draws the cluster view now, and again for as long as it moves. */
  draw() {
    const { player, root } = this;
    patch(root, [this.drawTop(),
      h("div.scene",
        h("section.card.cluster", drawRing(this),
          player.playback.isRaft() && this.legends.ring),
        h("div.middle", this.drawRecords(), drawEvents(this)),
        h("div.side", this.drawSide())),
      drawSentence(this), drawSteps(this), drawTransport(this),
      ...this.drawDialogs()]);
    if (document.activeElement === document.body && this.hadFocus) this.focus();
    this.hadFocus = root.contains(document.activeElement);
    this.revealStep();
    if (!player.isPlaying && !player.goal) this.lastTick = 0;
    else if (!this.request) {
      this.request = requestAnimationFrame(now => this.tick(now));
    }
    if (this.options.onDraw) this.options.onDraw(player.t);
  }

  revealStep() {
    const step = this.player.storyStep();
    const card = this.root.querySelector(".step[aria-current]");
    if (card && step !== this.shownStep) {
      const cards = card.parentNode;
      cards.scrollLeft = card.offsetLeft
        - (cards.clientWidth - card.clientWidth) / 2;
    }
    this.shownStep = step;
  }

  /** Opens a recording at its violation, first step, or first leader. */
  begin() {
    const { player } = this, { playback } = player;
    const reign = playback.reigns.find(({ id }) => id);
    if (playback.violated) player.seek(playback.violated);
    else if (playback.notes.length) player.seek(playback.stepEnd(0));
    else player.seekTime(reign ? reign.t : playback.from);
    this.focus();
    this.draw();
  }
}
