-- SPDX-License-Identifier: MIT
local messages = require "raft.internal.support.messages"

describe("messages.describe", function ()
  it("names values in one line, alike on every Lua", function ()
    assert.equal("nothing", messages.describe(nil))
    assert.equal("the number 7", messages.describe(7))
    assert.equal("the number 7", messages.describe(2 ^ 3 - 1))
    assert.equal("the number 9007199254740992", messages.describe(2 ^ 53))
    assert.equal("the number 1.5", messages.describe(1.5))
    assert.equal("the boolean false", messages.describe(false))
    assert.equal('the string "a b"', messages.describe("a b"))
    assert.equal('the string "a\\10\\34b\\0"', messages.describe('a\n"b\0'))
    assert.equal("a table", messages.describe({}))
    assert.equal("a function", messages.describe(print))
  end)

  it("cuts a long string", function ()
    assert.equal('the string "' .. ("x"):rep(40) .. '…"',
      messages.describe(("x"):rep(41)))
  end)
end)

describe("messages.nearest", function ()
  local names = { "listen", "members", "timeout", "dir" }

  it("finds the name that was meant", function ()
    assert.equal("timeout", messages.nearest("tiemout", names))
    assert.equal("members", messages.nearest("member", names))
    assert.equal("members", messages.nearest("MEMBERS", names))
    assert.equal("dir", messages.nearest("dirs", names))
  end)

  it("suggests no dissimilar name", function ()
    assert.is_nil(messages.nearest("colour", names))
    assert.is_nil(messages.nearest("", names))
    assert.is_nil(messages.nearest("x", {}))
  end)
end)
