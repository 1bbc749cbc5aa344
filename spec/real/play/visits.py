# SPDX-License-Identifier: MIT
"""visits.py FOLDER VISIT... - makes these visits to luaraft play in one
browser, and prints what each has seen."""

import json
import sys

from visitor import Visitor

LEADER = r"^(\d) becomes the leader"
MARKUP = "<img src=x onerror=alert(1)></script><!--<script>&amp;$title"

HOSTILE_STORY = """local text = [[%s]]
return require "raft".scenario { name = text, members = 3,
  run = function(cluster)
    cluster:note(text .. "\\255")
    cluster:client():propose { "set", "<img>", "<img>" }
    cluster:note(text)
    cluster:sleep "10ms"
    error(text, 0)
  end }""" % MARKUP

HOSTILE_PROGRAM = """local node = ...
node.state.role, node.state["<img>"] = "<img>", "<img src=x>"
node:on("__proto__", function() end)
node:after("send", "20ms", function()
  node:send(node.peers[1], { type = "__proto__", ["<img>"] = "<img>" })
end)"""


def member(page, id, *actions):
    page.click(f'.member[data-member="{id}"]',
               *(f"[data-do={action}]" for action in actions))


def figure_8(page):
    """Solves the challenge with the mouse, then saves and shares it."""
    page.play()
    page.click("[data-key=o]", "[data-challenge=figure_8]")
    seen = {"hidden": page.text(".challenge")}
    page.click(".challenge summary")
    seen["hint"] = page.text(".challenge")
    s1 = page.until(r"^(\d) commits")
    s2 = s1 % 5 + 1
    member(page, s1, "isolate")
    page.click(f'[data-key="l {s2}"]', ".command button")
    page.until(f"^{s1} hears that {s2} has stored entry 3")
    member(page, s1, "crash")
    member(page, s2, "crash")
    s5 = page.until(LEADER)
    member(page, s5, "isolate")
    for _ in range(2):
        page.until(f"^The append from {s5} .* is lost")
    member(page, s5, "crash")
    page.click("[data-do=heal]")
    member(page, s1, "start")
    member(page, s2, "start")
    page.until(LEADER)
    s3 = page.until(r"^(\d) appends entry 3 ")
    page.until(f"^{s3} has synced")
    member(page, s1, "crash")
    member(page, s2, "crash")
    seen["before"] = [page.logs()[id][2] for id in (s1, s2, s3, s5)]
    member(page, s5, "start")
    page.until("^Solved")
    page.screenshot("solved")
    seen["after"] = [page.logs()[id][2] for id in (s3, s5)]
    seen["solved"] = page.text(".challenge h2")
    seen["saved"] = str(page.download(lambda: page.click("[data-key=s]"),
                                      "play.lua"))
    shared = page.download(lambda: page.click("[data-key=S]"), "play.html")
    seen["live"] = last_moments(page)
    page.stop()
    page.keys("End", "ArrowRight")
    seen["gone"] = page.text(".status")
    seen["origins"] = [url == page.url.split("/?")[0] for url in page.origins()
                       if not url.startswith("blob:")]
    seen["has_token"] = page.url.split("=")[1] in shared.read_text()
    page.events.clear()
    page.visit(shared.as_uri())
    seen["shared"] = last_moments(page)
    seen["shared_origins"] = page.origins()
    page.keys("1")
    seen["shared_actions"] = page.all("[data-do]")
    return seen


def last_moments(page):
    page.keys("Escape", "End", "ArrowLeft", "ArrowLeft")
    return page.all(":is(.logs, .events, .sentence, .member[data-role]) *",
                    "e.getAttribute('class') + ' ' + e.textContent")


def keyboard(page):
    page.play("--members", "3")
    leader = page.until(r"^(\d) commits entry 4")  # the last of a new cluster
    other, seen = str(leader % 3 + 1), {}

    def role(*keys):
        page.keys(*keys)
        return page.roles()[int(other)]

    def cuts(*keys):
        page.keys(*keys)
        return len(page.all(".link.cut"))

    seen["roles"] = [role(other, "p"), role("p"), role("c")]
    page.keys("c", "r")
    seen["restart"] = page.text(".events")
    seen["cuts"] = [cuts("i"), cuts("i"), cuts("l", str(leader)), cuts("h")]
    page.keys("k", "f")
    seen["link"] = page.text(".choice")
    page.keys("h", "/")
    page.type("set colour red")
    page.keys("Enter", "Escape")
    page.until("appends “set colour red”")
    page.keys("m")
    seen["message"] = page.text(".choice")
    page.keys("w")
    seen["delayed"] = page.text(".sentence")
    page.keys("x")
    seen["dropped"] = page.text(".sentence")
    seen["lost"] = page.text(".choice dl")
    page.keys("v", "Tab", "Tab", "Tab", "Tab", "l", "Tab", "Tab", "Enter")
    page.until("answer|done|learner")
    page.keys(str(leader))
    seen["members"] = page.text(".choice")
    page.keys("e")
    seen["entry"] = page.text(".choice")
    end = page.text(".transport time")
    page.keys("Home", *["ArrowRight"] * 4)
    seen["past"] = page.text(".status")
    page.keys(other, "c", "End")
    seen["ends"] = [end, page.text(".transport time")]
    seen["reigns"] = page.all(".reign")
    page.keys("q", "+", "?")
    seen["modes"] = [page.all("[data-key=q]", "e.ariaPressed")[0],
                     page.all(".speed", "e.value")[0],
                     page.all("dialog[open] h2")[0]]
    return seen


