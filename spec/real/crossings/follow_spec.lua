-- SPDX-License-Identifier: MIT
--
-- Followed queries at real members: under faults, and over each interface.

local Cluster = require "spec.real.cluster"
local helper = require "spec.support.helper"
local json = require "raft.internal.support.json"
local raft = require "raft"
local web = require "spec.real.http.web"
local whole_file = require "spec.support.whole_file"

-- It wakes nothing. An upgrade changes each answer, but not the state.
local SERVICE = [[
local VERSION = %d
local S = require("raft.service").new()
require("raft.records").define(S, "rows", { indexes = { tag = { "tag" } } })
function S:init() self.plain = {} end
function S.command:record(key, n) self.rows:put { tag = key, n = n } end
function S.command:plain(key, value) self.plain[key] = value end
function S.query:view(key, kind)
  local view = { version = VERSION }
  if kind ~= "record" then view.plain = self.plain[key] end
  if kind ~= "plain" then
    for row in self.rows:by("tag", key):range() do view["r" .. row.n] = row end
  end
  return view
end
function S.query:get(key)
  self:wait "never woken"
  return self.plain[key]
end
function S.query:deep(levels)
  local value = 1
  for _ = 1, levels do value = { value } end
  return value
end
require("raft.callers").allow(S, { record = true, plain = true, view = true,
  deep = true, get = function (self) return not self.plain.banned end })
return S]]

