// SPDX-License-Identifier: MIT
//
// server.js - the page's requests to luaraft play, one at a time.

/* exported Refusal, Server */

/** The server works, but has refused a request. */
class Refusal extends Error {}

class Server {
  /** 'receive' is called with each answer, and returns the frames it holds. */
  constructor(receive) {
    this.receive = receive;
    this.query = "?token="
      + encodeURIComponent(new URLSearchParams(location.search).get("token"));
    this.take = this.have = 0;
    this.waiting = 0; // jobs that have not ended
    this.queue = Promise.resolve();
  }

  /** Runs an async function after all earlier ones. */
  enqueue(job) {
    this.waiting++;
    const done = this.queue.then(job).finally(() => { this.waiting--; });
    this.queue = done.catch(() => {});
    return done;
  }

  async fetch(path, options) {
    const response = await fetch(path + this.query, options).catch(() => {
      throw new Error("luaraft play does not answer. You can still look at"
        + " the run so far.");
    });
    if (!response.ok) throw new Error(await response.text());
    return response;
  }

  /** Sends a request, and fetches its whole result. Throws if it is refused. */
  async ask(request) {
    const response = await this.fetch("action", { method: "POST",
      headers: { "Content-Type": "application/json" },
      body: JSON.stringify({ ...request, have: this.have, take: this.take }) });
    const answer = await response.json();
    this.take = answer.take;
    this.have = this.receive(answer);
    if (answer.more || "busy" in answer) await this.ask({ do: "look" });
    if (answer.error) throw new Refusal(answer.error);
  }

  /** Downloads "save" or "share". Returns the name of the file. */
  async download(path) {
    const response = await this.fetch(path);
    const named = /filename="([^"]+)"/
      .exec(response.headers.get("Content-Disposition"));
    const link = document.createElement("a");
    link.download = named[1];
    link.href = URL.createObjectURL(await response.blob());
    link.click();
    setTimeout(() => URL.revokeObjectURL(link.href), 60000);
    return link.download;
  }
}
