-- SPDX-License-Identifier: MIT
--
-- What the tests say about a service with a mirror and a command that waits.

local lint = require "raft.lint"
local workshop = require "spec.support.workshop"

local MARKET = [[local S = require("raft.service").new()
require("raft.records").define(S, "offers", { key = { "item" }, mirror = true })
function S.ready:offer() return true end
function S.command:offer(item) return self.offers:put { item = item } end
%s
return S]]
local RESTORES = [[function S.commands() return { "offer", "tea" } end
  function S:migrate(image) self:restore(image) %s end]]

describe("the test of a service with a mirror #once #slow", function()
  local function report_of(more)
    local path = workshop.write(MARKET:format(more))
    local report = assert(lint.run { machine = path, commands = 30 })
    os.remove(path)
    return require("raft.internal.support.json").encode(report)
  end

  it("does not take the mirror's epoch for the user's state", function()
    assert.not_matches("to itself", report_of(RESTORES:format ""))
    assert.matches("to itself changes the state",
      report_of(RESTORES:format 'self.offers:delete "tea"'))
  end)

  it("says that the mirror needs a row of an access table", function()
    local remark = "no client may have the mirror offers.mirror"
    local allow = 'require("raft.callers").allow(S, { offer = true, %s })'
    assert.matches(remark, report_of "")
    assert.matches(remark, report_of(allow:format ""))
    assert.not_matches(remark,
      report_of(allow:format '["offers.mirror"] = "ann"'))
  end)

  it("reports the user's command and events, and not the library's", function()
    local text = report_of [[
      function S.commands() return { "line.try", { "offer", "tea" } } end
      require("raft.service").invariant(S, "no tea", function(self)
        return not self.offers:get "tea"
      end)]]
    assert.matches('is broken after entry %d+, { ?\\"offer\\"', text)
    assert.matches('"shown":"[\\"offer\\",', text, 1, true)
    assert.matches("offers.tea = ", text)
    assert.not_matches("publishes", text)
  end)
end)
