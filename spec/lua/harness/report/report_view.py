# SPDX-License-Identifier: MIT
"""Opens each URL of the standard input, all in one browser. Prints a line of
JSON for each: the document, and the messages of the console."""

import json
import sys

from browser import Browser

MESSAGES = ("Log.entryAdded", "Runtime.consoleAPICalled",
            "Runtime.exceptionThrown")

browser = Browser(sys.argv[1])
browser.call("Log.enable")
browser.call("Emulation.setDeviceMetricsOverride", width=1300, height=900,
             deviceScaleFactor=1, mobile=False)
for url in sys.stdin:
    browser.events.clear()
    browser.open(url.strip())
    # The next frame draws what the page has left pending.
    browser.call("Runtime.evaluate", awaitPromise=True,
                 expression="new Promise(requestAnimationFrame)")
    dom = browser.value("document.documentElement.outerHTML")
    messages = [json.dumps(event["params"]) for event in browser.events
                if event["method"] in MESSAGES]
    print(json.dumps({"dom": dom, "messages": messages}), flush=True)
browser.close()
