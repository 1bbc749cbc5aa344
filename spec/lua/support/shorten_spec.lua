-- SPDX-License-Identifier: MIT

local messages = require "raft.internal.support.messages"
local shorten = require "raft.internal.support.shorten"

describe("shorten", function()
  it("keeps whole characters only", function()
    local text = "aé日😀" -- 1, 2, 3 and 4 bytes
    local first = { [0] = "", "a", "a", "aé", "aé", "aé", "aé日", "aé日", "aé日",
      "aé日", text, text }
    local last = { [0] = "", "", "", "", "😀", "😀", "😀", "日😀", "日😀", "é日😀",
      text, text }
    for size = 0, #last do
      assert.equal(first[size], shorten.keep_first(text, size))
      assert.equal(last[size], shorten.keep_last(text, size))
    end
  end)

  it("keeps as many bytes of binary data as it may", function()
    local data = ("\128"):rep(9)
    assert.equal(5, #shorten.keep_first(data, 5))
    assert.equal(5, #shorten.keep_last(data, 5))
  end)

  it("serves messages that quote a value", function()
    assert.equal('the string "' .. ("日"):rep(13) .. '…"',
      messages.describe(("日"):rep(20)))
  end)
end)
