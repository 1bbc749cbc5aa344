-- SPDX-License-Identifier: MIT
--
-- What the member saves between the commands of one request changes no result.

local Rig = require "spec.services.rig"
local json = require "raft.internal.support.json"

local SOURCE = [[
local args = require "raft.arguments"
local Class = {}
function S:init() self.object = setmetatable({}, Class) end

function S.command:who() return { self:caller() or "nobody", self:time() } end
function S.command:echo(...) return select("#", ...) end
function S.command:grow() self[#self + 1] = true return { "grown" } end

args.command(S, "empty", args.answer(args.map(args.string(), args.string())))
function S.command:empty() return {} end

args.command(S, "wait", { ttl = args.duration() })
function S.command:wait(ttl) return ttl end

local Weak = { __gc = print }
function S.command:borrow()
  Weak.__gc = nil
  setmetatable({}, Weak)
  self:refuse "no"
end
function S.query:is_weak() return Weak.__gc ~= nil end
function S.command:spoil(how) self.how = how self:after(0, "none") end
function S.timer:none() end

local on_tick = S.on_tick
function S:on_tick(entry)
  on_tick(self, entry)
  if self.how == "raw" then rawset(Class, "__mode", "v") end
  if self.how == "plain" then Class.__mode = "v" end
end
]]

describe("the dispatch of a service", function()
  local rig

  before_each(function() rig = assert(Rig.new(SOURCE)) end)

  -- Applies the entries in one request, and returns their results as JSON.
  local function apply(entries)
    local texts = {}
    for i, entry in ipairs(entries) do
      entry.index, entry.time = i, 10 * i
    end
    for i, result in ipairs(assert(rig.machine:apply(entries))) do
      texts[i] = result.status == "ok" and json.encode(result.value)
        or result.value:match "^[^:]*"
    end
    return texts
  end

  it("gives each command its own caller, time and mark", function()
    assert.same({ '["ann",10]', '["nobody",20]', '["bob",30]', "refused(full)",
      '["nobody",50]', '["grown"]', '["nobody",70]' }, apply {
      { command = { "who" }, client = "ann" }, { command = { "who" } },
      { command = { "who" }, client = "bob" },
      { command = { "grow" }, full = true },
      { command = { "who" }, full = true },
      { command = { "grow" } }, { command = { "who" } },
    })
  end)

  it("sends what the library has made of a handler's answer", function()
    assert.same({ "{}", '{"result":{}}', '{"result":{"result":["grown"]}}' },
      apply {
        { command = { "empty" } }, { command = { "line.try", { "empty" } } },
        { command = { "line.try", { "line.try", { "grow" } } } },
      })
  end)

  it("finds the arguments behind a hole", function()
    assert.same({ "3", "7", "7", "refused(invalid)" }, apply {
      { command = { "echo", 1 } }, { command = { "echo", 1, 2, 3, 4 } },
      { command = { "echo", [7] = 1 } },
      { command = { "echo", 1, 2, 3, 4, 5, 6, 7, 8 } },
    })
  end)

  it("reads a declared duration alike in C and in Lua", function()
    for _, number in ipairs { "0", "9", "10", "007", "999999", "1234567" } do
      for _, unit in ipairs { "us", "ms", "s", "min", "h", "m", "s\0", "" } do
        assert.same({ rig:run("wait", number .. ".0" .. unit) },
          { rig:run("wait", number .. unit) }, number .. unit)
      end
    end
  end)

  for _, how in ipairs { "plain", "raw" } do
    it("finds a forbidden field that no handler has set: " .. how, function()
      rig:run("spoil", how)
      assert.matches("__mode", (select(2, rig:apply { elapsed = 0 })))
    end)
  end

  it("removes a forbidden field that a rollback has put back", function()
    rig:run("echo")
    assert.same({ nil, "no" }, { rig:run "borrow" })
    assert.is_false(rig:ask "is_weak")
  end)
end)
