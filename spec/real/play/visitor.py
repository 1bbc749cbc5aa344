# SPDX-License-Identifier: MIT
"""Uses the pages of luaraft play as a person does: with mouse and keyboard."""

import base64
import json
import pathlib
import subprocess
import sys
import time

ROOT = pathlib.Path(__file__).resolve().parents[3]
sys.path.insert(0, str(ROOT / "spec/real/http"))

from browser import Browser  # noqa: E402

CODES = {"Tab": 9, "Enter": 13, "Escape": 27, " ": 32, "End": 35, "Home": 36,
         "ArrowLeft": 37, "ArrowRight": 39, "ArrowDown": 40}

# Finds a point at which a click reaches the element.
POINT = """(selector => {
  const target = document.querySelector(selector);
  target.scrollIntoView({ block: "nearest", inline: "nearest" });
  const box = target.getBoundingClientRect(), parts = [.5, .4, .6, .3, .7];
  return parts.flatMap(x => parts.map(y =>
    [box.x + x * box.width, box.y + y * box.height]))
    .find(point => target.contains(document.elementFromPoint(...point)));
})(%s)"""

IDLE = """new Promise(resolve => {
  const check = () => clusterView.player.goal
    || clusterView.server && clusterView.server.waiting
    ? setTimeout(check, 2) : resolve();
  check();
})"""

# Presses the button for one event forward until the sentence matches.
# Only the last event is drawn, because drawing is slow.
UNTIL = """(async pattern => {
  let found;
  clusterView.draw = () => {};
  for (let i = 0; i < 500 && !found; i++) {
    document.querySelector("[data-key=ArrowRight]").click();
    await %s;
    const { text, solved } =
      clusterView.player.playback.frames[clusterView.player.count - 1];
    found = `${solved ? "Solved " : ""}${text}`.match(pattern);
  }
  delete clusterView.draw;
  clusterView.draw();
  clusterView.focus();
  if (!found) throw new Error(document.querySelector(".events").innerText);
  return found;
})(%%s)""" % IDLE


class Visitor(Browser):
    def __init__(self, folder):
        super().__init__(f"{folder}/browser")
        self.folder, self.server = pathlib.Path(folder), None
        self.call("Browser.setDownloadBehavior", behavior="allow",
                  downloadPath=str(self.folder))
        self.screen(1280, 720)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.stop()
        self.close()

    def screen(self, width, height, scheme="light", motion="reduce", scale=1):
        """With reduced motion, nothing plays until a key says so."""
        self.call("Emulation.setDeviceMetricsOverride", width=width,
                  height=height, deviceScaleFactor=scale, mobile=False)
        self.call("Emulation.setEmulatedMedia", features=[
            {"name": "prefers-color-scheme", "value": scheme},
            {"name": "prefers-reduced-motion", "value": motion}])

    def play(self, *arguments, first=""):
        """Runs the Lua code 'first' and luaraft play, and opens its page."""
        self.stop()
        self.server = subprocess.Popen(
            [ROOT / "scripts/lua", "-e", first, ROOT / "scripts/luaraft",
             "play", "--no-open", *arguments],
            stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
        self.url = self.server.stdout.readline().strip()
        assert self.url.startswith("http://127.0.0.1:"), self.url
        self.visit(self.url)

    def stop(self):
        if self.server:
            self.server.terminate()
            self.server.communicate()
            self.server = None

    def visit(self, url):
        self.open(url)
        self.idle()

    def value(self, expression):
        answer = self.call("Runtime.evaluate", expression=expression,
                           returnByValue=True, awaitPromise=True)
        assert "exceptionDetails" not in answer, (expression, answer["result"])
        return answer["result"].get("value")

    def idle(self):
        self.value(IDLE)

    def all(self, selector, what="e.textContent"):
        return self.value(f"[...document.querySelectorAll("
                          f"{json.dumps(selector)})].map(e => {what})")

    def mouse(self, kind, x, y):
        self.call("Input.dispatchMouseEvent", type="mouse" + kind, x=x, y=y,
                  button="left", clickCount=1)

    def click(self, *selectors):
        for selector in selectors:
            point = self.value(POINT % json.dumps(selector))
            assert point, f"{selector} is covered"
            self.mouse("Pressed", *point)
            self.mouse("Released", *point)
            self.idle()

    def keys(self, *keys):
        for key in keys:
            text = "\r" if key == "Enter" else key if len(key) == 1 else ""
            self.press(key, CODES.get(key, 0), text)
            self.idle()

    def until(self, pattern):
        """Steps to a sentence. Returns the number that 'pattern' captures."""
        found = self.value(UNTIL % json.dumps(pattern))
        return int(found[1]) if found[1:] else None

    def type(self, text):
        """Replaces the text of the field that has the focus."""
        self.value("document.activeElement.select()")
        self.call("Input.insertText", text=text)

    def download(self, press, pattern):
        """Calls 'press', and returns the file that it downloads."""
        for old in self.folder.glob(pattern):
            old.unlink()
        press()
        end = time.monotonic() + 60
        while not (found := [path for path in self.folder.glob(pattern)
                             if path.stat().st_size]):
            assert time.monotonic() < end, self.text(".status")
            time.sleep(0.02)
        return found[0]

    def roles(self):
        return {int(id): role for id, role in self.all(
            ".member[data-role]", "[e.dataset.member, e.dataset.role]")}

    def logs(self):
        """The terms in each member's log, as drawn."""
        return {int(id): terms for id, terms in self.all(
            "[data-log]", "[e.dataset.log, [...e.querySelectorAll("
            "'[data-term]')].map(box => +box.dataset.term)]")}

    def picture(self, path):
        pathlib.Path(path).write_bytes(base64.b64decode(
            self.call("Page.captureScreenshot")["data"]))

    def complaints(self):
        return [event["params"] for event in self.events
                if event["method"] == "Runtime.exceptionThrown"]

    def origins(self):
        """Where the browser has sent requests."""
        urls = [event["params"]["request"]["url"] for event in self.events
                if event["method"] == "Network.requestWillBeSent"]
        return sorted({"/".join(url.split("/")[:3]) for url in urls})
