-- SPDX-License-Identifier: MIT
--
-- Tests what a client reports when members refuse its certificate.

local Runtime = require "spec.support.client_runtime"

describe("client: a command whose certificate is refused", function ()
  local function send(addresses)
    local runtime, endpoint = Runtime.ready { addresses = addresses }
    runtime.client:propose(Runtime.encode "x")
    runtime:did_one "send"
    return runtime, endpoint
  end

  local function next_connection(runtime)
    for _ = 1, 1000 do
      for _, row in ipairs(runtime:did()) do
        if row[1] == "connect" then
          return row[2]
        end
      end
      runtime.client:advance(1000)
    end
    error "the client does not connect"
  end

  it("has an unknown outcome if a member may have read it before", function ()
    local runtime, endpoint = send { "a:1" }
    runtime.client:disconnected(endpoint)
    runtime.client:denied(next_connection(runtime))
    assert.equal("unknown", runtime:completed_one().code)
  end)

  it("is denied only when no member is left to try", function ()
    local runtime, endpoint = send { "a:1", "b:1", "c:1" }
    runtime.client:denied(endpoint)
    runtime.client:denied(next_connection(runtime))
    assert.same({}, runtime:completed())
    runtime.client:denied(next_connection(runtime))
    assert.equal("denied", runtime:completed_one().code)
  end)
end)
