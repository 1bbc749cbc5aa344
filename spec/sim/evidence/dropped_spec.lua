-- SPDX-License-Identifier: MIT
--
-- Slips with which a test would drop a failure, and correct tests that resemble
-- them.

local doubts = require "raft.internal.checker.doubts"
local raft = require "raft"
local sim_command = require "spec.support.sim_command"

local function run(script, given)
  given = given or {}
  given.run = script
  return raft.scenario(given):run()
end

local function assert_passes(result)
  assert.is_true(result.ok, tostring(result))
end

describe("a scenario's run", function()
  it("fails if it returns false, or nil and a message", function()
    assert.matches("dropped_spec.lua:%d+: run returned false$",
      run(function() return false end).violation.text)
    assert.matches("run returned nil: no leader$",
      run(function() return nil, "no leader" end).violation.text)
    assert_passes(run(function() return nil end))
  end)

  it("is inconclusive after a wait's default timeout", function()
    local function wait(cluster)
      cluster:wait_until(function() cluster:sleep "10s" end)
    end
    assert.matches('accept = { "expired_wait" }', run(wait).unknown)
    assert_passes(run(wait, { accept = { "expired_wait" } }))
  end)
end)

describe("a started call", function()
  local function start(command, after)
    return function(cluster)
      local client = cluster:client()
      client:propose { "set", "x", 1 }
      local call = client:start("propose", command)
      if after then
        after(cluster, call)
      end
    end
  end

  it("leaves a doubt if nobody reads its error", function()
    local function sleep(cluster) cluster:sleep "1s" end
    for _, script in ipairs { start { "sett" }, start({ "sett" }, sleep) } do
      assert.matches('dropped_spec.lua:%d+: nobody has read.*"unread_error"',
        run(script).unknown)
    end
    assert_passes(run(start { "sett" }, { accept = { "unread_error" } }))
  end)

  it("leaves none if it is read, or if a service refuses it", function()
    assert_passes(run(start({ "sett" }, function(_, call) call:try() end)))
    assert_passes(run(start { "take", "mail", "1s" },
      { machine = "raft.services" }))
  end)
end)

describe("a scenario's client", function()
  it("refuses the options that raft.client refuses", function()
    for option, script in pairs {
      ["client:propose: option timeout"] = function(cluster)
        cluster:client():propose({ "set", "x", 1 }, { timeout = "0s" })
      end,
      ["client:try: option index"] = function(cluster)
        cluster:client():try("query", "x", { read = "stale", index = 0 })
      end,
      ["cluster:client: option timeout"] = function(cluster)
        cluster:client { timeout = "0s" }
      end,
    } do
      assert.matches("^%S*dropped_spec.lua:%d+: " .. option,
        run(script).violation.text)
    end
  end)
end)

local SHOP = [[
local service = require "raft.service"
local S, assert = service.new(), assert
function S:init() self.ids = {} end
function S.command:charge(id) table.insert(self.ids, id) end
function S.query:all() return self.ids end
local function is_short(self) return #self.ids < 1000 end
local function check_ids(self) for _, id in ipairs(self.ids) do assert(id) end
end
service.invariant(S, "rule", function(self)
  %s
end)
return S]]

describe("the test of a service", function()
  local folder

  before_each(function() folder = sim_command.open() end)
  after_each(function() folder:close() end)

  local function shop(body)
    folder:write("shop.lua", SHOP:format(body))
    return folder.folder .. "/shop.lua"
  end

  -- Only the second of three seeds charges anything.
  local function doubt_of(body)
    local doubted
    for seed = 1, 3 do
      doubted = doubts.merge(doubted, raft.scenario { machine = shop(body),
        members = 1, run = function(cluster)
          cluster:client():try("propose", { "charge", seed == 2 and 7 or nil })
        end }:run { seed = seed, keeps_doubts = true })
    end
    return doubts.deciding(doubted)
  end

  it("doubts an invariant that cannot have failed", function()
    assert.matches('shop.lua:9: the invariant "rule" cannot have failed',
      doubt_of('is_short(self, "assert") -- return').text)
  end)

  for _, body in ipairs { "return is_short(self)", "check_ids(self)",
    "if not self.ids then error() end", "while false do assert(self) end" } do
    it("trusts the invariant " .. body, function()
      assert.is_nil(doubt_of(body))
    end)
  end

  it("tells of the operation that has had two effects", function()
    local story = raft.scenario { machine = shop "return true", members = 1,
      duration = "1s", workload = raft.workload.exactly_once {
        call = function(client, id)
          if id == 1003 then
            client:try("propose", { "charge", id })
          end
          return client:try("propose", { "charge", id })
        end,
        effects = function(client) return client:query { "all" }, 0 end,
      } }:run { story = true }.story
    assert.matches("^charge 1003.*\n%(other rows: %d+%)\noperation 1003",
      require("raft.internal.harness.report.story").text(story, ""))
  end)
end)
