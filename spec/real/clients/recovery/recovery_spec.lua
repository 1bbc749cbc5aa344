-- SPDX-License-Identifier: MIT
--
-- After a hiccup, a client at a healthy member gets all answers again. A seed
-- chooses the delays, deadlines, pause and callers of hiccup.py.

local Cluster = require "spec.real.cluster"
local rig = require "spec.real.clients.rig"
local web = require "spec.real.http.web"

local HERE = " spec/real/clients/"
local PYTHON = rig.LANGUAGES[1].command .. HERE .. "scripted/driver.py"
local JAVASCRIPT = rig.LANGUAGES[2].command .. HERE .. "scripted/driver.mjs"

local DRIVERS = {
  { "Python", PYTHON },
  { "asyncio", PYTHON .. " asyncio" },
  { "asyncio with batches", PYTHON .. " batch" },
  { "JavaScript", JAVASCRIPT },
  { "JavaScript with batches", JAVASCRIPT .. " batch" },
  { "raft.plain", "scripts/lua" .. HERE .. "recovery/plain.lua" },
}

local MACHINE = [[
local Echo = require("raft.service").new()
function Echo.command:echo(name) return name end
function Echo.query:echo(name) return name end
return Echo
]]

local function check(driver, seed)
  local cluster = Cluster.new { count = 1, tls = seed % 2 == 0 }
  finally(function ()
    cluster:close()
  end)
  cluster.member.machine = web.write(cluster.dir .. "/echo.lua", MACHINE)
  cluster:start_all()
  cluster:ready()
  local tls = cluster.member.tls and "LUARAFT_TLS=" .. cluster.member.tls
  assert.same({ 0, "" }, { Cluster.sh(("env PYTHONPATH=bindings/python %s "
    .. "timeout 60 /usr/bin/python3%srecovery/hiccup.py %d %s %s %s"):format(
    tls or "", HERE, seed, cluster.addresses[1], cluster.pids[1], driver)) })
end

describe("after a hiccup #once", function ()
  for _, driver in ipairs(DRIVERS) do
    for seed = 1, 12 do
      local tag = seed <= 2 and "#full" or "#search"
      it(("%s recovers with seed %d %s"):format(driver[1], seed, tag),
        function ()
          check(driver[2], seed)
        end)
    end
  end
end)
