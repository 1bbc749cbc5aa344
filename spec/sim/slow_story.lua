-- SPDX-License-Identifier: MIT
--
-- Runs simulated stories in which a leader becomes slow.

local raft = require "raft"
local sim = require "raft.sim"
local assert = require "luassert"

-- Each of these makes a part of a member slow, or fast again.
local function disk(cluster, id, on)
  cluster:disk(id, { slow = on and "200ms" })
end

local function links(cluster, id, on)
  cluster:slow_link(id, cluster:others(id), on and "40ms")
  cluster:slow_link(cluster:others(id), id, on and "40ms")
end

local function machine(cluster, id, on)
  cluster:machine(id, { stalls = on })
end

local function process(cluster, id, on)
  cluster[on and "pause" or "resume"](cluster, id)
end

-- Runs a story beside a writer, after member 2 has led for a while.
local function passes(options, story, prepare)
  local result = raft.scenario {
    members = options.members, timeout = "2h",
    sim_options = sim.mix({ delay_min_us = 100,
      delay_max_us = 200 }, options),
    run = function (cluster)
      local client, t = cluster:client(), { writes = true }
      local is_over, term = false, 0
      local function repeatedly(fn)
        cluster:spawn(function ()
          while not is_over do
            fn()
          end
        end)
      end
      -- 'choose' returns the member for the next round, if any.
      function t.cycle(switch, choose, on, off)
        repeatedly(function ()
          local id = choose(cluster)
          if id then
            switch(cluster, id, true)
          end
          cluster:sleep(on or "80ms")
          if id then
            switch(cluster, id, false)
          end
          cluster:sleep(off or "20ms")
        end)
      end
      function t.slow(switch, id)
        if switch == disk or switch == links then
          switch(cluster, id, true)
        else
          t.cycle(switch, function () return id end)
        end
      end
      function t.elections_after(time)
        cluster:sleep(time)
        return cluster:status(cluster:await_leader()).term - term
      end
      -- Makes the disk of member 2 slow for five seconds.
      function t.glitch()
        cluster:disk(2, { slow = "300ms" })
        cluster:sleep "5s"
        cluster:disk(2, { slow = false })
      end
      if prepare then
        prepare(cluster)
      end
      client:propose { "set", "x", 0 }
      if cluster:await_leader() ~= 2 then
        cluster:transfer(2)
      end
      repeatedly(function ()
        local start = cluster:now()
        if t.writes then
          client:try("propose", { "set", "x", 1 })
        end
        t.latency_us = cluster:now() - start
        cluster:sleep { "50ms", "250ms" }
      end)
      term = t.elections_after "7s"
      assert.equal(2, cluster:leader())
      story(cluster, t)
      is_over = true
    end }:run { seed = 1 }
  assert(result.ok, result.traceback or tostring(result))
end

return { disk = disk, links = links, machine = machine, process = process,
  passes = passes }