def motion(page):
    """Lets the cluster play, drags the time line, and acts in the past."""
    page.screen(1280, 720, motion="no-preference")
    page.play("--members", "3",
              first='require("raft.internal.learn.play.requests")'
                    '.limits.seconds = 0')
    page.screen(1280, 720)
    page.value("clusterView.player.speed = 16")
    page.wait(".ring", lambda _: "leader" in page.roles().values())
    page.keys(" ")
    x, y = page.value("""(box => [box.x, box.y + 9])(document
      .querySelector(".timeline").getBoundingClientRect())""")
    page.mouse("Pressed", x + 300, y)
    page.mouse("Moved", x + 50, y)
    page.mouse("Released", x + 50, y)
    seen = {"dragged": list(page.roles().values())}
    page.value("""new MutationObserver(() => {
      window.sawProgress ||= Boolean(document.querySelector("progress"));
    }).observe(document.body, { childList: true, subtree: true }) && 0""")
    page.keys("1", "c")
    seen["progress"] = [page.value("sawProgress"), page.all("progress")]
    seen["crashed"] = page.roles()[1]
    page.value("""clusterView.player.playback.setup = {
      ...clusterView.player.playback.setup,
      bugs: [{ name: "absent", text: "not in this build" }] };
      clusterView.draw()""")
    page.click("[data-key=u]", "[data-bug=absent]")
    seen["bug"] = page.text(".status")
    page.click("[data-key=o]", "[data-story=figure_8]")
    page.keys("n", "n", "n", "n", "b")
    seen["step"] = page.text(".above")
    seen["copies"] = sorted(log[6] for log in page.logs().values() if log[6:])
    seen["overflows"] = []
    for width, height in ((1280, 720), (1440, 900), (400, 800)):
        page.screen(width, height)
        wide, tall = page.value("(e => [e.scrollWidth, e.scrollHeight])"
                                "(document.documentElement)")
        if wide > width or tall > height and width > 400:
            seen["overflows"].append(width)
    page.screen(1280, 720)
    return seen


# Whether nothing covers or clips an element, at its top and at its bottom.
IN_VIEW = """(box => e.scrollHeight <= e.clientHeight + 1
  && [box.top + 3, box.bottom - 3].every(y => e.contains(
    document.elementFromPoint(box.x + box.width / 2, y))))
  (e.getBoundingClientRect())"""


def narrow(page):
    """Steps through a story on a phone, and then makes a mistake."""
    page.screen(400, 800)
    page.play("figure_8")
    seen = {"steps": [], "in_view": []}
    for _ in range(6):
        page.keys("n")
        seen["steps"].append(page.text(".sentence"))
        seen["in_view"] += page.all(".sentence, .ring, [data-key=n]", IN_VIEW)
    page.value("clusterView.player.isPlaying = true;"
               "clusterView.act({ do: 'command', text: '[1' })")
    page.wait(".status", lambda text: "invalid JSON" in text)
    seen["plays_on"] = page.value("clusterView.player.isPlaying")
    page.keys(" ", "1")
    page.value("clusterView.act({ do: 'command', text: '[1' })")
    page.idle()
    seen["in_view"] += page.all(".status.error, [data-key=c]", IN_VIEW)
    page.play("figure_8")
    page.keys("n", "n", "2", "c")
    seen["left"] = [page.text(".sentence")]
    page.keys("ArrowLeft")
    seen["left"].append(page.text(".sentence"))
    page.screen(1280, 720)
    return seen


def hostile(page):
    story, program = page.folder / "story.lua", page.folder / "program.lua"
    story.write_text(HOSTILE_STORY)
    program.write_text(HOSTILE_PROGRAM)
    seen = {"markup": MARKUP, "images": 0}

    def look():
        seen["images"] += page.value("document.images.length")
        return page.text("body")

    page.play(story)
    seen["opens"] = page.all(".sentence.violation")
    page.keys("End")
    seen["violation"] = page.text(".sentence.violation")
    seen["clock"] = [page.text(".transport time"),
                     page.value("clusterView.player.t")]
    seen["live"] = look()
    page.visit(page.download(lambda: page.keys("S"), "play.html").as_uri())
    seen["shared"] = look()
    seen["title"] = page.value("document.title")
    page.play(program, "--members", "2")
    page.until("__proto__")
    page.keys("m")
    seen["program"] = look()
    return seen


if __name__ == "__main__":
    with Visitor(sys.argv[1]) as visitor:
        visits = {}
        for visit in sys.argv[2:]:
            visits[visit] = globals()[visit](visitor)
            visits[visit]["complaints"] = visitor.complaints()
            visitor.events.clear()
    print(json.dumps(visits))
