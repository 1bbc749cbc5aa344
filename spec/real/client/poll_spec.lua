-- SPDX-License-Identifier: MIT
--
-- Tests the option poll with cqueues and luv, and with the functions that
-- docs/examples has for them.

local Cluster = require "spec.real.cluster"
local constants = require "spec.support.constants"
local core = require "raft.core"
local cqueues = require "cqueues"
local uv = require "luv"

local LUA = Cluster.COMMAND:match "%S+"

local function poll_of(name)
  local file = assert(io.open(("docs/examples/poll_%s.lua"):format(name)))
  local text = file:read "*a":match "local function poll.-\nend\n"
  file:close()
  return assert((rawget(_G, "loadstring") or load)("local cqueues, uv = ... "
    .. text .. "return poll"))(cqueues, uv)
end

-- Each runs main(spawn) until all coroutines have ended, or for a minute.
local RUN = {
  cqueues = function(main)
    local loop = cqueues.new()
    main(function(fn) loop:wrap(fn) end)
    assert(loop:loop(60))
    assert(loop:empty(), "a coroutine still waits")
    loop:close()
  end,
  luv = function(main)
    local left, timer = 0, uv.new_timer()
    uv.update_time()
    timer:start(60000, 0, uv.stop)
    timer:unref()
    main(function(fn)
      left = left + 1
      coroutine.wrap(function()
        fn()
        left = left - 1
      end)()
    end)
    uv.run()
    timer:close()
    uv.run "nowait"
    assert(left == 0, "a coroutine still waits")
  end,
}

