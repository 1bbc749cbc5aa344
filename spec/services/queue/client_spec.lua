-- SPDX-License-Identifier: MIT
--
-- client:take, on simulated members.

local raft = require "raft"

local function with_job(fn)
  return function()
    local result = raft.scenario { machine = "raft.services",
      run = function(cluster)
        local client = cluster:client()
        client:propose { "put", "mail", "to ann" }
        fn(assert(client:take("mail", { ttl = "3s" })), cluster:client(),
          cluster)
      end }:run { seed = 1 }
    assert(result.ok, tostring(result))
  end
end

local function code_of_take(client, wait)
  return (select(3, client:take("mail", { wait = wait })))
end

describe("a client's job", function()
  it("renews itself until it is done", with_job(function(job, other)
    assert.same({ "to ann", 1 }, { job.value, job.attempt })
    assert.equal("not_ready", code_of_take(other, "10s"))
    assert.is_true(job:held())
    assert.same({ true, true }, { job:done() })
    assert.is_false(job:held())
    assert.equal("not_ready", code_of_take(other, "10s"))
  end))

  it("is offered again after its delay", with_job(function(job, other)
    assert.same({ true, true }, { job:release "5s" })
    getmetatable(job).__close(job)
    assert.equal("not_ready", code_of_take(other, "4s"))
    assert.equal(2, other:take("mail", { wait = "2s" }).attempt)
  end))

  it("is given back at the end of its block", with_job(function(job, other)
    getmetatable(job).__close(job)
    assert.equal(2, other:take("mail", { wait = "1s" }).attempt)
  end))

  it("is lost once a renewal is refused", with_job(function(job, other, cluster)
    other:propose { "purge", "mail" }
    cluster:sleep "1500ms"
    assert.is_false(job:held())
  end))
end)
