# SPDX-License-Identifier: MIT
"""token_page.py FOLDER URL - prints the members on the live page."""

import json
import sys

from browser import Browser

browser = Browser(sys.argv[1])
try:
    browser.open(sys.argv[2])
    print(json.dumps(browser.wait(
        "#members", lambda text: "leader" in text and "follower" in text)))
finally:
    browser.close()
