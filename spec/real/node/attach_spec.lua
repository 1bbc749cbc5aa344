-- SPDX-License-Identifier: MIT
--
-- Tests node:attach with a host of coroutines that preempts them.

local Cluster = require "spec.real.cluster"
local Host = require "spec.real.client.preempting"
local raft = require "raft"

local IS_PUC_51 = _VERSION == "Lua 5.1" and not rawget(_G, "jit")

describe("node:attach with spawn and poll", function ()
  local dir, address, host, nodes, stops

  local function pace()
    return 37
  end

  local function spawn(fn)
    return host:spawn(fn, pace)
  end

  local function await(check)
    while not check() do
      Host.poll(nil, nil, 0.005)
    end
  end

  -- Starts a founder, and at later calls a joiner.
  local function start(on_leadership)
    local id = #nodes + 1
    nodes[id] = assert(raft.node { dir = dir .. "/" .. id, machine = "raft.kv",
      listen = address .. id, create = id == 1, join = address .. 1,
      admit = true, on_leadership = on_leadership })
    return nodes[id], nodes[id]:attach({ spawn = spawn, poll = Host.poll },
      function (_, code) table.insert(stops, code) end)
  end

  before_each(function ()
    dir, address = Cluster.folder(), Cluster.host() .. ":710"
    host, nodes, stops = Host.new(), {}, {}
  end)

  after_each(function ()
    for _, node in ipairs(nodes) do
      node:close()
    end
    Cluster.sh("rm -rf " .. dir)
  end)

  it("runs callbacks that wait, and ends with the node", function ()
    local heard, sum = {}, nil
    local node, client = start(function (is_leader)
      local thread, is_own = coroutine.running(), false
      for _, caller in ipairs(host.callers) do
        is_own = is_own or caller.thread == thread
      end
      Host.poll(nil, nil, 0.01)
      table.insert(heard, { is_leader, is_own })
    end)
    host:run(spawn(function ()
      client:propose { "add", "x", 1 }
      client:propose({ "add", "x", 2 }, function (_, n) sum = n end)
      await(function () return sum and heard[1] end)
      node:stop()
      await(function () return #host.callers == 1 end)
    end))
    assert.same({ 3, { { true, true }, { false, true } }, {} },
      { sum, heard, stops })
  end)

  it("joins, leaves, and then calls on_stop once", function ()
    local has_left
    start()
    host:run(spawn(function ()
      local node = start()
      await(function () return not node.jobs[1] end)
      node:leave(function (ok) has_left = ok end)
      await(function () return #host.callers == 3 end)
    end))
    assert.same({ true, { "removed" } }, { has_left, stops })
  end)

  if not IS_PUC_51 then
    it("passes a callback's error to the host, and goes on", function ()
      local errors, sum = {}, nil
      nodes[1] = assert(raft.node { dir = dir .. "/1", machine = "raft.kv",
        listen = address .. 1, create = true })
      local client = nodes[1]:attach({ poll = Host.poll, spawn = function (fn)
        spawn(function () errors[#errors + 1] = select(2, pcall(fn)) end)
      end }, error)
      host:run(spawn(function ()
        client:propose({ "add", "x", 1 }, function () error("mine", 0) end)
        await(function () return errors[1] end)
        client:propose({ "add", "x", 1 }, function (_, n) sum = n end)
        await(function () return sum end)
      end))
      assert.same({ { "mine" }, 2 }, { errors, sum })
    end)
  end

  it("refuses a host without poll", function ()
    nodes[1] = assert(raft.node { dir = dir .. "/1", machine = "raft.kv",
      listen = address .. 1, create = true })
    assert.error_matches(function ()
      nodes[1]:attach({ spawn = spawn }, error)
    end, "node:attach: option poll: expected a function")
  end)
end)
