-- SPDX-License-Identifier: MIT
--
-- An override closes the built-in handlers that could do its job.

local Rig = require "spec.services.rig"
local null = require("raft").null

local CLOSED = { nil, "unsupported" }

-- Opens all built-in services, with handlers replaced by ones that call them.
local function overriding(paths, more)
  local lines = {}
  for i, path in ipairs(paths) do
    local handler = ('require("raft.services.%s").%s[%q]')
      :format(path:match "^(%a+)%.(%a+)%.(.*)$")
    lines[i] = ("do local old = %s; %s = function(...) return old(...) end end")
      :format(handler, handler)
  end
  return assert(Rig.new(table.concat(lines, "\n")
    .. '\nS = service.new((require "raft.services"))\n' .. (more or "")))
end

describe("an override", function()
  local WRITE = { set = { k = 1 } }

  it("of set closes transact, and says what to do", function()
    local rig = overriding { "store.command.set" }
    assert.same(CLOSED, { rig:run("transact", WRITE) })
    assert.same(CLOSED, { rig:run("line.try", { "transact", WRITE }) })
    assert.matches("its own set, whose checks transact would pass by; it must"
      .. " override transact too, or say with callers.allow who may call it",
      (select(2, rig.machine:query { "ready", { "transact", WRITE } })), 1,
      true)
    assert(rig:run("set", "k", 1) and rig:run("delete", "k"))
  end)

  it("may also be a guard", function()
    local rig = overriding({}, "function S.ready:set() return true end")
    assert.same(CLOSED, { rig:run("transact", WRITE) })
  end)

  it("closes nothing for a part that the service lacks", function()
    local rig = assert(Rig.new [[require "raft.services.store"
      function S.query:get() end]])
    assert.is_table(rig:ask("events", "changes"))
  end)

  it("of get closes list, and the events of the store only", function()
    local rig = overriding { "store.query.get" }
    assert.same(CLOSED, { rig:ask "list" })
    assert.same(CLOSED, { rig:ask("events", "changes", "0-0") })
    assert.same({}, rig:ask("events", "other", "0-0").events)
  end)

  it("of delete closes the writes of null", function()
    local rig = overriding { "store.command.delete" }
    assert(rig:run("set", "k", 1) and rig:run("transact", WRITE))
    assert.same(CLOSED, { rig:run("set", "k", null) })
    assert.same(CLOSED, { rig:run("transact", { set = { k = null } }) })
  end)

  it("of put leaves take open", function()
    local rig = overriding { "queue.command.put" }
    rig:run("put", "mail", "job")
    assert.same(CLOSED, { rig:run("put_many", "mail", { 1 }) })
    assert.equal("job", rig:run("take", "mail", "1h").value)
  end)

  it("of campaign closes the locks of elections only", function()
    local rig = overriding { "election.command.campaign" }
    assert.same(CLOSED, { rig:run("acquire", "election/boss", "ann", "1h") })
    assert(rig:run("acquire", "door", "ann", "1h"))
    assert(rig:run("campaign", "boss", "ann", "1h"))
  end)

  it("closes nothing for the service's own handlers", function()
    local rig = overriding({ "store.command.set" }, [[function S.command:own()
      return S.command.transact(self, { set = { k = 1 } })
    end]])
    assert.is_number(rig:run "own")
  end)

  it("leaves open what is overridden too", function()
    local rig = overriding { "store.command.set", "store.command.transact" }
    assert.is_number(rig:run("transact", WRITE))
  end)

  it("leaves it to a row of an access table, unless that is implied", function()
    local rig = overriding({ "store.command.set", "queue.command.done" },
      'require("raft.callers").allow(S, { transact = true, take = true })')
    assert.is_number(rig:run("transact", WRITE))
    assert.same(CLOSED, { rig:run("done_many", {}) })
  end)
end)
