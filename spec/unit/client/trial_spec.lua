-- SPDX-License-Identifier: MIT
--
-- Tests when a client's reads leave a member that says that it is slow.

local Runtime = require "spec.support.client_runtime"

local HINT = Runtime.encode { 2, "alive", { "slow" } }

-- Reads each 300 ms, and returns the endpoints that have answered and the
-- number of trials. Endpoint 0 is slow. on_trial plays the others.
local function run(on_trial, addresses)
  local runtime = Runtime.new { starts_at_first = true, addresses = addresses }
  local readers, trials = "", 0
  for _ = 1, 10 do
    runtime.client:query(Runtime.encode "q", "stale", 150e3)
    for _ = 1, 3 do
      for _, row in ipairs(runtime:did()) do
        local at, request = row[2], row[3]
        if row[1] == "connect" then
          runtime.client:connected(at)
        elseif request.method == "check_read" then
          trials = trials + 1
          on_trial(runtime, at, request.id)
        elseif request.method == "query" then
          if at == 0 then
            runtime.client:message(at, HINT)
          end
          runtime:answer(at, request.id, "answer")
          readers = readers .. math.floor(at)
        end
      end
    end
    assert.equal("ok", runtime:completed_one().code)
    runtime.client:advance(300e3)
  end
  return readers, trials
end

describe("client: at a slow member", function()
  it("moves to a member that passes a trial", function()
    assert.same({ "0011111111", 1 }, { run(function(runtime, at, id)
      runtime:answer(at, id, true)
    end) })
  end)

  it("tries the other members in turn", function()
    assert.equal("0000000222", (run(function(runtime, at, id)
      if at == 2 then
        runtime:answer(at, id, true)
      end
    end)))
  end)

  it("sends no trial if it has a single address", function()
    assert.same({ "0000000000", 0 }, { run(function() end, { "a:1" }) })
  end)

  for name, on_trial in pairs {
    ["have no leader"] = function(runtime, at, id)
      runtime:refuse(at, id, "not_leader")
    end,
    ["are slow too"] = function(runtime, at, id)
      runtime.client:message(at, HINT)
      runtime:answer(at, id, true)
    end,
    ["are too distant for its timeout"] = function(runtime, at, id)
      runtime.client:advance(60e3)
      runtime:answer(at, id, true)
    end,
  } do
    it("stays if the others " .. name, function()
      assert.same({ "0000000000", 2 }, { run(on_trial) })
    end)
  end
end)
