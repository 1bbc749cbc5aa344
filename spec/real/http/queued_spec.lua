-- SPDX-License-Identifier: MIT
--
-- Tests the header Luaraft-Queued, from which clients learn of an overload.

local shell = require "raft.internal.support.shell"
local web = require "spec.real.http.web"

-- A call computes for as many milliseconds as it says.
local MACHINE = [[
local Machine = {}
Machine.__index = Machine
function Machine.new() return setmetatable({}, Machine) end
function Machine:apply(ms)
  local ends = os.clock() + ms / 1000
  repeat until os.clock() >= ends
end
Machine.query = Machine.apply
function Machine:snapshot() return {} end
function Machine:restore() end
return Machine
]]

local FIELDS = { propose = "command", query = "query" }

describe("Luaraft-Queued", function ()
  local cluster

  lazy_setup(function ()
    cluster = web.cluster(2, function (id, made)
      if id == 2 then -- which starts first
        made.member.machine = web.write(made.dir .. "/machine.lua", MACHINE)
        made.member.sandbox = false
      end
      return {}
    end)
    web.wait_for(cluster, cluster.addresses[2] .. "/health?linear")
  end)

  lazy_teardown(function ()
    cluster:close()
  end)

  local function queued(id, route, kind, body)
    local response = web.get(
      ("%s/%s?timeout=1min"):format(cluster.addresses[id], route), "-H",
      "Luaraft-Forward: 1", "-H", "Content-Type: application/" .. kind,
      "--data-binary", body)
    assert.equal(200, response.status)
    return tonumber(response.headers["luaraft-queued"])
  end

  for _, route in ipairs { "propose", "query" } do
    for id, member in ipairs { "leader", "follower" } do
      it(("has the wait of /%s at the %s"):format(route, member), function ()
        local lines = ('{"F":100}\n{"F":101}\n'):gsub("F", FIELDS[route])
        assert.is_true(queued(id, route, "x-ndjson", lines) >= 50)
      end)
    end

    it("omits the call's own run for /" .. route, function ()
      assert.is_true(queued(1, route, "json", "400") < 400)
    end)

    it("omits the wait for a majority for /" .. route, function ()
      web.pause(cluster, 2)
      local resume = assert(shell.open("sleep 0.6; kill -CONT %s",
        tostring(cluster.pids[2])))
      assert.is_true(queued(1, route, "json", "0") < 400)
      resume:close()
    end)
  end
end)
