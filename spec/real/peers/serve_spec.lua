-- SPDX-License-Identifier: MIT
--
-- Runs the command line with which the manual starts a cluster.

local Fleet = require "spec.real.peers.fleet"

describe("luaraft serve --peers", function ()
  it("bootstraps a cluster, and replaces a lost disk", function ()
    local fleet = Fleet.new(3)
    finally(function () fleet:close() end)
    local function start(host)
      Fleet.start(host, Fleet.serve(host, fleet:with_peers(host,
        { "--limits", '{"segment_bytes":65536}' })))
    end
    for _, host in ipairs(fleet.hosts) do
      start(host)
    end
    fleet:bootstrap()
    assert.same({ 1, 2, 3 }, fleet:settle())
    fleet:await_writes(3)
    local third = fleet.hosts[3]
    assert.matches("listens at " .. third.at, Fleet.log(third), 1, true)
    fleet:stop(third, "TERM")
    Fleet.wipe(third)
    start(third)
    assert.same({ 1, 2, 4 }, fleet:settle())
    fleet:check_writes()
  end)
end)
