-- SPDX-License-Identifier: MIT
--
-- raft.atomic searches the state for keys that no snapshot can store, but not
-- for ordinary work. No result shows a search, so this spec compares CPU times.

local Rig = require "spec.services.rig"
local workshop = require "spec.support.workshop"

local SOURCE = [[
require "raft.atomic"
local CACHE, MEMO = {}, {}
function S:init()
  self.all, self.list = {}, {}
  for i = 1, 1e5 do self.list[i] = { i } end
end
function S.command:search(x) self.deep = x end
function S.command:scratch(x)
  local seen = {}
  seen[x] = 1
  self.n = { seen[x] }
end
function S.command:made(x) self.n = { ({ [x] = 1 })[x] } end
function S.command:gone(x) self.all[x] = 1 self.all[x] = nil end
function S.command:cache(x) CACHE[x] = 1 end
function S.command:memo(x) MEMO[#MEMO + 1] = { [x] = 1 } end
function S.command:share() self.n = { self.list } end
function S.command:shift() table.insert(self.list, #self.list, {}) end
function S.command:refused(x) self.all[x] = 1 end
function S.command:ignore() self.n = {} end
]]

local function open()
  return Rig.of(assert(workshop.open(Rig.file_of(SOURCE), { semantics = 8 })))
end

describe("a large service with rollback under semantics 8", function()
  it("is not searched for each command", function()
    local rig, deep = open(), {}
    for _ = 1, 50 do
      deep = { deep }
    end
    local function seconds(count, name, argument)
      local began = os.clock()
      for _ = 1, count do
        local _, message = rig:run(name, argument)
        assert.equal(name == "refused", message ~= nil, message)
      end
      return os.clock() - began
    end
    local limit = 5 * seconds(5, "search", deep)
    for _, name in ipairs { "refused", "gone", "scratch", "made", "cache",
                            "memo", "share", "shift" } do
      assert.is_true(seconds(100, name, {}) < limit, name)
    end
    assert.is_true(seconds(100, "ignore", deep) < limit)
    rig.machine:close()

    -- The library's restore has tables with such keys too.
    local saved, least = open(), math.huge
    rig = open()
    for _ = 1, 3 do
      assert(rig:restore(saved))
      least = math.min(least, seconds(1, "ignore"))
    end
    assert.is_true(least < limit / 100)
    saved.machine:close()
    rig.machine:close()
  end)
end)
