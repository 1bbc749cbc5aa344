# SPDX-License-Identifier: MIT
"""page.py FOLDER LEADER FOLLOWER PID... - watches the live page of member 2
while members 3, 1 and 2 are killed, and prints what it showed."""

import http.client
import json
import os
import re
import signal
import sys

from browser import Browser

folder, leader, follower, *pids = sys.argv[1:]

# Matches the page once it shows a write rate and the size of a disk. Members
# measure their disks in the background, so the first views may lack the size.
WRITES_AND_DISK = re.compile(r"per second\s+[1-9].*of [\d.]+\s\wiB", re.S)

# The lowest contrast of any text against its background, as in WCAG 2.
CONTRAST = """(() => {
  const light = color => color.match(/[\\d.]+/g).slice(0, 3).map(n => n / 255)
    .map(n => n <= 0.04045 ? n / 12.92 : ((n + 0.055) / 1.055) ** 2.4)
    .reduce((all, n, i) => all + n * [0.2126, 0.7152, 0.0722][i], 0.05);
  const behind = e => getComputedStyle(e).backgroundColor.startsWith("rgba")
    ? behind(e.parentElement) : getComputedStyle(e).backgroundColor;
  return Math.min(...[...document.body.querySelectorAll("*")].map(e => {
    const ratio = light(getComputedStyle(e).color) / light(behind(e));
    return Math.max(ratio, 1 / ratio);
  }));
})()"""

# Saves a cluster view that has every member's status. On a busy computer, some
# views lack a member that answered too slowly.
KEEP_COMPLETE = """Boolean(window.complete
  ??= samples.findLast(view => view.members.every(m => m.status)))"""

# Renders the saved cluster view with failures added and HTML in every text
# field.
TROUBLES = """{
  const view = structuredClone(complete);
  const markup = "<img src=x onerror=alert(1)></script>" + "W".repeat(40);
  view.cluster_name = view.members[2].address = markup;
  view.events[0] = { ...view.events[0], level: "warn", text: markup };
  view.events[1] = { ...view.events[1], level: "error",
                     text: { $bytes: "3c696d673eff" } };
  view.clock_us = samples.at(-1).clock_us;
  view.members[0].status.troubles = [
    { name: "all_commands_fail", severity: "critical",
      text: "27 of 27 recent commands failed, the latest with apply_failed" },
    { name: "snapshot_failed", severity: "warning", text: markup }];
  view.members[0].status.recent_commands = { count: 27, failed: 27 };
  view.members[1].status.troubles = view.members[2].status.troubles = [
    { name: "disk_full", severity: "critical", text: "the disk is full" }];
  view.members[2].status.applied = 123456789012;
  view.members[0].status.members[1].lag = 1234567;
  Object.assign(view.members[0].status.members[2], { match: 0, lag: 7654321 });
  show(view);
}"""

# Renders the view of a host that waits for its peers.
WAITING = """show({ id: 0, address: "host:7101", waiting_for: "b is silent",
  cluster_name: "shop", clock_us: samples.at(-1).clock_us, members: [],
  events: [] })"""

browser = Browser(folder)
seen = {"overflows": [], "contrast": 21, "backgrounds": {}}


def look(state, words):
    seen[state] = browser.wait("body", lambda text: words in text)
    for width, scheme in ((1200, "light"), (320, "dark")):
        browser.emulate(width, scheme)
        if browser.value("document.documentElement.scrollWidth") > width:
            seen["overflows"].append(f"{state} {width}")
        seen["contrast"] = min(seen["contrast"], browser.value(CONTRAST))
        seen["backgrounds"][scheme] = browser.value(
            "getComputedStyle(document.body).backgroundColor")
        browser.screenshot(f"{state}-{scheme}")


def write():
    connection = http.client.HTTPConnection(leader)
    connection.request("POST", "/propose", '["add","n",1]',
                       {"Content-Type": "application/json"})
    connection.getresponse()
    hurry()


def hurry():
    """Updates the page without waiting for its timer."""
    browser.call("Runtime.evaluate", expression="update()", awaitPromise=True)


def kill(member, words):
    os.kill(int(pids[member - 1]), signal.SIGKILL)
    browser.wait("#summary", lambda text: words in text, hurry)


try:
    browser.open(f"http://{follower}/")
    busy = browser.wait("body", WRITES_AND_DISK.search, write)
    browser.wait("body", lambda _: browser.value(KEEP_COMPLETE), hurry)
    look("healthy", "Healthy")
    seen["healthy"] = busy
    seen["roles"] = {}
    for node in browser.call("Accessibility.getFullAXTree")["nodes"]:
        seen["roles"].setdefault(node["role"]["value"], []).append(
            node.get("name", {}).get("value", ""))
    seen["focus"] = []
    for _ in range(3):
        browser.press("Tab", 9)
        seen["focus"].append(browser.value("document.activeElement.innerText"))
    browser.press("Enter", 13, "\r")
    look("paused", "Paused")
    browser.value(TROUBLES)
    look("troubles", "disk full")
    seen["banner"] = browser.value("summary.className")
    seen["images"] = browser.value("document.images.length")
    browser.value(WAITING)
    look("waiting", "no log yet")
    browser.press("Enter", 13, "\r")
    for member, state, words in ((3, "unreachable", "3 is unreachable. One"),
                                 (1, "leaderless", "1 and 3 are unreachable"),
                                 (2, "gone", "2 does not answer")):
        kill(member, words)
        look(state, words)
    seen["links"] = browser.value(
        "[...document.querySelectorAll('#others a')].map(link => link.href)")
finally:
    browser.close()
seen["urls"] = sorted({event["params"]["request"]["url"]
                       for event in browser.events
                       if event["method"] == "Network.requestWillBeSent"})
seen["exceptions"] = [event for event in browser.events
                      if event["method"] == "Runtime.exceptionThrown"]
print(json.dumps(seen))
