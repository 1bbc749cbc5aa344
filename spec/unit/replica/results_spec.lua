-- SPDX-License-Identifier: MIT
--
-- No call may get the result of another. The test machine answers "big one"
-- with 7000 bytes, which a member sends from the session without a copy.

local harness = require "spec.support.harness"

describe("replica: a large result", function ()
  local cluster, client, session

  before_each(function ()
    cluster = harness.new {}
    client = harness.client(cluster, 1)
    session = client:open_session()
  end)

  it("that is still unsent keeps its request's id after a retry", function ()
    cluster:delay_reply(1)
    local first = client:propose("big one", session, 1, 1)
    cluster:settle()
    assert.equal(7000, #client:apply("big one", session, 1, 1).result)
    cluster:send_reply(1, client.connection)
    assert.equal(first, harness.answers(cluster)[1].id)
  end)

  it("does not go to a new connection with the same number", function ()
    cluster:hold_machine(1, true)
    client:apply("big one", session, 1, 1)
    cluster:hang_up(1, client.connection)
    client:ask("status", {})
    cluster:hold_machine(1, false)
    cluster:settle()
    assert.same({}, harness.answers(cluster))
    assert.equal(7000, #client:apply("big one", session, 1, 1).result)
  end)
end)

describe("replica: a session number that is drawn twice", function ()
  it("goes to the first client only", function ()
    local cluster = harness.new {}
    local answers = {}
    for i = 1, 2 do
      cluster:set_seed(7)
      answers[i] = harness.client(cluster, 1, i):ask("open_session", {})
    end
    assert.is_number(answers[1].result)
    assert.equal("overloaded", answers[2].code)
  end)
end)
