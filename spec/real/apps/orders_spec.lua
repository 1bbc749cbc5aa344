-- SPDX-License-Identifier: MIT
--
-- Runs the example of docs/chaos.md as an ordinary user.

local Cluster = require "spec.real.cluster"
local Runs = require "spec.real.chaos_runs"
local driver = require "raft.chaos.driver"
local helper = require "spec.support.helper"
local input = require "raft.support.input"
local user = require "spec.real.supervisor.user"

local TEST = assert(input.read "docs/examples/orders/test.lua")
local MACHINE = 'machine = "shop.lua",'
-- The faults hit only the application, so one member is enough.
local STORES = { luaraft = MACHINE .. (helper.full and "" or " members = 1,"),
                 postgres = 'driver = "postgres", members = 1,' }
local MISTAKES = { { "retry", "but has %d+ effects" },
  { "ack", "was acknowledged, but has no effect" },
  { "fence", "was acknowledged, but has no effect" } }

local function it_with(store)
  if require("raft.chaos.hosts").obstacle() then
    return pending
  elseif store == "postgres" and not (pcall(driver.load, store)
         and Cluster.sh(user.PYTHON .. " -c 'import psycopg2'") == 0) then
    return pending
  end
  return it
end

describe("the example of an application #once", function()
  local runs

  before_each(function() runs = Runs.new() end)
  after_each(function() runs:close() end)

  local function run(store, mistake, seed)
    Cluster.sh("cp docs/examples/orders/*.* docs/clients/luaraft_client.py "
      .. runs.dir)
    local test = TEST:gsub(MACHINE, STORES[store])
    if mistake == "none" and not helper.full then
      test = test:gsub("strikes = 6", "strikes = 3") -- each fault once
    end
    runs:write("test", test)
    user.give(runs)
    return runs:run("test.lua --seed " .. seed,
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
    local function case(is_in_ci, name, fn)
      local tag = is_in_ci and store == "luaraft" and "#all" or "#full"
      it_with(store)(("%s on %s %s"):format(tag, store, name), fn)
    end

    for _, row in ipairs(MISTAKES) do
      case(row[1] == "ack", "fails with the mistake " .. row[1], function()
        local code, said = run(store, row[1], 1)
        assert.equal(1, code, said)
        assert.matches(row[2], said)
        assert.matches("worker%-%d[^\n]*charging order",
          runs:read "test-1-chaos/summary.txt")
        assert.matches("charging order", runs:read "test-1-chaos/all.log")
      end)
    end

    for seed = 1, 5 do
      case(seed == 1, "passes with seed " .. seed, function()
        local code, said = run(store, "none", seed)
        assert.equal(0, code, said)
      end)
    end
  end
end)
