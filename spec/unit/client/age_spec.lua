-- SPDX-License-Identifier: MIT
--
-- Tests the age that the repetition of a command with a key states.

local Runtime = require "spec.support.client_runtime"

local SECOND = 1e6

-- Returns a function that refuses the latest attempt after some seconds, and
-- returns the age of the next one in seconds, or nil if it states none.
local function begin()
  local runtime, endpoint = Runtime.ready()
  runtime.client:propose(Runtime.encode "x" .. Runtime.encode { key = "k" },
    3600 * SECOND, nil, nil, nil, true)
  local _, request = runtime:did_one "send"
  assert.equal(0, request.age_ms)
  return function (code, seconds)
    runtime:keep_alive(endpoint, (seconds or 0) * SECOND)
    runtime:refuse(endpoint, request.id, code)
    for _ = 1, 100 do
      local row = runtime:did()[1]
      if row then
        request = row[3]
        return request.age_ms > 0 and math.floor(request.age_ms / 1000) or nil
      end
      runtime.client:advance(5000)
    end
  end, runtime
end

describe("client: a command with a key", function ()
  it("ages from the first attempt that may have been applied", function ()
    local refuse, runtime = begin()
    assert.is_nil(refuse("overloaded", 5))
    assert.equal(2, refuse("unknown", 2))
    assert.equal(5, refuse("overloaded", 3))
    refuse "key_expired"
    assert.equal("key_expired", runtime:completed_one().code)
  end)

  it("is in doubt if a member refuses its age, as 1.10 does", function ()
    local refuse, runtime = begin()
    refuse "unknown"
    refuse "malformed"
    assert.equal("unknown", runtime:completed_one().code)
  end)
end)
