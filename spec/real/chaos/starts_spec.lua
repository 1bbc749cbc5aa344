-- SPDX-License-Identifier: MIT
--
-- Tests what a driver can say about the starts and exits of its members.

local Runs = require "spec.real.chaos_runs"
local chaos = require "raft.chaos"
local raft = require "raft"

describe("a driver #once", function()
  local runs

  before_each(function()
    runs = Runs.new()
  end)

  after_each(function()
    runs:close()
  end)

  -- Runs members that are ready once they have run the shell command 'first'.
  local function run(first, made, script)
    made.call, made.faults = print, { disk = true }
    function made.start(place)
      os.remove(place.dir .. ".up")
      return { "sh", "-c", 'cd "$0"; ' .. first .. '; : > "$0.up"; exec sleep'
        .. " 1000", place.dir, place.start }
    end
    function made.ready(_, place)
      return runs:read(place.id .. ".up")
    end
    return chaos.run(raft.scenario { driver = made, members = 3,
      run = script or function() end }, { dir = runs.dir })
  end

  local function restart_and_wipe(cluster)
    for _, method in ipairs { "kill", "wipe", "kill" } do
      cluster[method](cluster, 1)
      cluster:settle()
    end
  end

  it("can tell the first start, and the first after a wipe", function()
    assert.is_true(run('echo "$1" >> "$0.starts"', {}, restart_and_wipe).ok)
    assert.equal("first\nagain\nwiped\nagain\n", runs:read "1.starts")
  end)

  it("can leave its files to the service", function()
    assert.is_true(run('cat conf >> "$0.seen"; echo new > conf', {
      keeps_files = true, files = function() return { conf = "old\n" } end },
      restart_and_wipe).ok)
    assert.equal("old\nnew\nold\nnew\n", runs:read "1.seen")
  end)

  it("can forbid a line, which ends the run at that time", function()
    local made, has_gone_on = { never_prints = { "x", "^panic" } }, false
    assert.is_true(run("echo no panic", made).ok)
    local result = run('[ "$1" = first ] || echo panic: nil', made,
      function(cluster)
        cluster:kill(2)
        cluster:restart(2)
        cluster:sleep "30s"
        has_gone_on = true
      end)
    assert.equal("member 2 has printed: panic: nil", result.violation.text)
    assert.is_false(has_gone_on)
    assert.matches("panic: nil", runs:read "all.log")
  end)

  it("finds a forbidden line without an end, after a flood", function()
    local result = run("seq -f %0999g 4000; printf panic",
      { never_prints = { "^panic$" } })
    assert.matches("has printed: panic", result.violation.text)
  end)

  it("can let a member exit by design, which then starts again", function()
    local function may_exit(_, code)
      return code == 7
    end
    local result = run('[ "$1" = again ] || exit 7', { may_exit = may_exit })
    assert.same({ true, 3 }, { result.ok, result.exits })
    assert.truthy(runs:read "1.up")
    assert.matches("has ended",
      run("exit 8", { may_exit = may_exit }).violation.text)
  end)
end)
