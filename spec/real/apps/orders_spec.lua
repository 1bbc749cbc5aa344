-- SPDX-License-Identifier: MIT
--
-- Runs the example of docs/chaos.md as an ordinary user.

local Cluster = require "spec.real.cluster"
local Runs = require "spec.real.chaos_runs"
local installed = require "spec.real.installed"
local input = require "raft.internal.support.input"
local user = require "spec.real.supervisor.user"

local TEST = assert(input.read "docs/examples/orders/test.lua")
local MACHINE = 'machine = "shop.lua"'
local TOUR = "nemesis = raft.nemesis.tour {},"
local STORES = { luaraft = MACHINE, postgres = 'driver = "postgres"' }
-- Each mistake, the cell of the tour that finds it, and the cell's verdict.
local MISTAKES = { { "retry", "api>store reset", "REPEATED" },
  { "ack", "worker>store kill", "LOST" },
  { "fence", "worker pause", "ERASED" } }

local function it_with(store)
  if require("raft.internal.chaos.hosts").obstacle() then
    return pending
  elseif store == "postgres" and not (installed(store)
         and Cluster.sh(user.PYTHON .. " -c 'import psycopg2'") == 0) then
    return pending
  end
  return it
end

describe("the example of an application #once", function()
  local runs

  before_each(function() runs = Runs.new() end)
  after_each(function() runs:close() end)

  local function run(store, mistake, faults)
    Cluster.sh("cp docs/examples/orders/*.* docs/clients/luaraft_client.py "
      .. runs.dir)
    local test = TEST:gsub(MACHINE, STORES[store]):gsub(TOUR, faults)
      :gsub("exactly_once {", '%0 pause = "800ms",') -- a tour ignores this
    runs:write("test", test)
    user.give(runs)
    return runs:run("test.lua --seed 1",
      ('env PATH="/usr/bin:$PATH" MISTAKE=%s %s'):format(mistake,
        user.prefix()))
  end

  it("is the test that the manual shows", function()
    local page = assert(input.read "docs/chaos.md")
    assert.equal(TEST:match "\n\n(.*)",
      page:match "## Test your application.-```lua\n(.-)```")
    assert.truthy(page:find(STORES.postgres, 1, true))
  end)

  for _, store in ipairs { "luaraft", "postgres" } do
    for _, row in ipairs(MISTAKES) do
      local mistake, cell, verdict = row[1], row[2], row[3]
      it_with(store)(("#full on %s shows %s"):format(store, mistake), function()
        local code, said = run(store, mistake,
          ("nemesis = raft.nemesis.tour { only = { %q } },"):format(cell))
        assert.equal(1, code, said)
        assert.matches(verdict .. " %d+", said)
      end)
    end

    it_with(store)(("#full on %s passes the tour"):format(store), function()
      local code, said = run(store, "none", TOUR)
      assert.equal(0, code, said)
    end)
  end

  describe("with the reference's faults at a log line #all", function()
    local aimed = assert(input.read "docs/reference/nemeses.md")
      :match "## Faults at a log line.-```\n(.-)```"

    it_with("luaraft")("fails with the mistake ack", function()
      local code, said = run("luaraft", "ack", aimed)
      assert.equal(1, code, said)
      assert.matches("was acknowledged, but has no effect", said)
      assert.matches("worker%-%d[^\n]*charging order",
        runs:read "test-1-chaos/summary.txt")
      assert.matches("charging order", runs:read "test-1-chaos/all.log")
    end)

    it_with("luaraft")("passes without a mistake", function()
      local code, said = run("luaraft", "none", aimed)
      assert.equal(0, code, said)
    end)
  end)
end)
