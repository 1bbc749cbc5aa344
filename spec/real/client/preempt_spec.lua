-- SPDX-License-Identifier: MIT
--
-- Tests both Lua clients in a host that preempts and drops its coroutines.

local Cluster = require "spec.real.cluster"
local Host = require "spec.real.client.preempting"
local core = require "raft.core"
local helper = require "spec.support.helper"
local methods = require "raft.internal.client.common.methods"
local shield = require "raft.internal.client.common.shield"

local MACHINE = "spec/real/client/sums.lua"
local CAN_PREEMPT = require("raft.probe").preempt_every ~= nil

-- luassert would add thousands of instructions to each caller.
local function check(wanted, ok, got)
  if not ok or got ~= wanted then
    error(("expected %s, got %s"):format(tostring(wanted), tostring(got)), 2)
  end
end

local function one() return 1 end
local function many() return 10000 end

-- Each caller has its own number, which only its own answer contains.
local function add(n) return { "add", "k" .. n, n } end

local BOTH = {
  propose = function(client, n) check(n, client:propose(add(n))) end,
  key = function(client, n)
    check(n, client:propose(add(n), { key = "k" .. n }))
  end,
  query = function(client, n)
    local ok, item = client:query { "get", "fixed" .. n % 2 }
    check(n % 2, ok, item.value)
  end,
  status = function(client)
    local ok, status = client:status(1)
    check("leader", ok, status.role)
  end,
  lease = function(client)
    check(true, client:lease { ttl = "1h" }:revoke())
  end,
}

local CALLS = { ["raft.plain"] = {}, ["raft.client"] = {
  send = function(client, n)
    local query = client:send_query { "get", "fixed1" }
    check(n, client:send_propose(add(n)):wait())
    check(1, true, select(2, query:wait()).value)
  end,
  callback = function(client, n)
    check(n, client:propose(add(n), function(...) check(n, ...) end):wait())
  end,
  go = function(client, n)
    local got
    client:go(function() got = select(2, client:propose(add(n))) end)
    client:run()
    check(n, true, got)
  end,
  cancel = function(client)
    local watch = client:watch("changes", function() end)
    client:sleep "1us"
    client:step()
    watch:cancel()
    check("cancelled", true, (select(3, watch:wait())))
  end,
  lock = function(client, n)
    check(true, client:lock("l" .. n, { ttl = "1h" }):release())
  end,
} }

for name, call in pairs(BOTH) do
  CALLS["raft.plain"][name], CALLS["raft.client"][name] = call, call
end

