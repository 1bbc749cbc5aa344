-- SPDX-License-Identifier: MIT
--
-- Random clients of all services on one instance: they die, are slow and give
-- up, while the state is restored. Some runs begin in the first library.

local Crowd = require "spec.services.crowd"
local Rig = require "spec.services.rig"
local first_library = require "spec.services.first_library"
local helper = require "spec.support.helper"

local MS = 1000
local OPTIONS = { claim = "100ms", waiters = 40 }

-- The question 'counts' is the naive twin of the library's indexes.
local SOURCE = [[
  S = service.new((require "raft.services"))
  function S:init() self.admitted = {} end
  function S.command:admit(name, is_in)
    self.admitted[name] = is_in
    self:wake "door"
  end
  function S.ready:enter() return self.admitted[self:caller()], "door" end
  function S.command:enter() return true end
  function S.command:recount()
    local bytes = self._service.bytes
    state.count(self)
    return { bytes, self._service.bytes }
  end
  local function add(counts, key) counts[key] = (counts[key] or 0) + 1 end
  function S.query:counts()
    local all, own = self._service.lines, self._service
    local kept, counted = {}, {}
    for ticket in pairs(all.grouped) do assert(all.tickets[ticket]) end
    for ticket, ungrouped in pairs(all.tickets) do
      local line = all.grouped[ticket] or ungrouped
      add(counted, "size " .. line)
      add(counted, "verb " .. all.commands[ungrouped .. ticket][1])
      counted["topic " .. line] = true
      if all.waiting[line .. ticket] == nil then
        add(counted, "called " .. line)
      end
    end
    for _, timer in pairs(own.timers.due) do
      add(counted, "kind " .. timer[1])
    end
    for _, timer in pairs(own.timers.unstarted or {}) do
      add(counted, "kind " .. timer[1])
    end
    for _, id in pairs(self.free_jobs) do
      add(counted, "free " .. self.jobs[id].queue)
    end
    for line, record in pairs(all.records) do
      kept["size " .. line] = record.size
      kept["called " .. line] = record.called > 0 and record.called or nil
    end
    for _, line in pairs(all.by_topic) do kept["topic " .. line] = true end
    for prefix, counts in pairs { ["verb "] = all.verbs,
      ["kind "] = own.timers.kinds } do
      for key, count in pairs(counts) do kept[prefix .. key] = count end
    end
    for _, queue in ipairs(S.query.queues(self).queues) do
      kept["free " .. queue.name] = queue.free > 0 and queue.free or nil
    end
    for key in pairs(kept) do
      if key:find "luaraft 2.0" then kept[key] = nil end -- see layout.lua
    end
    return { kept, counted }
  end
]]
local NEW = 'local state = require "raft.service.state"\n' .. SOURCE

local WAITING = {
  { "take", "q", "300ms" }, { "take", "q/dead", "1h" }, { "enter" },
  { "acquire", "x", "owner", "50ms" }, { "permit", "p", 1, "90ms" },
  { "permit", "p", 2, "90ms" },
}

local act = {}

function act.join(run, random)
  local client = run.crowd:join(random:pick(WAITING), random:pick { "a", "b" })
  client.is_silent = random:one_in(4)
  run.clients[#run.clients + 1] = client
end

function act.toggle(run, random)
  local client = run.clients[random:integer(0, #run.clients)] or {}
  client.is_silent = not client.is_silent
end

function act.give_up(run, random)
  local client = run.clients[random:integer(0, #run.clients)] or {}
  if client.ticket then
    run.crowd.rig:run("line.leave", client.ticket)
    client.ticket = nil
  end
end

function act.write(run, random)
  local rig, text = run.crowd.rig, ("x"):rep(random:integer(0, 40))
  rig:apply { command = random:pick { { "put", "q", text, { attempts = 2 } },
    { "put", "q", { text }, { delay = "30ms" } }, { "set", "k", text },
    { "set", "k", { text }, "50ms" }, { "delete", "k" },
    { "admit", random:pick { "a", "b" }, random:boolean() } } }
end

function act.finish(run, random)
  local client = run.clients[random:integer(0, #run.clients)] or {}
  if type(client.result) == "table" then
    run.crowd.rig:run("done", client.result.id)
  end
end

function act.pass(run, random)
  run.crowd:pass(random:integer(0, 15) * 10 * MS)
end

function act.move(run)
  local old = run.crowd.rig
  run.is_first = false
  run.crowd:move_to(assert(Rig.new(NEW, OPTIONS)))
  old.machine:close()
end

local STEPS = { "join", "join", "join", "join", "write", "write", "write",
  "pass", "pass", "pass", "toggle", "give_up", "finish" }

local function check(run)
  local rig = run.crowd.rig
  local counts = assert(rig:ask "counts")
  assert.same(counts[2], counts[1])
  for _, client in pairs(run.crowd.parked) do
    assert(not (client.ticket and rig:ask("line.turn", client.ticket)),
      "a lost wake")
  end
end

-- In the end there is enough for all, except for the clients named b.
local function check_progress(run)
  local crowd = run.crowd
  crowd.rig:run("admit", "a", true)
  crowd.rig:run("admit", "b", false)
  for _, client in ipairs(run.clients) do
    client.is_silent = client.is_silent or client.name == "b"
    crowd.rig:run("put", "q", 1)
    crowd.rig:run("put", "q/dead", 1)
  end
  crowd:pass(1500 * MS + 250 * MS * #run.clients)
  for _, client in ipairs(run.clients) do
    assert(client.is_silent or not client.ticket, client.command[1])
  end
end

describe("random clients of services", function()
  it("are all served, and the counts stay right #long", function()
    helper.check(helper.full and 40 or 15, function(random)
      local run = { crowd = Crowd.new(NEW, OPTIONS), clients = {},
        is_first = random:boolean() }
      if run.is_first then
        run.crowd:attach(first_library.rig(SOURCE, OPTIONS))
      end
      for _ = 1, random:integer(1, 80) do
        act[random:one_in(25) and "move" or random:pick(STEPS)](run, random)
        if not run.is_first then
          check(run)
        end
      end
      run.crowd:move_to(Rig.new(NEW, OPTIONS))
      local bytes = run.crowd.rig:run "recount"
      assert.equal(bytes[2], bytes[1])
      check_progress(run)
      check(run)
      run.crowd.rig.machine:close()
    end)
  end)
end)
