-- SPDX-License-Identifier: MIT
--
-- scripts/test --verdict must not allow a release while a check has not run.
-- These specs run the real command, in a repository with three small stages.

local Cluster = require "spec.real.cluster"
local shell = require "raft.internal.support.shell"
local stages = require "scripts.lib.suite.stages"
local whole_file = require "spec.support.whole_file"

-- Each stage runs the script build/NAME, which git ignores.
local STAGES = [[
local shell = require "raft.internal.support.shell"
local one, two = { name = "part-one", minutes = 1 },
  { name = "part-two", minutes = 1 }
local function stage(name, part)
  return { name = name, part = part, jobs = {
    { command = shell.line("sh build/%s", name), limit = 600 } } }
end
return { GOALS = {}, of = function ()
  return { stage("a", one), stage("b", one), stage("c", two) }
end }
]]

local GIT = "git -c user.name=a -c user.email=a@example.org"
  .. " -c commit.gpgsign=false"
local SKIP = "echo 'skipped: no qemu'; exit 77"
local PENDING = "echo 'pending: spec/a_spec.lua: flies (needs wings)';"
  .. " echo 'specs: 1 passed, 0 failed, 1 pending'"

describe("the release gate #once", function ()
  local dir, first

  local function sh(command)
    return Cluster.sh(("(cd %s && %s)"):format(dir, command))
  end

  local function test(wanted, words, pattern)
    local code, out = sh("scripts/test " .. words)
    assert.equal(wanted, code, out)
    assert.matches(pattern or "", out)
    return out
  end

  local function commit(path, text)
    whole_file.write(dir .. "/" .. path, text)
    local code, out = sh(("git add -A && %s commit -qm a"
      .. " && git rev-parse --short HEAD"):format(GIT))
    assert.equal(0, code, out)
    return out:match "%x+"
  end

  local function stage(name, code)
    whole_file.write(dir .. "/build/" .. name, code)
  end

  before_each(function ()
    dir = Cluster.folder()
    assert(shell.run("cp -r --parents .gitignore scripts/test"
      .. " scripts/lib/lua54.sh scripts/lib/suite lua/raft/internal/support %s",
      dir))
    sh "git init -q; mkdir spec build; touch build/a build/b build/c"
    first = commit("scripts/lib/suite/stages.lua", STAGES)
  end)

  after_each(function ()
    Cluster.sh("rm -rf " .. dir)
  end)

  it("adds up parts and single stages, and shows commit and time", function ()
    test(1, "--verdict", "part%-one +NOT RUN\npart%-two +NOT RUN\n"
      .. "to do: scripts/test %-%-full part%-one part%-two\n")
    test(0, "--full part-two")
    test(0, "--full a")
    test(1, "--verdict", "\n  b has not run\npart%-two +passed +" .. first
      .. ", %d+ min %(0 CPU min%), ended 2.*%-%-full part%-one\n")
    test(0, "--full b")
    test(0, "--verdict", "\nverdict: passed; 2 of 2 parts passed\n$")
  end)

  it("counts only the time in which a stage of the part ran", function ()
    test(0, "--full")
    for name, times in pairs { a = "60 0 600", b = "120 300 900" } do
      stage("test/full/" .. name .. ".outcome",
        ("0 0 %s\n%s\n"):format(times, first))
    end
    test(0, "--verdict", ", 15 min %(3 CPU min%), ended 1970%-01%-01 00:15 UTC")
  end)

  it("forgets a pass when the stage is started again", function ()
    test(0, "--full")
    stage("b", "scripts/test --verdict > build/meanwhile")
    test(1, "--full b")
    assert.matches("b has not run", whole_file.read(dir .. "/build/meanwhile"))
  end)

  it("needs an excuse for a skipped stage, but no new run", function ()
    stage("c", SKIP)
    test(1, "--full", "NOT EXCUSED, skipped c: no qemu\n.*0 passed, 1 failed")
    test(1, "--verdict", "c was skipped %(no qemu%), without an excuse")
    commit("spec/excused.txt", "# c: a comment\nc:\nb: another stage\n")
    test(1, "--verdict")
    commit("spec/excused.txt", "c: too old\n")
    test(0, "--verdict", "c was skipped %(no qemu%); excused: too old\n")
    test(0, "--full c", "\nexcused, skipped c")
  end)

  it("needs an excuse for a pending spec, by its file", function ()
    stage("c", PENDING)
    test(1, "--full", "NOT EXCUSED, pending in c: spec/a_spec.lua: flies")
    commit("spec/excused.txt", "c: no\nb spec/a_spec.lua: no\n")
    test(1, "--verdict", "c has pending specs in spec/a_spec.lua, without an")
    for _, subject in ipairs { "spec/a_spec.lua", "c spec/a_spec.lua" } do
      commit("spec/excused.txt", subject .. ": too heavy\n")
      test(0, "--verdict", "a_spec.lua; excused: too heavy\n")
    end
  end)

  it("does not overlook a pending spec without a name", function ()
    stage("c", "echo 'specs: 1 passed, 0 failed, 1 pending'")
    test(1, "--full c", "does not name them")
  end)

  it("tries pending specs again with --resume", function ()
    stage("c", PENDING)
    test(1, "--full")
    stage("c", "true")
    test(0, "--full --resume")
    test(0, "--verdict")
  end)

  it("only names skipped stages and pending specs below --full", function ()
    stage("b", SKIP)
    stage("c", PENDING)
    test(0, "--all", "\nskipped b: no qemu\npending in c: spec/a_spec.lua: fl")
  end)

  it("excuses no failure", function ()
    commit("spec/excused.txt", "c: too old\n")
    stage("c", "echo 'skipped: half'; exit 7")
    test(1, "--full")
    test(1, "--verdict", "c has failed")
  end)

  it("accepts other sources only since a named commit", function ()
    test(0, "--full")
    local second = commit("README", "2")
    test(0, "--full part-two")
    test(1, "--verdict", "a ran on other sources, " .. first)
    test(1, "--verdict --since " .. second, "1 of 2 parts")
    test(0, "--verdict --since " .. first, first .. ", .*" .. second .. ", ")
    test(2, "--verdict --since nothing", "expected HEAD or a commit before it")
    test(2, "--verdict --since", "usage")
    sh("git checkout -q " .. first)
    test(1, "--verdict --since " .. first, "c ran on other sources")
  end)

  it("accepts no uncommitted changes, now or in a run", function ()
    local dirty = "c ran on other sources, " .. first .. "%-dirty"
    test(0, "--full")
    sh "touch new.lua"
    test(1, "--verdict", "to do: commit or remove")
    test(0, "--full c", "will not accept these results")
    sh "rm new.lua"
    test(1, "--verdict --since " .. first, dirty)
    stage("c", "echo >> .gitignore")
    test(0, "--full c")
    sh "git checkout .gitignore"
    test(1, "--verdict", dirty)
  end)

  it("learns the file, name and reason of each pending spec", function ()
    local path = whole_file.write(dir .. "/a_spec.lua", [[
      local needs = require "spec.support.needs"
      describe("it", function ()
        needs.program("sh", it, pending)("runs", function () end)
        needs.program("no-wings", it, pending)("flies", error)
        it("swims", function () pending "no water" end)
      end)]])
    for _, runner in ipairs { "scripts/spec 5.4 -o scripts.lib.suite.handler",
      "scripts/lua spec/support/runner.lua" } do
      local _, out = Cluster.sh(runner .. " " .. path)
      assert.matches("pending: %S+/a_spec.lua: [it ]*flies %(needs no%-wings%)"
        .. "\npending: %S+/a_spec.lua: [^\n]*it swims", out)
      assert.matches("specs: 1 passed, 0 failed, 2 pending", out)
    end
  end)
end)

describe("the checkout #once", function ()
  it("has each stage of --full in a part that the manual names", function ()
    local page = whole_file.read "docs/internals/contributing.md"
    for _, stage in ipairs(stages.of("full", false)) do
      assert.matches("| `" .. stage.part.name .. "` |", page, 1, true)
    end
  end)

  local function lines_with(pattern)
    return (select(2, Cluster.sh(shell.line("grep -rnE --include=*.lua"
      .. " --exclude=suite_verdict_spec.lua -e %s spec", pattern).text)))
  end

  it("has no spec that vanishes, except those of known bugs", function ()
    for line in lines_with "and (it|describe) or function":gmatch "[^\n]+" do
      assert.matches("with_bugs =", line)
    end
  end)

  it("has no spec that downloads packages", function ()
    assert.equal("", lines_with("npm (install|ci)|javascript --install"
      .. "|lib/openresty|micromamba (create|install)|apt-get download|go get"))
  end)
end)