describe("a shared client", function()
  local cluster, client, host
  local count = 0

  local function open(module, poll)
    client = cluster:client({ poll = poll or nil }, module)
  end

  local function start(call, ...)
    count = count + 1
    local n = count
    return host:spawn(function() call(client, n) end, ...)
  end

  -- Stops a call at each instruction, and runs a second call meanwhile.
  local function sweep(call, stride, is_dropped)
    local slices, ended = 1, 0
    while ended < 3 do -- an early answer shortens a call
      local first = host:run(start(call, one, slices))
      ended, slices = first.has_ended and ended + 1 or 0, slices + stride
      if is_dropped then
        host:drop(first)
      end
      host:run(start(call, many))
      if not (is_dropped or first.has_ended) then
        first.slices, first.pace = math.huge, many
        host:run(first)
      end
    end
    assert.is_true(slices > 3 * stride + 1, "no call was stopped")
  end

  local function interleave(call, random)
    local callers = {}
    for i = 1, 8 do
      callers[i] = start(call, function() return random:integer(1, 5) end)
    end
    for _, caller in ipairs(callers) do
      host:run(caller)
    end
  end

  lazy_setup(function()
    cluster = Cluster.new { count = 1, member = { machine = MACHINE } }
    cluster:start_all()
    cluster:ready()
    open()
    assert(client:propose { "set", "fixed0", 0 })
    assert(client:propose { "set", "fixed1", 1 })
    client:close()
  end)

  lazy_teardown(function() cluster:close() end)
  before_each(function() host = Host.new() end)
  after_each(function() client:close() end)

  it("answers, and times out, after its driver was dropped", function()
    open("raft.client", Host.poll)
    local function drop_driver()
      host:drop(host:run(start(function() client:sleep "1h" end, nil, 1)))
    end
    drop_driver()
    host:run(start(BOTH.propose))
    client:close()
    local silent = assert(require("socket").bind("127.0.0.1", 0))
    finally(function() silent:close() end)
    client = require "raft.client" { poll = Host.poll, timeout = "50ms",
      ("%s:%d"):format(silent:getsockname()) }
    drop_driver()
    host:run(start(function()
      local _, _, code = client:query { "get", "x" }
      assert(code == "timeout" or code == "unreachable", code)
    end))
  end)

  it("lets many long waiters take turns to check the driver", function()
    local now, real_now, pauses = core.now(), core.now, {}
    open("raft.client", function(_, _, seconds) coroutine.yield(seconds) end)
    finally(function() core.now = real_now end)
    function core.now() return now end
    client.now = core.now
    local waiters = {}
    for i = 0, 100 do -- the first one drives
      waiters[i] = coroutine.wrap(function() client:sleep "1h" end)
      waiters[i]()
    end
    now = now + 9e6 - now % 1e6
    for i = 1, 100 do
      pauses[i] = waiters[i]()
    end
    table.sort(pauses) -- the last is that of a new driver
    assert.same({ 0.25, 0.5, 1 }, { pauses[25], pauses[26], pauses[99] })
  end)

  it("lets the lock of a dropped waiter expire", function()
    open("raft.client", Host.poll)
    local held = assert(client:lock("dropped", { ttl = "1h" }))
    host:drop(host:run(start(function()
      client:lock("dropped", { ttl = "500ms" })
    end, nil, 1)))
    assert(held:release())
    host:run(start(function()
      client:run()
      check(true, client:lock("dropped"):release())
    end))
  end)

  it("renews a lock while a callback holds up its blocking caller", function()
    open()
    client:propose(add(0), function()
      cluster:wait("the renewal", function()
        return client.watched_locks == 1
      end, client)
    end)
    check(true, client:lock("nested", { ttl = "1h" }):release())
  end)

  for _, module in ipairs(Cluster.CLIENTS) do
    it("ends a mirror whose function raises: " .. module, function()
      open(module)
      local mirror = client:mirror("fixed", function() error("bad", 0) end)
      assert.matches("^bad", (select(2, pcall(mirror.wait, mirror))))
      assert.is_true(mirror:is_done())
      assert.same({ nil, "an error has ended the call: bad", "cancelled" },
        { mirror:wait() })
      assert.equal("closed", (select(3, mirror:sync())))
    end)
  end

  it("wakes the waiter of a call whose function raises", function()
    open()
    local call = client:follow({ "get", "fixed0" }, function() error "bad" end)
    local code
    client:go(function() code = select(3, call:wait()) end)
    assert.error_matches(function() client:run() end, "bad\nstack traceback")
    client:run()
    assert.equal("cancelled", code)
  end)

  it("keeps the results of a waiting command whose callback raises", function()
    open()
    local call = client:propose(add(0), { wait = "1s" },
      function() error "bad" end)
    assert.error_matches(function() client:run() end, "bad")
    check(0, call:wait())
  end)

  it("needs no library debug", function()
    open()
    for _, module in ipairs(Cluster.CLIENTS) do
      assert.same({ 0, "true\t0\n" }, { Cluster.sh(([[%s -e 'debug = nil
        print(require "%s" { "%s", timeout = "60s" }
          :propose({ "add", "k0", 0 }, { key = "zero" }))']]):format(
        Cluster.COMMAND:match "%S+", module, cluster.addresses[1])) })
    end
  end)

  it("stays in the caller's coroutine under a hook in Lua", function()
    open()
    local seen = {}
    host:run(start(function(_, n)
      debug.sethook(function()
        seen[debug.getinfo(2, "f").func] = coroutine.running()
      end, "l", 100)
      BOTH.propose(client, n)
      debug.sethook()
      check(coroutine.running(), true,
        seen[require("raft.internal.client.common.calls").await])
    end))
  end)

  if not CAN_PREEMPT then
    return
  end

  for _, module in ipairs(Cluster.CLIENTS) do
    for name, call in pairs(CALLS[module]) do
      for way, poll in pairs { with = Host.poll, without = false } do
        it(("is right at every instruction: %s %s poll, %s #slow")
          :format(module, way, name), function()
          local stride = helper.stride(name == "propose" and 7 or 61)
          open(module, poll)
          for seed = 1, math.ceil(20 / stride) do
            interleave(call, helper.random(seed))
          end
          sweep(call, stride, false)
          sweep(call, stride, true)
        end)
      end
    end

    it("syncs a mirror at every instruction: " .. module .. " #slow", function()
      open(module, Host.poll)
      local copy
      local mirror = client:mirror("m", function(all) copy = all end)
      start(function() mirror:wait() end, function() return 23 end)
      local function call(_, n)
        check(true, true, (client:propose { "set", "m" .. n, n }))
        check(true, true, mirror:sync())
        check(n, mirror:age() >= 0, copy["m" .. n].value)
      end
      sweep(call, helper.stride(61), false)
      sweep(call, helper.stride(61), true)
    end)

    it("lets the host preempt a blocking wait: " .. module, function()
      open(module)
      local _, id = assert(client:propose { "lease.grant", "1h" })
      local pause = shield.pause
      finally(function() shield.pause = pause end)
      local waiter = start(function()
        check(false, client:query({ "lease.lives", id }, { wait = "10s" }))
      end, one)
      function shield.pause()
        shield.pause, waiter.slices = pause, 1
        pause()
      end
      host:run(waiter)
      assert(client:propose { "lease.revoke", id })
      waiter.slices = math.huge
      host:run(waiter)
    end)

    it("raises a misuse at the caller's line: " .. module, function()
      open(module, Host.poll)
      local _, message = pcall(host.run, host,
        start(function() client:query({}, { reed = 1 }) end, many))
      assert.matches("^[^\n]*preempt_spec.lua:%d+: client:query", message)
    end)
  end

  it("gives each caller its own options", function()
    sweep(function(_, n)
      local given = { key = "k" .. n % 2 }
      for _ = 1, 2 do
        check(given.key, true,
          methods.check_options(methods.by_name.propose, given).key)
      end
    end, 1, false)
  end)

  for kind, command in pairs { answered = add(0), refused = { print } } do
    it("lets a callback wait for the host, for ever: " .. kind, function()
      open("raft.client", Host.poll)
      local first, thread, second
      first = start(function()
        client:propose(command, function()
          thread, first.slices = coroutine.running(), 1
          Host.poll(nil, nil, 3600)
        end)
        second = client:send_propose(command)
        client:run()
      end, many)
      host:drop(host:run(first))
      assert.equal(first.thread, thread)
      host:run(start(function() second:wait() end, many))
      assert.equal(0, client:outstanding())
    end)
  end

  it("raises a callback's error in the waiting coroutine", function()
    open("raft.client", Host.poll)
    host:run(start(function(_, n)
      local problem = {}
      client:propose(add(0), function() error(problem) end)
      check(problem, true, select(2, pcall(client.run, client)))
      BOTH.propose(client, n)
    end, one))
  end)

  it("keeps a hook in C on the program's own functions", function()
    open("raft.client", Host.poll)
    local hooks = {}
    local function note() hooks[#hooks + 1] = debug.gethook() end
    host:run(start(function()
      client:go(note)
      client:propose(add(0), note)
      client:propose(add(0), { index = true }, note)
      client:run()
    end, many))
    assert.equal(("external hook"):rep(3), table.concat(hooks))
  end)

  for owner, wanted in pairs { HAProxy = 0, debugger = 2, host = 2 } do
    it("gives its coroutines each hook but HAProxy's: " .. owner, function()
      rawset(_G, "core", { register_task = owner ~= "host" and print or nil })
      finally(function() rawset(_G, "core", nil) end)
      open("raft.client", Host.poll)
      local hooks, mirror = {}, nil
      local function note() hooks[#hooks + 1] = debug.gethook() end
      host:run(start(function()
        require("raft.probe").preempt_every(coroutine.running(), 100000,
          owner == "debugger")
        client:go(note)
        mirror = client:mirror("fixed", note)
      end))
      assert(mirror:sync())
      assert.equal(wanted, #hooks)
    end)
  end
end)
