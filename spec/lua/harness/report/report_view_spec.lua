-- SPDX-License-Identifier: MIT
--
-- Tests the HTML report in headless Chromium (installed by scripts/setup): its
-- drawing, its keys and links, and that it makes no network requests. Each spec
-- adds a script to the page to inspect it.

local Cluster = require "spec.real.cluster"
local Simulation = require "raft.internal.harness.sim.simulation"
local culprit = require "raft.internal.harness.scenario.result.culprit"
local json = require "raft.internal.support.json"
local picture = require "raft.internal.harness.scenario.result.picture"
local raft = require "raft"
local report = require "raft.report"
local trace = require "raft.trace"
local whole_file = require "spec.support.whole_file"

local sim = raft.sim

describe("the HTML report in a browser #once #all", function()
  local dir, urls, answers
  local pages = 0

  lazy_setup(function()
    dir = Cluster.folder()
    local status = Cluster.sh "command -v chromium-headless-shell"
    assert(status == 0, "expected chromium-headless-shell: scripts/setup all")
    assert.equal(0, (Cluster.sh("mkfifo " .. dir .. "/answers")))
    urls = assert(io.popen(("PYTHONPATH=spec/real/http timeout 600 python3 -B"
      .. " spec/lua/harness/report/report_view.py %s/profile > %s/answers")
      :format(dir, dir), "w"))
    answers = assert(io.open(dir .. "/answers"))
  end)

  lazy_teardown(function()
    if urls then
      urls:close()
      answers:close()
    end
    os.execute("rm -rf " .. dir)
  end)

  -- Opens the report of 'run' with the URL fragment 'hash', and runs the
  -- JavaScript 'probe', which stores its findings in document.body.dataset. The
  -- script can call later() to draw pending updates immediately, so that no
  -- spec depends on timing.
  -- @return the findings, and the browser's error messages
  local function open(run, probe, hash)
    local _, page = report.html(run)
    local wait = "const later = async () => {"
      .. "paint(); fillList(); writeLink(); };"
      .. "const press = key => document.dispatchEvent("
      .. "new KeyboardEvent('keydown', { key, bubbles: true }));"
      .. "const out = document.body.dataset; (async () => {"
      .. "await later(300);" .. (probe or "") .. "out.fetched = "
      .. "performance.getEntriesByType('resource').length;"
      .. "out.done = 'yes'; })();"
    page = page:gsub("</body>", function()
      return "<script>" .. wait .. "</script></body>"
    end)
    pages = pages + 1 -- a new fragment alone would not load the page again
    local path = whole_file.write(("%s/%d.html"):format(dir, pages), page)
    urls:write("file://", path, hash or "", "\n")
    urls:flush()
    local line = assert(answers:read "*l", "the browser has ended")
    local _, answer = assert(json.decode(line))
    local found, complaints, dom = {}, answer.messages, answer.dom
    for name, value in dom:match("<body(.-)>"):gmatch('data%-(%S-)="(.-)"') do
      found[name] = tonumber(value) or value
    end
    assert.equal("yes", found.done, table.concat(complaints, "\n"))
    return found, complaints, dom
  end

  local function story()
    local cluster = sim.new { seed = 4, members = 3 }
    cluster:start_all()
    local leader, client = cluster:await_leader(), cluster:client()
    client:propose { "set", "x", 1 }
    client:wait()
    cluster:partition({ leader }, cluster:others(leader))
    cluster:run_for(1200 * 1000)
    cluster:heal()
    cluster:run_for(200 * 1000)
    return trace.of(cluster, { title = "a leader is cut off" })
  end

  -- Computes from the trace how many message arrows the report should draw
  -- between two times. The optional function 'wanted' selects the messages.
  local function arrows(run, from, to, wanted)
    local count = 0
    for _, message in ipairs(trace.messages(run)) do
      for _, arrival in ipairs(message.arrivals) do
        if message.sent <= to and arrival.time >= from
           and (not wanted or wanted(message)) then
          count = count + 1
        end
      end
      if message.lost and message.sent >= from and message.sent <= to
         and (not wanted or wanted(message)) then
        count = count + 1
      end
    end
    return count
  end

  it("draws an arrow for each message in view, and complains of nothing",
    function()
      local run = story()
      local found, complaints, dom = open(run, "press('0');await later(300);")
      assert.same({}, complaints)
      assert.is_nil(found.error)
      assert.equal(0, found.fetched)
      local all = arrows(run, found.from, found.to)
      assert.is_true(all > 50)
      assert.same({ all, all }, { found.arrows, found.messages })
      assert.matches("a leader is cut off</h1>", dom, 1, true)
      local rows = select(2, dom:match('id="rows".-</tbody>')
        :gsub("<tr", ""))
      assert.equal(200, rows)
      assert.matches("becomes leader: a majority voted", dom, 1, true)
    end)

  it("shows calls of services, and fits 25 members on a screen", function()
    local program = whole_file.write(dir .. "/asks.lua", [[
      local node = ...
      node:on("request", function(request)
        node:call("lin-tso", { type = "ts" }, function(answer)
          node:reply(request, answer.ts)
        end)
      end)]])
    local run
    raft.scenario { program = program, members = 25, run = function(cluster)
      cluster:client(25):propose { type = "generate" }
      cluster:sleep "50ms"
    end }:run { keep_steps = 500, watch = function(handle)
      run = trace.of(Simulation.of(handle, 25, {}))
    end }
    local found, complaints = open(run, [[
      ctx.fillText = words => { if (/tso/.test(words)) out.drawn = words; };
      press('0'); await later();
      out.listed = byId('outputrows').textContent;
      out.height = lanes[25] - lanes[1];
      out.request = requestOf(D.operations[0]);
      out.members = document.querySelectorAll('.ring .member').length;
      out.links = document.querySelectorAll('.ring .link').length;]])
    assert.same({}, complaints)
    assert.matches("^lin%-tso: ts .* ts_ok ts=0", found.drawn)
    assert.matches("member 25lin-tso: ts", found.listed, 1, true)
    assert.is_true(found.height < 700)
    assert.same({ "generate", 25, 0 },
      { found.request, found.members, found.links })
  end)

  it("browser errors are detected, and external requests are blocked",
    function()
      local found, complaints = open(story(),
        "const image = new Image(); image.src = 'https://127.0.0.1/x.png';"
        .. "document.body.append(image); await later(200);"
        .. "console.error('a complaint of the spec');")
      local text = table.concat(complaints, "\n")
      assert.matches("a complaint of the spec", text, 1, true)
      assert.matches("Content Security Policy", text, 1, true)
      assert.equal("yes", found.ready)
    end)

  it("notes are a list, and lead to their moments; cuts of a log are named",
  function()
    local run = story()
    table.insert(run.records, { number = #run.records + 1, time = 1500000,
      member = 1, term = 2, kind = "raft.truncate", level = "warn",
      fields = { from = 5, last = 6 } })
    run.notes = { { time = 1100000, text = "nobody leads" },
                  { time = 1500000, text = "<b>somebody</b> does" } }
    local found, complaints = open(run, [[
      const list = [...document.querySelectorAll("#story button")];
      out.count = list.length; out.said = list[1].textContent;
      out.from0 = out.from; out.to0 = out.to;
      const said = [], fill = ctx.fillText.bind(ctx);
      ctx.fillText = (what, ...rest) => {
        said.push(what); fill(what, ...rest); };
      await later();
      out.drawn = said.includes("1") && said.includes("nobody leads");
      out.cut = said.includes("\u2702 5");
      press("+"); await later(); list[1].click(); await later();]])
    assert.same({}, complaints)
    assert.same({ "true", "true" }, { found.drawn, found.cut })
    assert.equal(2, found.count)
    assert.equal("&lt;b&gt;somebody&lt;/b&gt; does", found.said)
    assert.is_true(found.from0 < 1100000 and found.to0 > 1500000)
    assert.is_true(found.from > 1100000 and found.from < 1500000)
  end)

  it("opens at the counterexample, and lists its operations", function()
    local run = story()
    local first = run.operations[1]
    run.operations = { first, { client = 2, f = "get", key = "x", result = 7,
      from = first.to + 5000, to = first.to + 6000, outcome = "ok" } }
    run.violation = { name = "x", text = "y", time = run.now }
    local marks = [[
      const said = [...document.querySelectorAll("#marked button")];
      out.said = said.map(b => b.textContent).join("/");]]
    local found, complaints = open(run, marks)
    assert.same({}, complaints)
    assert.equal("", found.said)
    assert.is_true(found.to >= run.now)
    run.operations[2].marked = true
    found, complaints = open(run, marks)
    assert.same({}, complaints)
    assert.equal("client 2: get x → 7", found.said)
    assert.is_true(found.from < first.to + 5000 and found.to > first.to + 6000)
    assert.is_true(found.to < run.now)
  end)

  it("names the member that answered, and the leader of another service",
  function()
    local function record(number, time, member, kind)
      return { number = number, time = time, member = member, term = 0,
        kind = kind, level = "info", fields = {} }
    end
    local run = { nodes = 2, now = 9000, records = { record(1, 1, 1,
      "sim.start"), record(2, 2, 2, "sim.start"), record(3, 4000, 1,
      "sim.kill") }, operations = { { client = 1, f = "get", key = "x",
      result = 7, from = 10, to = 20, outcome = "ok", member = 2 } },
      service = { leaders = { { time = 0, member = 1 },
        { time = 5000, member = 2 } } } }
    local roles = [[out.roles = MEMBERS.map(id => STATES[id].parts.map(p =>
      p.role).join(" ")).join("/"); out.asked = headOf(D.operations[0]);]]
    local found, complaints = open(run, roles)
    assert.same({}, complaints)
    assert.equal("leader down/down running leader", found.roles)
    assert.equal("client 1: get x → 7 (member 2)", found.asked)
    assert.matches("answer of member 2: 7 (get x", report.text(run), 1, true)
    run.service = { leaders = {} }
    assert.equal("running down/down running", open(run, roles).roles)
    run.records[4] = record(4, 6000, 1, "sim.start")
    run.service = { leaders = { { time = 1000, member = 1, leads = true },
      { time = 2000, member = 2, leads = true },
      { time = 4000, member = 1, leads = false } } }
    run.operations[1].result, run.operations[1].is_read = nil, true
    found = open(run, roles .. "out.ends = STATES[1].parts[1].t1;")
    assert.equal("running leader down running/down running leader", found.roles)
    assert.equal(4000, found.ends) -- both lead from 2000 on
    assert.equal("client 1: get x → nil (member 2)", found.asked)
  end)

  it("a run without steps has the logs of its notes and its violation",
  function()
    local run = story()
    local logs = {
      { member = 1, first = 3, last = 5, terms = { 2, 2, 4 }, commit = 4,
        down = false },
      { member = 2, first = 4, last = 4, terms = { 2 }, commit = 0,
        down = true },
      { member = 3, first = 3, last = 1, terms = {}, commit = 1,
        down = false },
    }
    run.notes = { { time = 1100000, text = "before" },
                  { time = 1500000, text = "then", logs = logs } }
    run.violation = { name = "x", text = "y", time = 1600000, logs = logs }
    local found, complaints = open(run, [[
      const rows = part => [...document.querySelectorAll(part + " .log")].map(
        row => [...row.querySelectorAll("[data-term]")].map(box =>
          box.dataset.term + (box.matches(".committed") ? "!" : "")).join(" "));
      out.rows = rows(".logs").join("/"); out.small = rows(".step").join("/");
      out.said = document.querySelector(".sentence").textContent;]])
    assert.same({}, complaints)
    assert.same({ "2! 2! 4/2/", "2! 2! 4/2/" }, { found.rows, found.small })
    assert.equal("Violation: x y", found.said)
  end)

  it("the cluster view has Figure 8's logs on the first screen, and moves with"
    .. " the lanes", function()
    local run
    dofile("scripts/paper/figure_8.lua"):run { seed = 1, keep_steps = 20000,
      watch = function(handle, result)
        run = trace.of(sim.of(handle, result.nodes), { notes = result.notes })
      end }
    local found, complaints = open(run, [[
      const all = selector => [...document.querySelectorAll(selector)];
      out.below = all(".logs, .step svg").filter(logs => {
        const box = logs.getBoundingClientRect();
        return box.bottom > innerHeight || box.right > innerWidth; }).length;
      // From the third step on, the pictures show the entries 3 to 8.
      out.seventh = all(".step").slice(2)
        .map(step => [...step.querySelectorAll(".log")]
        .map(log => log.querySelectorAll("[data-term]")[4]).filter(Boolean)
        .map(box => box.dataset.term).sort().join("")).join(" ");
      out.step = document.querySelector(".above b").textContent;
      const before = byId("playhead").offsetLeft;
      all(".step")[3].click();
      out.moved = byId("playhead").offsetLeft > before;
      pick(R.find(r => r.kind === "raft.truncate"));
      out.cut = document.querySelector(".events").textContent;]])
    assert.same({}, complaints)
    assert.same({ 0, "Step 1 of 6", "true" },
      { found.below, found.step, found.moved })
    assert.matches("^2223 2223 %d+ 22333$", found.seventh)
    assert.matches("^[%d.]+ s%d discards entry 7", found.cut)
  end)

  it("a click in a chart leads to the time after a pause", function()
    local run = { nodes = 1, records = {}, now = 9e9 + 1e6, calls = {} }
    for i = 0, 19 do
      local pauses = math.floor(i / 10)
      local from = pauses * 9e9 + i % 10 * 1e5
      run.calls[i + 1] = { f = "get", from = from, to = from + 1e5,
        outcome = "ok", pauses = pauses }
    end
    run.faults = { { name = "kill", targets = { 1 }, from = 0, to = 1 } }
    local found, complaints = open(run, [[
      const { svg, left, right } = CHARTS[0], box = svg.getBoundingClientRect();
      svg.dispatchEvent(new MouseEvent("click", { clientX: box.left
        + (left + 0.75 * (right - left)) * box.width / 480 }));
      out.middle = (view.from + view.to) / 2;]])
    assert.same({}, complaints)
    assert.near(9e9 + 5e5, tonumber(found.middle), 2e4)
  end)

  it("folds skipped time, says that the run passed, and scrolls", function()
    local run = picture.again("a day", function(watch)
      return require "raft.drive".scenario { machine = "raft.kv", steps = {
        { "propose", { "set", "x", 1 } }, { "sleep", "25h", "leap" },
        { "propose", { "set", "x", 2 } },
      } }:run { seed = 1, keep_steps = 20000, watch = watch }
    end)
    local found, complaints = open(run, [[
      const slider = document.querySelector(".timeline input");
      out.sum = byId("sum").textContent;
      out.verdict = document.querySelector(".verdict").textContent + ", "
        + byId("verdict").textContent;
      out.slider = slider.max;
      slider.value = slider.max - 1000;
      slider.dispatchEvent(new Event("input"));
      out.early = D.to - clusterView.player.t;
      press("0"); await later();
      const [from, to] = D.gaps[0];
      out.share = (X(to) - X(from)) / W;
      out.error_us = Math.abs(T(X(to + 1000)) - to - 1000).toFixed(0);
      out.touch = getComputedStyle(canvas).touchAction;]])
    assert.same({}, complaints)
    assert.matches("^3 members, %d%d?%d?%d?%d?%.%d+ ms and 25 h skipped, ",
      found.sum)
    assert.equal("passed, This run passed.", found.verdict)
    assert.is_true(found.slider < 1e8 and found.share < 0.5)
    assert.near(1000, found.early, 2)
    assert.same({ 0, "pan-y pinch-zoom" }, { found.error_us, found.touch })
  end)

  it("a link leads to its moment, and moving renews the link", function()
    local run = story()
    local found = open(run, "out.link0 = location.hash;"
      .. "out.from0 = out.from; out.to0 = out.to; press('ArrowRight');"
      .. "await later(400); out.link1 = location.hash;",
      "#t=1.3s&w=40ms")
    assert.same({ 1280000, 1320000 }, { found.from0, found.to0 })
    assert.same({ 1286000, 1326000 }, { found.from, found.to })
    assert.equal("#t=1.3s&amp;w=40000us", found.link0)
    assert.equal("#t=1.306s&amp;w=40000us", found.link1)
    assert.equal(arrows(run, 1286000, 1326000), found.arrows)
  end)

  it("keys zoom, select, and filter members and lost messages", function()
    local run = story()
    local found = open(run, [[
      press("0"); await later(200);
      out.wide0 = out.to - out.from; press("+"); await later(200);
      out.wide1 = out.to - out.from; press("0"); await later(200);
      press("2"); await later(200); out.without2 = out.arrows;
      press("2"); press("l"); await later(200); out.lost = out.arrows;
      press("l"); press("Home"); press("n"); await later(200);
      out.first = out.picked; press("n"); press("n"); await later(200);
      out.third = out.picked; press("Escape"); await later(200);
      out.none = out.picked;
      document.querySelector("[data-value=heartbeat]").click();
      await later(200); out.pressed = document.querySelector(
        "[data-value=heartbeat]").getAttribute("aria-pressed");
      out.quiet = out.arrows;]])
    assert.is_true(found.wide1 < found.wide0 * 0.7)
    local from, to = found.from, found.to
    assert.equal(arrows(run, from, to, function(message)
      return message.from ~= 2 and message.to ~= 2
    end), found.without2)
    assert.equal(arrows(run, from, to, function(message)
      return message.lost
    end), found.lost)
    assert.equal("member 1: sim.start life=1", found.first)
    assert.equal("member 3: sim.start life=1", found.third)
    assert.equal("", found.none)
    assert.equal("false", found.pressed)
    assert.equal(arrows(run, from, to, function(message)
      return message.kind ~= "append"
        or not message.text:find("entries=0", 1, true)
    end), found.quiet)
  end)

  it("shows the violation where it happened, faults and operations",
    function()
      local run = story()
      run.violation = { name = "log_matching", time = 1500000,
        text = "the <same> index, other bytes" }
      local found, complaints, dom = open(run, [[
        press("0"); await later(200); press("+"); press("+");
        document.getElementById("bad").click(); await later(300);
        out.seen = out.from < 1500000 && out.to > 1500000;
        out.row = document.getElementById("rows").textContent
          .includes("log_matching: the <same> index, other bytes");
        press("0"); await later(300);
        out.fault = itemsInView().some(i => i[1] === "fault"
          && /^partition [123 ]+\| [123 ]+$/.test(i[3]));
        out.asked = itemsInView().some(i => i[1] === "client 1"
          && i[3].startsWith("set x 1 \u2192 "));]])
      assert.same({}, complaints)
      assert.same({ "true", "true", "true", "true" },
        { found.seen, found.row, found.fault, found.asked })
      assert.matches("the &lt;same&gt; index", dom, 1, true)
    end)

  it("opens at the fault of a tour, and marks its operation's lines", function()
    local run = { nodes = 1, now = 60000000, records = {}, operations = {},
      tour = {} }
    for i, text in ipairs { "took 1007.", "took 10071", "paid 1008", "end" } do
      run.records[i] = { time = i * 10000000, member = 1, kind = "service.log",
        fields = { text = text } }
    end
    for i = 1, 2 do
      run.tour[i] = { row = "row" .. i, fault = "kill", verdict = "lost",
        operation = tostring(1006 + i), from_us = 0, at_us = i * 20000000 }
    end
    for i = 1, 8 do -- two more than a client has rows
      run.operations[i] = { client = 1, f = "busy", from = 19000000,
        to = 21000000, outcome = "ok" }
    end
    culprit.show(run, { violation = { operation = 1 }, history = {
      operations = { { f = "call", input = 1007, call_time = 1000000 } } } })
    assert.equal(22000000, run.focus.to)
    local found, complaints = open(run, [[
      const marked = () => [...document.querySelectorAll(".followed")]
        .map(row => row.lastChild.textContent).join();
      out.first = (view.from + view.to) / 2 + " " + marked();
      let labels = 0;
      ctx.fillText = label => { labels += label.startsWith("busy"); };
      await later();
      out.labels = labels;
      document.querySelectorAll("#tour a")[1].click();
      await later();
      out.second = marked();]])
    assert.same({}, complaints)
    assert.same({ "20000000 took 1007.", 6, "paid 1008" },
      { found.first, found.labels, found.second })
  end)

  it("of 100,000 records draws only what is in view #full", function()
    local cluster = sim.new(sim.mix(sim.profiles.everything, { seed = 5,
      members = 5, keep_traces = 100000, duration_us = 40000000 }))
    cluster:run()
    local run = trace.of(cluster)
    assert.equal(100000, #run.records)
    local found, complaints = open(run, [[
      out.first = out.arrows; press("0"); await later(500);
      out.whole = out.messages; out.wholearrows = out.arrows;
      for (let i = 0; i < 8; i++) press("+");
      await later(500);]])
    assert.same({}, complaints)
    assert.is_true(found.first > 50 and found.first < 400)
    assert.is_true(found.whole > 10000)
    assert.equal(0, found.wholearrows)
    assert.is_true(found.messages > 0 and found.messages < 4000)
    assert.equal(found.messages, found.arrows)
  end)
end)
