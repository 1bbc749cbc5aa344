# SPDX-License-Identifier: MIT
"""Headless Chromium, controlled through its DevTools pipe."""

import base64
import json
import os
import subprocess
import time

COMMAND = """exec chromium-headless-shell "$@" --disable-dev-shm-usage \
  --disable-gpu --disable-quic --no-first-run --disable-background-networking \
  --disable-component-update --disable-sync --no-proxy-server \
  --ignore-certificate-errors --remote-debugging-pipe --user-data-dir="$0" \
  3<&0 4>&1 < /dev/null > /dev/null 2>&1"""

# Chromium's sandbox does not start for root.
FLAGS = ["--no-sandbox"] if os.geteuid() == 0 else []


class Browser:
    def __init__(self, folder):
        self.process = subprocess.Popen(["sh", "-c", COMMAND, folder, *FLAGS],
                                        stdin=subprocess.PIPE,
                                        stdout=subprocess.PIPE)
        self.unread, self.session, self.events = b"", {}, []
        target = self.call("Target.createTarget", url="about:blank")
        self.session = self.call("Target.attachToTarget", flatten=True,
                                 **target)
        self.call("Network.enable")
        self.call("Runtime.enable")

    def call(self, method, **params):
        self.process.stdin.write(json.dumps({
            "id": 1, "method": method, "params": params, **self.session
        }).encode() + b"\0")
        self.process.stdin.flush()
        while "id" not in (message := self.receive()):
            self.events.append(message)
        assert "result" in message, message
        return message["result"]

    def receive(self):
        while b"\0" not in self.unread:
            more = self.process.stdout.read1()
            assert more, "Chromium has ended"
            self.unread += more
        text, self.unread = self.unread.split(b"\0", 1)
        return json.loads(text)

    def open(self, url):
        """Opens a URL and waits until it has loaded, because Chromium may
        refuse to evaluate expressions while it replaces the document."""
        self.call("Page.enable")
        self.call("Page.setLifecycleEventsEnabled", enabled=True)
        loader = self.call("Page.navigate", url=url)["loaderId"]
        while not any(event["params"].get("name") == "load"
                      and event["params"].get("loaderId") == loader
                      for event in self.events):
            self.events.append(self.receive())

    def value(self, expression):
        return self.call("Runtime.evaluate", expression=expression,
                         returnByValue=True)["result"].get("value")

    def text(self, selector):
        return self.value(f"document.querySelector('{selector}')?.innerText")

    def wait(self, selector, is_right, meanwhile=lambda: None):
        end = time.monotonic() + 60
        while not is_right(text := self.text(selector) or ""):
            assert time.monotonic() < end, self.text("body")
            meanwhile()
            time.sleep(0.02)
        return text

    def press(self, key, code, text=""):
        for kind in ("keyDown", "keyUp"):
            self.call("Input.dispatchKeyEvent", type=kind, key=key, text=text,
                      windowsVirtualKeyCode=code)

    def emulate(self, width, scheme):
        self.call("Emulation.setDeviceMetricsOverride", width=width,
                  height=1300 if width < 600 else 800, deviceScaleFactor=1,
                  mobile=False)
        self.call("Emulation.setEmulatedMedia", features=[
            {"name": "prefers-color-scheme", "value": scheme}])

    def screenshot(self, name):
        """Saves a screenshot if $SPEC_SCREENSHOTS names a folder."""
        if folder := os.environ.get("SPEC_SCREENSHOTS"):
            with open(f"{folder}/{name}.png", "wb") as file:
                file.write(base64.b64decode(
                    self.call("Page.captureScreenshot")["data"]))

    def close(self):
        self.process.communicate()  # Chromium exits when its pipe is closed
