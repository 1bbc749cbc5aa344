-- SPDX-License-Identifier: MIT
--
-- Tests the report of a run with another service, also in a browser: its log
-- lines, charts, errors, and the labels of its members.

local Cluster = require "spec.real.cluster"
local Runs = require "spec.real.chaos_runs"
local chaos = require "raft.chaos"
local directory = require "raft.internal.chaos.directory"
local evidence = require "raft.internal.chaos.directory.evidence"
local raft = require "raft"
local service_cluster = require "raft.internal.chaos.external.cluster"

local PROBE = [[<script>
const out = document.body.dataset, labels = [];
const fill = ctx.fillText.bind(ctx);
ctx.fillText = (what, x, y) => { if (x === 14) labels.push(what);
  fill(what, x, y); };
fit(); paint(); fillList();
out.labels = labels.slice(0, 4).join();
out.lines = byId("outputrows").children.length;
out.images = document.images.length;
byId("outputfilter").value = "CAF";
listOutput();
out.found = byId("outputrows").lastChild.lastChild.textContent.length;
const before = view.to - view.from, box = CHARTS[0].svg.getBoundingClientRect();
CHARTS[0].svg.dispatchEvent(new MouseEvent("click",
  { clientX: box.left + box.width / 2 }));
out.zoomed = view.to - view.from < before / 5;
</script></body>]]

local LINE = "caf\\xE9 </script><img src=x>"

describe("the report of another service #once", function()
  local runs, settle, result, late

  lazy_setup(function()
    runs, settle = Runs.new(), service_cluster.SETTLE_US
    service_cluster.SETTLE_US = 0
    Cluster.sh("mkdir " .. runs.dir .. "/run")
    result = chaos.run(raft.scenario { members = 2,
      driver = require "raft.chaos.driver.command" {
        start = [[printf 'caf\351 </script><img src=x>\n'; echo up >&2;]]
          .. " echo >> {dir}/../starts; exec sleep 1000",
        get = "true", set = "test {value} != 3 || { echo no luck; exit 1; }" },
      expect = { acknowledged = "100%" },
      run = function(cluster)
        local function await_starts(count)
          assert(cluster:wait_until(function()
            return #(runs:read "run/starts" or "") == count
          end, "60s"))
        end
        await_starts(2)
        local client = cluster:client { timeout = "60s" }
        for value = 1, 20 do
          client:try("propose", { "set", "x", value })
        end
        cluster:kill(2)
        cluster:restart(2)
        await_starts(3)
      end }, { dir = runs.dir .. "/run", watch = function(handle, own, cluster)
        local run = evidence.collect(handle, own, cluster, { title = "t" })
        assert(directory.write { run = run, result = own, head = "",
          from = runs.dir .. "/run", to = runs.dir .. "/kept" })
        local restart
        for _, record in ipairs((handle:merged())) do
          if record.kind == "sim.start" then
            restart = record
          end
        end
        function handle.merged() -- as if the first records had been dropped
          return { restart }, -math.huge
        end
        handle.with_output = function(_, records) return records end
        late = evidence.collect(handle, own, cluster, { title = "t" })
        handle.merged, handle.with_output = nil, nil
      end })
  end)

  lazy_teardown(function()
    service_cluster.SETTLE_US = settle
    runs:close()
  end)

  it("counts the calls, and fails the expectation", function()
    assert.matches("seed 1: expectation: acknowledged: .*%(19 of 20%).*\n"
      .. "  set: 19 ok, 0 failed, 1 unknown.*\n"
      .. "  error, 1 time: unknown: .*no luck", tostring(result))
  end)

  it("has the log lines in its files", function()
    assert.matches("\t2\t0\tservice.log up\t.*\t2\t0\tsim.kill\t"
      .. ".*\t2\t0\tservice.log up\t", runs:read "kept/all.log")
    assert.matches(LINE, runs:read "kept/trace.txt", 1, true)
    assert.matches("member 1, [^\n]*: up\n", runs:read "kept/summary.txt")
  end)

  it("knows who was down before its first record", function()
    assert.same({ 2 }, late.down)
  end)

  local function browse(shown, probe)
    local file = assert(io.open(runs.dir .. "/page.html", "wb"))
    file:write((select(2, assert(shown:page())):gsub("</body>", probe)))
    file:close()
    local status, dom = Cluster.sh(("cd %s && timeout 100"
      .. " chromium-headless-shell --no-sandbox --disable-dev-shm-usage"
      .. " --disable-background-networking --user-data-dir=profile"
      .. " --window-size=1300,900 --dump-dom file://$PWD/page.html 2> log")
      :format(runs.dir))
    assert.equal(0, status)
    local found = {}
    for name, value in dom:match("<body(.-)>"):gmatch('data%-(%S-)="(.-)"') do
      found[name] = tonumber(value) or value
    end
    assert.is_nil(found.error)
    return found
  end

  it("opens at a forbidden line, among many others #all", function()
    Cluster.sh("mkdir " .. runs.dir .. "/loud")
    local failed = chaos.run(raft.scenario { members = 1,
      driver = { name = "loud", call = function() end,
        never_prints = { "^panic" }, ready = function() return true end,
        start = function()
          return { "sh", "-c", "seq 600 | sed s/300/panic/; exec sleep 1000" }
        end },
      run = function(cluster) cluster:sleep "60s" end,
    }, { dir = runs.dir .. "/loud" })
    assert.equal("panic", browse(failed, [[<script>
const pane = byId("outputrows").parentNode.getBoundingClientRect();
document.body.dataset.top =
  document.elementFromPoint(pane.right - 50, pane.top + 9).textContent;
</script></body>]]).top)
  end)

  it("draws them as text, and calls running members so #all", function()
    local found = browse(result, PROBE)
    assert.equal("member 1,running,member 2,running", found.labels)
    assert.same({ 6, 0, #LINE, "true" },
      { found.lines, found.images, found.found, found.zoomed })
  end)
end)
