-- SPDX-License-Identifier: MIT
--
-- faults.lua - what happens to the clients' member. Member 1 leads at first.

local Cluster = require "spec.real.cluster"

local function inject_all(site, command)
  for id = 1, 3 do
    site:inject(id, command)
  end
end

-- Lets 'strike' meet a write of each client that is in the log, but not yet
-- answered. A client that repeats it without a session or key applies it twice.
local function amid_writes(strike)
  return function (site, victim)
    inject_all(site, "sync 450000")
    local since = site.now()
    site:await(0.4, function (history)
      local writes = history.calls.write
      local began = #writes > 0 and writes[#writes].began or 0
      return began > since and site.now() > since + site.PAUSE * 1.2
    end)
    site:unpin()
    strike(site, victim)
    inject_all(site, "sync 0")
  end
end

local function await_status(site, id, what, is_reached)
  site.cluster:wait_slowly(what, function ()
    local status = site.cluster:status(id)
    return status and is_reached(status)
  end)
end

-- A follower loses only the leader. A leader loses both followers.
local function set_links(site, victim, outgoing, incoming)
  for follower = 2, 3 do
    if victim == 1 or victim == follower then
      for from, to in pairs { [1] = follower, [follower] = 1 } do
        site:inject(from, outgoing .. " " .. to)
        site:inject(from, incoming .. " " .. to)
      end
    end
  end
end

-- Log files are allocated in advance, so it takes commands to fill them.
local function fill_disk(site, victim)
  site:unpin()
  site:inject(victim, "left 0")
  await_status(site, victim, "a full disk", function (status)
    for _, trouble in ipairs(status.troubles) do
      if trouble.name == "disk_full" then
        return true
      end
    end
    site.cluster.watcher:propose({ "set", "padding", ("x"):rep(200000) },
      { timeout = "100ms" })
  end)
end

-- As in "Rolling restart" of docs/troubles.md.
local function restart_all(site, victim)
  local cluster = site.cluster
  site:unpin()
  for turn = 0, 2 do
    local id = (victim + turn - 1) % 3 + 1
    cluster:kill(id, "TERM")
    cluster:wait_end(id)
    site:start_member(id)
    cluster:wait_slowly("member " .. id .. " to serve", function ()
      return Cluster.sh(("curl -qfs --noproxy '*' -m 60 '%s/health?linear'")
        :format(cluster.addresses[id])) == 0
    end)
  end
end

---@class spec.situations.Fault
---@field name string
---@field strike fun(site: table, victim: integer) must call site:unpin
---@field heal fun(site: table, victim: integer)? lets the victim deliver the
--- commands that it still has
---@field is_over boolean? the victim is sound again after 'strike'

---@type spec.situations.Fault[]
return {
  { name = "killed",
    strike = amid_writes(function (site, victim)
      site.cluster:kill(victim)
    end) },
  { name = "frozen",
    strike = amid_writes(function (site, victim)
      site.cluster:kill(victim, "STOP")
    end),
    heal = function (site, victim)
      site.cluster:kill(victim, "CONT")
    end },
  { name = "cut off",
    strike = amid_writes(function (site, victim)
      set_links(site, victim, "cut", "deafen")
    end),
    heal = function (site, victim)
      set_links(site, victim, "mend", "hear")
    end },
  { name = "full", strike = fill_disk,
    heal = function (site, victim)
      site:inject(victim, "left -1")
    end },
  { name = "slow",
    strike = function (site, victim)
      site:unpin()
      site:inject(victim, "sync 600000")
    end },
  { name = "restarted", strike = restart_all, is_over = true },
}
