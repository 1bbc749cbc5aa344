-- SPDX-License-Identifier: MIT
--
-- Tests that an upgrade to the wrong code is noticed, and destroys nothing.

local Cluster = require "spec.real.cluster"
local json = require "raft.internal.support.json"
local backup = require "raft.internal.member.upgrade.backup"
local ledger = require "spec.real.upgrade.ledger"
local raft = require "raft"
local workshop = require "spec.support.workshop"

-- A list in the field 'jobs'. The arguments of the format are the start of
-- apply, and the field that restore reads.
local JOBS = [[
local M = {}
M.__index = M
function M.new() return setmetatable({ jobs = {} }, M) end
function M:apply(job) %s table.insert(self.jobs, job) return #self.jobs end
function M:snapshot() return { jobs = self.jobs } end
function M:restore(image) self.jobs = image.%s or {} end
return M
]]

local ACCEPT = "--accept loss:jobs"

local SERVICE = [[
local service = require "raft.service"
local S = service.new()
function S.command:say() self:publish("audit", 1) end
function S.timer:sweep() end
%s
return S
]]

describe("a mistaken upgrade #once", function ()
  local cluster, client, dir

  local function machine(name, source)
    return workshop.write(source, cluster.dir .. "/" .. name .. ".lua")
  end

  local function start(source, count)
    ledger.restart_single(cluster, { machine = machine("first", source) })
    for job = 1, count do
      assert(client:propose(job))
    end
  end

  local function upgrade(path, words)
    local code, out, err = cluster:luaraft("upgrade %s --dir %s %s", path, dir,
      words or "")
    return code, select(2, json.decode(out)), err
  end

  local function backups()
    return (select(2, Cluster.sh(("cd %s; echo before-*"):format(dir))))
  end

  before_each(function ()
    cluster = Cluster.new { count = 1, member = { heartbeat = "5ms",
      election_timeout = "20ms", election_spread = "1ms" } }
    client, dir = cluster:client { timeout = "60s" }, cluster:dir_of(1)
  end)

  after_each(function ()
    client:close()
    cluster:close()
  end)

  it("is refused for the events and timers that it would drop", function ()
    start(SERVICE:format "", 0)
    assert(client:propose { "say" })
    assert(client:propose { "say" })
    local function check(added, words, status, text)
      local code, out, err = cluster:luaraft("upgrade %s --dir %s %s",
        machine("next", SERVICE:format(added)), dir, words)
      assert.equal(status, code, out .. err)
      assert.matches(text, out .. err)
    end
    local strict = "--dry-run --strict "
    local lower = [[--set-options '{"keep":{"events":1}}']]
    local init = 'function S:init() self:after("1s", "sweep") end'
    local drop = [[function S:migrate(image)
      self:restore(image) service.drop_topic(self, "audit")
    end]]
    local lowered = "loss:events: [^\n]*audit from 2 to 1, because of the new"
    local timer = "timer:sweep: [^\n]*never run"
    check(drop, "--dry-run", 1, "loss:events: [^\n]*audit from 2 to 0\n")
    check(drop, strict .. "--accept loss:events", 0,
      "events of the topic audit: 2 %-> 0")
    check("", "--dry-run " .. lower, 1, lowered)
    check(init, "--dry-run", 1, timer)
    check(init, lower, 1, lowered .. ".*" .. timer)
    check(init, lower .. " --accept loss:events,timer:sweep", 0,
      '"changed":true')
  end)

  it("advises a repair that works with records", function ()
    local added = [[require "raft.no_rollback"
      require("raft.records").define(S, "orders")
      function S.command:later() self.callback = %s end]]
    start(SERVICE:format(added:format "function() end"), 0)
    assert(client:propose { "later" })
    local fixed = machine("fixed", SERVICE:format(added:format "true"))
    local advice = "fix the code and serve FILE %-%-repair 1"
    assert.matches(advice, (select(2, raft.admin(dir):snapshot())))
    assert.matches(advice, (select(3, upgrade(fixed))))
    cluster:kill(1)
    cluster:start(1, nil, { machine = fixed, repair = 1 })
    cluster:ready()
    assert(raft.admin(dir):snapshot())
    -- The trial replays the command with the broken code.
    assert.matches("as after a repair, luaraft upgrade %-%-force",
      (select(3, upgrade(fixed))))
    assert.equal(0, (upgrade(fixed, "--force")))
  end)

  it("names what it empties, and leaves the state to restore", function ()
    start(JOBS:format("", "jobs"), 3)
    local wrong = machine("wrong", JOBS:format("", "tasks"))
    assert.matches("loss:jobs: [^\n]* from 3 to 0",
      (select(3, upgrade(wrong))))
    local code, result = upgrade(wrong, ACCEPT)
    assert.same({ 0, { "jobs" } }, { code, result.emptied })
    assert.equal(0, (upgrade(cluster.dir .. "/first.lua")))
    assert.same({ true, 1 }, { client:propose "after going back" })

    cluster:kill(1)
    cluster:wait_end(1)
    assert(os.rename(dir, dir .. ".old"))
    assert(raft.backup.restore { id = 1, dir = dir, members = cluster.addresses,
      file = dir .. ".old" .. result.backup:sub(#dir + 1) })
    cluster:start(1)
    local fresh = cluster:client { timeout = "60s" }
    assert.same({ true, 4 }, { fresh:propose "after the restore" })
    fresh:close()
  end)

  it("keeps two backups, and none of an upgrade that changed nothing",
    function ()
      start(JOBS:format("", "jobs"), 1)
      local path
      for number = 2, 4 do
        path = machine("next", JOBS:format("local _ = " .. number, "jobs"))
        assert.same({}, select(2, assert(ledger.upgrade(cluster,
          { machine = path }))).emptied)
      end
      assert.is_nil(select(2, upgrade(path)).backup)
      assert.equal(1, (upgrade(machine("bad", JOBS:format("", "a.b")))))
      assert.equal(0, (upgrade(cluster.dir .. "/first.lua", "--no-backup")))
      assert.equal("before-version-3.backup before-version-4.backup\n",
        backups())
      assert.equal(0, (cluster:luaraft("wal verify --dir %s", dir)))
    end)

  it("keeps its backups beside those of an earlier log", function ()
    start(JOBS:format("", "jobs"), 1)
    Cluster.sh(("cd %s; touch before-version-8.backup before-version-9.backup")
      :format(dir))
    assert.equal(0, (upgrade(machine("next", JOBS:format("do end", "jobs")))))
    assert.equal(0, (upgrade(cluster.dir .. "/first.lua")))
    assert.equal("2389", (backups():gsub("%D", "")))
  end)

  it("by serve --upgrade is refused, or else has a backup", function ()
    start(JOBS:format("", "jobs"), 1)
    local options = { upgrade = true, awaits_upgrade = true,
      machine = machine("wrong", JOBS:format("", "tasks")) }
    ledger.restart_single(cluster, options)
    cluster:await_log(1, "cannot propose it: [^\n]* add %-%-accept loss:jobs")
    assert.same({ true, 2 }, { client:propose "with the old code" })
    assert.equal("before-*\n", backups())
    options.accept = "loss:jobs"
    ledger.restart_single(cluster, options)
    assert.same({ true, 1 }, { client:propose "with the new code" })
    assert.equal("before-version-2.backup\n", backups())
  end)

  it("says so if the machine takes no snapshots", function ()
    start(JOBS:format("", "jobs"):gsub("M:restore", "M:unused"), 1)
    local code, result, err = upgrade(machine("next", JOBS:format("", "jobs")))
    assert.same({ 0, true }, { code, result.changed })
    assert.matches("was not saved: the machine takes no snapshots", err)
  end)

  it("is refused if a nearly full disk prevents the backup", function ()
    start(JOBS:format("", "jobs"), 1)
    local free_bytes = stub(raft.core, "file_free_bytes",
      function () return 1024 end)
    finally(function () free_bytes:revert() end)
    local wanted = { backup_dir = cluster.dir .. "/kept",
      machine = machine("next", JOBS:format("do end", "jobs")) }
    local _, message, code = raft.admin(dir):upgrade(wanted)
    assert.equal("io", code)
    assert.matches("free bytes in .*, got 1024.*%-%-no%-backup", message)
    wanted.backup, wanted.backup_dir = false, nil
    assert.equal(2, select(2, assert(raft.admin(dir):upgrade(wanted))).number)
    assert.same({ 0, "" }, { Cluster.sh(("find %s/kept -type f -o -perm /077")
      :format(cluster.dir)) })
  end)

  it("keeps the backup if the outcome is unknown", function ()
    local copy = backup.new {}
    copy.saved = { file = machine("saved", "") }
    copy:finish(nil, "too late", "timeout")
    assert.equal("file", (raft.core.file_look(copy.saved.file)))
    copy:finish(nil, "refused", "invalid")
    assert.is_nil((raft.core.file_look(copy.saved.file)))
  end)

  it("fails its dry run if a command that succeeded raises", function ()
    start(JOBS:format("assert(job ~= 'bad')", "jobs"), 12)
    assert.is_nil((client:propose "bad"))
    for body, expected in pairs {
      ["assert(job ~= 'bad', 'reworded')"] = 0,
      ["if job ~= 12 then return 'changed' end error 'typo'"] = 1,
    } do
      local path = machine("next", JOBS:format(body, "jobs"))
      for _, words in ipairs { "upgrade %s --dry-run --dir %s",
        "lint %s --replay %s" } do
        local code, out = cluster:luaraft(words, path, dir)
        assert.equal(expected, code, out)
        assert.equal(expected == 1, out:find "error:apply: [^\n]*typo" ~= nil)
      end
    end
  end)
end)