describe("the option poll", function()
  local cluster

  lazy_setup(function()
    cluster = Cluster.new { count = 1, tls = true,
      member = { machine = "raft.services" } }
    cluster:start_all()
    cluster:ready()
  end)

  lazy_teardown(function() cluster:close() end)

  for name, run in pairs(RUN) do
    local poll, client, polls = poll_of(name), nil, 0

    local function open(module)
      polls = 0
      client = cluster:client({ poll = function(...)
        polls = polls + 1
        return poll(...)
      end }, module)
    end

    local function spec(text, fn)
      it(("in %s %s"):format(name, text), function()
        finally(function() client:close() end)
        fn()
      end)
    end

    spec("lets few calls of raft.plain connect at once", function()
      open "raft.plain"
      local connect, begun, at_once = client.sockets.connect, 0, nil
      function client.sockets.connect(...)
        begun = begun + 1
        poll(nil, nil, 0.001)
        at_once = at_once or begun
        return connect(...)
      end
      run(function(spawn)
        for _ = 1, 80 do
          spawn(function() assert(client:query { "get", "x" }) end)
        end
      end)
      assert.is_true(at_once < 80, at_once)
    end)

    for _, module in ipairs(Cluster.CLIENTS) do
      spec("lets many coroutines wait for each other: " .. module, function()
        open(module)
        local queue, ids, count = name .. module, {}, 0
        run(function(spawn)
          for _ = 1, 10 do
            spawn(function()
              local _, job = client:propose({ "take", queue, "1h" },
                { wait = "60s" })
              ids[job.value] = job.id
            end)
          end
          for i = 1, 10 do
            spawn(function()
              local _, id = client:propose { "put", queue, i }
              for _ = 1, 5 do
                local _, job = client:query { "job", id }
                count = count + (job.value == i and 1 or 0)
              end
            end)
          end
        end)
        assert.same({ 10, 50 }, { #ids, count })
      end)
    end

    spec("does not poll, and ends all waits when the client closes", function()
      -- On a slow host, the waiters would check the driver meanwhile.
      finally(constants.lower("raft.internal.client.common.scheduler",
        "LOOK_MAX_US", 250000, 60000000))
      open()
      local ended, idle = {}, nil
      run(function(spawn)
        for i = 1, 100 do
          spawn(function() ended[i] = select(3, client:sleep "1h") end)
        end
        spawn(function()
          client:run()
          ended[101] = "closed"
        end)
        spawn(function()
          poll(nil, nil, 0.01)
          idle = polls
          poll(nil, nil, 0.12)
          idle = polls - idle
          client:sleep "1ms" -- ends before the sleep of the driver
          client:close()
        end)
      end)
      assert.is_true(idle <= 2, idle)
      assert.equal(("closed"):rep(101), table.concat(ended))
    end)

    for _, wakeup in ipairs { core.wakeup_fd, function() end } do
      spec("hands the loop on, "
        .. (wakeup == core.wakeup_fd and "with" or "without")
        .. " descriptors", function()
        local real, ended = core.wakeup_fd, {}
        core.wakeup_fd = wakeup
        open()
        local ok, message = pcall(run, function(spawn)
          for i, time in ipairs { "1ms", "20ms", "30ms", "1ms" } do
            spawn(function()
              client[i == 2 and "step" or "sleep"](client, time)
              ended[i] = i
            end)
          end
        end)
        core.wakeup_fd = real
        assert(ok, message)
        assert.same({ 1, 2, 3, 4 }, ended)
      end)
    end

    spec("renews a lock, and serves callbacks, while one waits", function()
      open()
      local is_held, seen
      run(function(spawn)
        spawn(function()
          local lock = client:lock(name, { ttl = "1h" })
          spawn(function() client:run() end)
          poll(nil, nil, 0.001)
          client:propose({ "release", name, lock.token }, function()
            seen = select(2, client:query { "holder", name }).token
          end)
          while lock:held() do -- only the renewal can notice the release
            poll(nil, nil, 0.001)
          end
          is_held = lock:held()
        end)
      end)
      assert.same({ false, 0 }, { is_held, seen })
    end)

    spec("blocks outside coroutines, and leaves no descriptor", function()
      open()
      assert(client:query { "get", "x" })
      local before = #core.file_list "/proc/self/fd"
      assert.equal(0, polls)
      run(function(spawn)
        for _ = 1, 5 do
          spawn(function() client:query { "get", "x" } end)
        end
      end)
      client:close()
      assert.is_true(#core.file_list "/proc/self/fd" <= before)
    end)
  end

  it("lets raft.plain read a keep-alive and the end at once", function()
    local is_armed = false
    local client = cluster:client({ poll = function(fd, _, seconds)
      local is_readable = core.poll({ fd }, {}, seconds * 1e6) > 0
      if is_armed and is_readable then
        is_armed = false
        cluster:kill(1)
        cluster:start(1)
      end
    end }, "raft.plain")
    coroutine.wrap(function()
      assert(client:query { "get", "x" })
      is_armed = true
      assert(client:query({ "holder", "free", 0 }, { wait = "300ms" }))
    end)()
    client:close()
    assert.is_false(is_armed)
  end)

  it("serves the others after the error of a callback", function()
    local client, failure, woken = cluster:client { poll = poll_of "cqueues" }
    local loop = cqueues.new()
    loop:wrap(function() client:sleep "1h" end)
    assert(loop:step(0))
    loop:wrap(function()
      client:query({ "get", "x" }, function() error("mine", 0) end)
      while not failure do
        client:sleep "1ms"
      end
      woken = true
    end)
    failure = select(2, loop:loop(60))
    assert(loop:loop(60))
    client:close()
    assert.same({ "mine", true }, { failure, woken })
  end)
end)

it("the examples of the option poll run #once", function()
  local cluster = Cluster.new { count = 1,
    member = { machine = "raft.services" } }
  finally(function() cluster:close() end)
  cluster:start_all()
  cluster:ready()
  for name in pairs(RUN) do
    local code, out = Cluster.sh(("timeout 60 %s docs/examples/poll_%s.lua %s"
      .. " 2>&1 | sort"):format(LUA, name, cluster.addresses[1]))
    assert.same({ 0, "turn of A\nturn of B\nturn of C\n" }, { code, out })
  end
end)
