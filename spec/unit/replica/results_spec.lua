-- SPDX-License-Identifier: MIT
--
-- No call may get the result of another. The test machine answers "big one"
-- with 7000 bytes, which a member sends from the session without a copy.

local harness = require "spec.support.harness"

describe("replica: a large result", function ()
  local made, client, session

  before_each(function ()
    made = harness.new {}
    client = harness.client(made, 1)
    session = client:open_session()
  end)

  it("that is still unsent keeps its request's id after a retry", function ()
    made:delay_reply(1)
    local first = client:propose("big one", session, 1, 1)
    made:settle()
    assert.equal(7000, #client:apply("big one", session, 1, 1).result)
    made:send_reply(1, client.connection)
    assert.equal(first, harness.answers(made)[1].id)
  end)

  it("does not go to a new connection with the same number", function ()
    made:hold_machine(1, true)
    client:apply("big one", session, 1, 1)
    made:hang_up(1, client.connection)
    client:ask("status", {})
    made:hold_machine(1, false)
    made:settle()
    assert.same({}, harness.answers(made))
    assert.equal(7000, #client:apply("big one", session, 1, 1).result)
  end)
end)

describe("replica: a session number that is drawn twice", function ()
  it("goes to the first client only", function ()
    local made = harness.new {}
    local answers = {}
    for i = 1, 2 do
      made:set_seed(7)
      answers[i] = harness.client(made, 1, i):ask("open_session", {})
    end
    assert.is_number(answers[1].result)
    assert.equal("overloaded", answers[2].code)
  end)
end)