describe("a followed query", function ()
  local cluster, client, version

  local function write_service()
    version = version + 1
    whole_file.write(cluster.member.machine, SERVICE:format(version))
  end

  local function start(given)
    cluster, version = Cluster.new(given), 0
    cluster.member.machine = cluster.dir .. "/service.lua"
    write_service()
    cluster:start_all()
    client = cluster:client()
    cluster:ready()
  end

  after_each(function ()
    client:close()
    cluster:close()
  end)

  -- Returns the list that receives the answers as JSON, and the call.
  local function follow(question, by)
    local seen = {}
    return seen, (by or client):follow(question, function (answer)
      assert(answer ~= raft.null)
      seen[#seen + 1] = json.encode(answer)
    end)
  end

  local function await(seen, last, by)
    cluster:wait(last, function () return seen[#seen] == last end, by or client)
  end

  -- Each fault calls 'work' while it lasts.
  local FAULTS = {
    function (id, work)
      cluster:kill(id)
      work()
      cluster:start(id)
    end,
    function (id, work)
      cluster:kill(id, "STOP")
      work()
      cluster:kill(id, "CONT")
    end,
    function (id)
      cluster:transfer(id)
    end,
    function (id)
      write_service()
      cluster:wait("an upgrade", function ()
        return raft.admin(cluster:dir_of(id)):upgrade {
          machine = cluster.member.machine, backup = false }
      end)
    end,
  }

  -- There is one writer, so a fresh query after each change sees every state.
  local function check_faults(seed)
    start { count = 3 }
    local random, views, count = helper.random(seed), {}, 0
    for _, kind in ipairs { "record", "plain", "both" } do
      for _, key in ipairs { "a", "b" } do
        local view = { question = { "view", key, kind }, ranks = {},
          client = cluster:client { timeout = "2s" } }
        view.seen = follow(view.question, view.client)
        views[#views + 1] = view
      end
    end
    finally(function ()
      for _, view in ipairs(views) do
        view.client:close()
      end
    end)
    local function compare(must_arrive)
      count = count + 1
      for _, view in ipairs(views) do
        local _, answer = assert(client:query(view.question))
        view.ranks[json.encode(answer)] = count
        view.client:step()
        if must_arrive then
          await(view.seen, json.encode(answer), view.client)
        end
      end
    end
    local function work()
      for _ = 1, 8 do
        assert(client:propose { random:pick { "record", "plain" },
          random:pick { "a", "b" }, count })
        compare(random:one_in(4))
      end
    end
    compare(true)
    for round = 1, 2 do
      for _, fault in ipairs(FAULTS) do
        local leader = cluster:ready()
        fault(round == 1 and leader or random:pick { 1, 2, 3 }, work)
        compare(true)
        work()
      end
    end
    compare(true)
    for _, view in ipairs(views) do
      local last = 0
      for _, answer in ipairs(view.seen) do
        assert.is_true((view.ranks[answer] or 0) > last, answer)
        last = view.ranks[answer]
      end
    end
  end

  for seed, tag in ipairs { "", "#full", "#full" } do
    it(("gives fresh answers in order under faults, seed %d %s")
      :format(seed, tag), function ()
      check_faults(seed)
    end)
  end

  it("delivers nil and false, and ends with a refusal", function ()
    start { count = 1, tls = true }
    local seen, call = follow { "get", "a" }
    await(seen, "null")
    assert(client:propose { "plain", "a", false })
    await(seen, "false")
    assert(client:propose { "plain", "banned", true })
    assert.equal("denied", (select(3, call:wait())))
    assert.same({ "null", "false" }, seen)
    seen, call = follow { "get", "a" }
    assert.same({ "denied", {} }, { (select(3, call:wait())), seen })
  end)

  it("frees its place when cancelled, and refuses 64 levels", function ()
    start { count = 1 }
    local function await_waiting(count)
      cluster:wait(count .. " waiting queries", function ()
        return cluster:status(1).waiting_reads == count
      end, client)
    end
    local _, call = follow { "deep", 63 }
    await_waiting(1)
    call:cancel()
    await_waiting(0)
    _, call = follow { "deep", 64 }
    assert.equal("too_large", (select(3, call:wait())))
  end)

  it("delivers the answer of a restored cluster", function ()
    start { count = 1 }
    local seen, file = follow { "get", "a" }, cluster.dir .. "/backup"
    assert(client:propose { "plain", "a", 0 })
    assert(raft.backup.save { to = cluster.addresses, file = file })
    for n = 1, 20 do
      assert(client:propose { "plain", "a", n })
    end
    await(seen, "20")
    cluster:kill(1)
    cluster:wait_end(1)
    Cluster.sh("rm -r " .. cluster:dir_of(1))
    assert(raft.backup.restore { file = file, id = 1, dir = cluster:dir_of(1),
      members = cluster.addresses })
    cluster:start(1)
    await(seen, "0")
  end)

  it("is a long poll or a stream over HTTP", function ()
    start { count = 1 }
    local at, log = cluster.addresses[1], cluster.dir .. "/stream"
    local function poll(rest)
      return web.post(at .. "/query?timeout=1min&follow=" .. rest,
        '["get","a"]')
    end
    local function await_stream(pattern)
      cluster:wait(pattern, function () return web.read(log):find(pattern) end)
    end
    assert(client:propose { "plain", "a", 1 })
    local first = poll("").json.result
    assert.same({ true, 1 }, { first.changed, first.answer })
    assert.is_false(poll(first.cursor .. "&wait=20ms").json.result.changed)
    assert.same({ 400, 400, 400 }, { poll("x").status,
      poll("&read=stale").status, web.get(at .. "/follow?query=x").status })
    local curl = assert(raft.core.process_start { "/usr/bin/env", "curl",
      "-qsSNg", "--noproxy", "*", "-H", "Last-Event-ID: " .. first.cursor,
      at .. "/follow?timeout=1min&query=[%22get%22,%22a%22]", log = log })
    await_stream "^id: %x+\n:\n\n"
    assert(client:propose { "plain", "a", 2 })
    await_stream "\nid: %x+\ndata: 2\n\n"
    assert(client:propose { "plain", "banned", true })
    await_stream 'event: failure\ndata: .*"refused":"denied"'
    assert.truthy(curl:ended(Cluster.WAIT * 1e6))
  end)
end)
