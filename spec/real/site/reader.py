# SPDX-License-Identifier: MIT
"""reader.py SITE FOLDER TEXT... - searches the site for each text, opens some
pages on a phone and on a desktop, and prints what it has seen as JSON."""

import json
import pathlib
import sys

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "http"))

from browser import Browser  # noqa: E402

PAGES = ["index", "tutorial", "troubles", "reference/metrics",
         "reference/commands/serve", "reference/lua/client"]

site = pathlib.Path(sys.argv[1]).resolve().as_uri()
browser = Browser(sys.argv[2])
seen = {"first": {}, "too_wide": []}

for width, scheme in (360, "dark"), (1366, "light"):
    browser.emulate(width, scheme)
    for page in PAGES:
        browser.open(f"{site}/{page}.html")
        browser.screenshot(f"{page.split('/')[-1]}-{width}")
        if browser.value("document.documentElement.scrollWidth") > width:
            seen["too_wide"].append(page)

browser.open(browser.value("document.forms[0].action") + "?q=backup")
browser.wait("#status", lambda text: "backup" in text)
browser.screenshot("search")
for typed in sys.argv[3:]:
    browser.value("document.querySelector('input').select()")
    browser.call("Input.insertText", text=typed)
    browser.wait("#status", lambda text: f"“{typed}”" in text)
    seen["first"][typed] = browser.value(
        "document.querySelector('#results a')?.getAttribute('href') ?? ''")

seen["complaints"] = [
    event for event in browser.events
    if event["method"] in ("Runtime.exceptionThrown", "Network.loadingFailed")
    or event["params"].get("request", {}).get("url", "").startswith("http")]
browser.close()
print(json.dumps(seen))
