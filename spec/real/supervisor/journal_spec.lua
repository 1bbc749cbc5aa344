-- SPDX-License-Identifier: MIT
--
-- Tests the changes of names that a strict disk cannot undo, and the records of
-- what it has done.

local Cluster = require "spec.real.cluster"
local cache = require "raft.internal.chaos.supervisor.cache"
local core = require "raft.core"
local handle = require "raft.internal.chaos.supervisor.handle"
local journal = require "raft.internal.chaos.supervisor.journal"
local report = require "raft.report"
local service_devices = require "raft.internal.chaos.external.devices"
local threads = require "raft.internal.chaos.supervisor.threads"
local user = require "spec.real.supervisor.user"

local UNDO, CUT = 2, 3

describe("a strict disk #once", function()
  local dir, disk

  before_each(function()
    dir = Cluster.folder()
    disk = handle.new { dir = dir, shared = dir .. ".disk", with_clock = false,
      is_strict = true }
  end)

  after_each(function()
    Cluster.sh(("rm -rf %s %s.disk"):format(dir, dir))
  end)

  local function sh(line)
    return (select(2, Cluster.sh(("cd %s; %s"):format(dir, line))):gsub("\n",
      " "))
  end

  it("resolves its directory without a command such as realpath", function()
    sh "mkdir real; ln -s real link"
    local popen = stub(io, "popen")
    local _, linked = pcall(handle.new, { dir = dir .. "/link",
      shared = dir .. "/shared", with_clock = false })
    popen:revert()
    assert.equal(disk.dir .. "/real", linked.dir)
  end)

  local function supervised(line)
    local process = assert(core.process_start(disk:command { "sh", "-ec",
      ("cd %s; %s"):format(dir, line) }))
    local _, code = process:ended(60e6)
    disk:stop(process)
    process:close()
    assert.equal(0, code)
  end

  -- Returns a function that draws 'first', and then 'later' or the highest.
  local function draws(first, later)
    return function(bound)
      local drawn = first or later or bound
      first = nil
      return drawn
    end
  end

  -- Notes a change as the supervisor does, before the call.
  local function note(verb, name, to, victim)
    local file = core.supervisor.look(dir .. "/" .. name)
    journal.open(disk.shared):add({ verb = verb, path = dir .. "/" .. name,
      key = file and file.key, to = to and dir .. "/" .. to }, victim)
  end

  -- Another thread can change a name between the note and the call.
  for what, race in pairs {
    ["its old name is taken"] = "mv a b; echo other > a",
    ["its new name has another file"] = "echo other > c; mv a b; mv c b",
  } do
    it("undoes no rename, and nothing older, if " .. what, function()
      sh "echo 1 > a"
      note("create", "older")
      note("rename", "a", "b")
      local names = sh("touch older; " .. race .. "; ls")
      assert.same({}, disk:lose_power(draws(UNDO)).undone)
      assert.equal(names, sh "ls")
    end)
  end

  it("undoes nothing if it cannot keep a replaced file", function()
    sh "echo 1 > a; echo 2 > b"
    note("rename", "a", "b", dir .. "/missing")
    sh "mv a b"
    assert.same({}, disk:lose_power(draws(UNDO)).undone)
  end)

  it("brings back no file that a killed supervisor has left", function()
    sh("echo 1 > a; echo stale > " .. disk.shared .. "/victims/1")
    supervised "mv a b"
    disk:lose_power(draws(UNDO))
    assert.equal("a ", sh "ls")
  end)

  it("undoes a symbolic link, but not the attempt at a name in use", function()
    supervised "mkdir d; sync; ln -s d e; ! mkdir d 2>&-"
    disk:lose_power(draws(UNDO))
    assert.equal("d ", sh "ls")
  end)

  it("keeps an exchange of names, and what is older", function()
    supervised(("touch a b; sync; touch c; %s -Sc 'import ctypes; ctypes.CDLL("
      .. "None).renameat2(-100, b\"a\", -100, b\"b\", 2)'; rm a"):format(
      user.PYTHON))
    assert.equal(1, journal.open(disk.shared).count)
    disk:lose_power(draws(UNDO))
    assert.equal("a b c ", sh "ls")
  end)

  it("keeps the names if others remove a file meanwhile", function()
    supervised "touch a; sync; touch b"
    sh "rm a"
    disk:lose_power(draws(UNDO))
    assert.equal("b ", sh "ls")
  end)

  it("cuts a file with two names once", function()
    supervised "printf %3000s x > a; ln a b"
    assert.equal(1, #disk:lose_power(draws(CUT, 1)).cuts)
  end)

  it("takes no copy while another thread writes with O_SYNC", function()
    local usual = threads.may_be_in_call
    finally(function() threads.may_be_in_call = usual end)
    threads.may_be_in_call = function() return true end
    sh "touch a"
    local pages = cache.new(disk.image, journal.open(disk.shared), true)
    for thread, is_durable in ipairs { true, false } do
      pages:write({ file = core.supervisor.look(dir .. "/a"), thread = thread,
        number = 1 }, 0, 1, is_durable)
    end
    sh "printf 1 > a"
    assert.equal(0, disk:lose_power().bytes)
  end)

  it("is not needed to lose a renamed file, if syncs lie", function()
    disk.is_strict = false
    disk:order("lie", 1)
    supervised "printf 1 > a; mv a b"
    assert.equal(1, disk:lose_power().bytes)
  end)

  it("writes records that fit into one report", function()
    local records = {}
    local devices = service_devices.new({ member_count = 1, seed = 1 }, {
      places = { dir_of = tostring }, needs = { device = function() end },
      fault_log = { count = function() end, note = function(_, kind, _, fields)
        table.insert(records, { number = 1, time = 0, member = 1, term = 0,
          level = "info", kind = kind, fields = fields })
      end } })
    devices.members[1].handle = disk
    devices.generator = { number = function(_, bound)
      return math.min(bound, UNDO)
    end }
    supervised "echo 12345 > kept; sync; touch a; mv a b"
    devices:lose_power(1)
    devices:rot(1, { truncate = true })
    devices:rot(1)
    local _, text = report.jsonl { records = records }
    assert.matches('"to":"b".*"create".*"truncated":true.*"sim.rot"', text)
  end)
end)
