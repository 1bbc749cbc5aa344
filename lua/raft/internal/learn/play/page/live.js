// SPDX-License-Identifier: MIT
//
// live.js - the cluster view of luaraft play: its playback grows as it plays,
// and actions at the playhead replace the playback's future.

/* global ACTING_KEYS, drawBugMenu, drawCalls, drawChallenge, drawChoiceActions,
   drawClusterActions, drawCommandForm, drawLibrary, drawMembersForm, h,
   keyButton, listOf, Playback, prefersStill, Refusal, Server, ClusterView,
   textOf */

// How far the playback is kept ahead of the playhead, in real milliseconds. An
// action behind the end of the playback costs the server a replay.
const AHEAD_MS = 150;
const MOST_WAITING = 4; // a key that is held down queues no more steps

class LiveView extends ClusterView {
  constructor(root) {
    super(root, new Playback({ title: "luaraft play" }));
    this.isLive = true;
    this.server = new Server(answer => this.receive(answer));
    this.acting = 0; // actions without an answer; the playhead waits for them
    this.ended = this.progress = this.go = undefined;
    this.notice = null; // { text, isError }
  }

  can() { return this.player.playback.setup.can || {}; }

  canGrow() { return !this.ended; }

  /** Adds an answer of the server to the playback. Returns its length. */
  receive(answer) {
    const { setup, keep, frames, to } = answer;
    if (setup) {
      this.show(new Playback(setup));
      document.title = textOf(setup.title) + " - luaraft play";
    }
    const { player } = this, { playback } = player;
    playback.keep(keep);
    playback.append(listOf(frames));
    playback.to = answer.more ? playback.timeAt(playback.frames.length) : to;
    playback.left = answer.left;
    this.ended = answer.ended;
    this.progress = answer.busy;
    this.go = answer.go || this.go || setup && { frame: Infinity, t: Infinity };
    const isWhole = !answer.more && answer.busy === undefined;
    const { frame, t } = isWhole && this.go
      || { frame: player.count, t: player.t };
    if (isWhole && this.go || frame > playback.frames.length
        || t > playback.to) {
      player.place(Math.min(frame, playback.frames.length),
        Math.min(t, playback.to));
    }
    if (isWhole) this.go = undefined;
    this.draw();
    return playback.frames.length;
  }

  /** Queues a job that talks to the server, and shows its failure. */
  run(job) {
    return this.server.enqueue(job).catch(error => {
      if (!(error instanceof Refusal)) this.player.pause();
      this.progress = undefined;
      this.notice = { text: error.message, isError: true };
    }).then(() => this.draw());
  }

  /** Does actions at the playhead. */
  act(...requests) {
    this.player.settle();
    this.notice = null;
    this.acting++;
    this.run(async () => {
      try {
        for (const request of requests) {
          this.player.settle();
          await this.server.ask({ ...request, frame: this.player.count,
            t: Math.floor(this.player.t) });
        }
      } finally {
        this.acting--;
      }
    });
  }

  /** Loads a run. A plain cluster starts to play; all else waits. */
  open(request) {
    this.notice = null;
    this.player.pause();
    this.run(async () => {
      await this.server.ask(request);
      const { player } = this, { playback } = player;
      player.isPlaying = playback.to === playback.from && this.canGrow()
        && !playback.setup.challenge && !prefersStill();
    });
  }

  download(path, advice) {
    this.player.pause();
    this.run(async () => {
      this.notice = { text: advice(await this.server.download(path)) };
    });
  }

  // ---- time ----

  forward() {
    if (this.server.waiting >= MOST_WAITING) return;
    this.player.pause();
    this.run(async () => {
      this.player.settle();
      if (!this.player.nextStop() && this.canGrow()) {
        await this.server.ask({ do: "next", all: this.player.showsRoutine });
      }
      this.player.forward();
    });
  }

  isNearEnd() {
    const { player } = this;
    return !player.nextStop()
      && player.playback.to - player.t <= 2 * AHEAD_MS * player.rate();
  }

  playOrPause() {
    const { player } = this, wasPlaying = player.isPlaying;
    this.notice = null;
    super.playOrPause();
    if (!wasPlaying) return;
    // Stopping at the last frame lets the next action happen in the present.
    const count = player.count;
    this.run(async () => {
      if (!player.isPlaying && player.count === count && this.isNearEnd()) {
        player.seekTime(player.playback.to);
      }
    });
  }

  advance(elapsed) {
    if (this.acting) return;
    super.advance(elapsed);
    const { player } = this;
    const until = Math.ceil(player.t + AHEAD_MS * player.rate());
    if (player.isPlaying && !player.goal && this.canGrow()
      && until > player.playback.to && !this.server.waiting) {
      this.run(() => this.server.ask({ do: "run", until }));
    }
  }

  // ---- drawing ----

  keyLists() { return [...super.keyLists(), ACTING_KEYS]; }

  drawTools() {
    const { bugs, bug, challenge } = this.player.playback.setup;
    return [keyButton("Stories and challenges", "o",
      () => this.openDialog("library")),
    listOf(bugs).length > 0 && !challenge && keyButton(
      bug ? "Bug: " + bug : "Bugs", "u",
      () => this.openDialog("bugs"), { class: bug && "bugged" }),
    keyButton("Save", "s", () => this.download("save", name =>
      `Saved. To replay it: luaraft sim ${name}`),
    { title: "Download a scenario for luaraft sim" }),
    keyButton("Share", "S", () => this.download("share", name =>
      `Saved ${name}. It replays this run in any browser.`),
    { title: "Download a page that replays this run without luaraft" })];
  }

  drawActions() { return drawChoiceActions(this); }

  drawInvitation() {
    return h("p.soft", "Click a member to crash, pause or isolate it, a link to"
      + " cut it, or a message to drop or delay it.");
  }

  drawStatus() {
    const { player, notice } = this, { playback } = player;
    if (this.progress !== undefined) {
      return h("label.status", "Replaying up to this moment…",
        h("progress", { value: this.progress }));
    }
    if (notice) {
      return h("p.status", { class: notice.isError && "error", role: "alert",
        onclick: () => { this.notice = null; } }, notice.text);
    }
    if (player.isAtEnd() && this.ended) {
      return h("p.status", textOf(this.ended), playback.violated > 0
        && " Go back to see how it came about, or to act differently.");
    }
    const isPast = player.count < Math.max(playback.violated,
      ...playback.actions.slice(-1), ...playback.notes.slice(-1))
      || playback.to - player.t > 1e6;
    return isPast
      && h("p.status", "This is the past. Acting here discards what follows.");
  }

  drawSide() {
    return [drawChallenge(this), this.drawChoice(),
      h("section.card", drawCommandForm(this), drawCalls(this.player.moment())),
      drawClusterActions(this), this.drawAbout(), this.drawStatus()];
  }

  drawDialogs() {
    const { setup } = this.player.playback;
    if (this.menusOf !== setup) {
      this.menusOf = setup;
      this.menus = [this.dialog("library", "What to play", drawLibrary(this)),
        this.dialog("bugs", "Known bugs", drawBugMenu(this))];
    }
    return [...super.drawDialogs(), ...this.menus,
      this.dialog("members", "Change the members", drawMembersForm(this))];
  }
}

const clusterView = window.clusterView =
  new LiveView(document.getElementById("cluster-view"));
clusterView.focus();
clusterView.draw();
clusterView.open({ do: "look" });
