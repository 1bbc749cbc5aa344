-- SPDX-License-Identifier: MIT
--
-- The short ways of the service library store what the long ones store.

local Rig = require "spec.services.rig"
local first_library = require "spec.services.first_library"

local HANDLERS = [[
  function S.command:say(topic)
    self:publish(topic, 1)
    return self:position(topic)
  end
  function S.query:kind() return type(self._service.topics.counters) end
]]
local CHAT = 'require "raft.no_rollback"\n' .. HANDLERS
local OWN_RESTORE = [[
  function S:restore(image)
    for name, value in pairs(image) do self[name] = value end
  end
]]

local function fill(rig, count)
  for i = 1, count do
    assert(rig:run("say", "t" .. i))
  end
  return rig
end

local function steps_of(rig, ...)
  local before = rig.machine:status().steps
  assert(rig:run(...))
  return rig.machine:status().steps - before
end

describe("the counters of topics", function()
  it("are plain while they are few, also after a restart", function()
    for count, kind in pairs { [16] = "table", [17] = "userdata" } do
      local rig, restarted = fill(Rig.new(CHAT), count), Rig.new(CHAT)
      assert(restarted:restore(rig))
      assert.equal(rig.machine:digest(), restarted.machine:digest())
      fill(restarted, 1)
      assert.same({ kind, kind }, { rig:ask "kind", (restarted:ask "kind") })
    end
  end)

  it("take equal steps after a restart #slow", function()
    for count, kind in pairs { [0] = "userdata", [2] = "table",
                               [16] = "table", [17] = "userdata" } do
      local rig, restarted = fill(Rig.new(HANDLERS), count), Rig.new(HANDLERS)
      assert(restarted:restore(rig))
      assert.same({ kind, kind }, { rig:ask "kind", (restarted:ask "kind") })
      for _, topic in ipairs { "t1", "new" } do
        assert.equal(steps_of(rig, "say", topic),
          steps_of(restarted, "say", topic))
      end
    end
  end)

  it("pass through a migrate #slow", function()
    for _, source in ipairs { CHAT, HANDLERS } do
      for _, body in ipairs { "self:restore(old)",
        "self:restore(old) self._service.topics.events = {}" } do
        local rig = fill(Rig.new(source), 1)
        rig:upgrade(source .. "function S:migrate(old) " .. body .. " end")
        assert.matches("^2%-", rig:run("say", "t1"))
        assert.equal("table", rig:ask "kind")
      end
    end
  end)

  it("are nothing that a restore would change #slow", function()
    for source, kind in pairs { [CHAT] = "table",
                                [CHAT .. OWN_RESTORE] = "userdata" } do
      local rig = Rig.new(source)
      rig.machine:watch()
      fill(rig, 3)
      for _, note in ipairs(rig.machine:notes()) do
        assert.not_matches("restore", note.text or "")
      end
      assert.equal(kind, rig:ask "kind")
    end
  end)

  for _, commit in ipairs { "c24d013f", "93dc9ac4" } do
    it("come from " .. commit .. " #slow", function()
      for _, count in ipairs { 16, 17 } do
        local rig = fill(first_library.rig(CHAT, nil, commit), count)
        rig:upgrade(HANDLERS)
        assert.matches("^2%-", rig:run("say", "t16"))
        assert.matches("^3%-", rig:run("say", "t16"))
      end
    end)
  end
end)

describe("a set of the store", function()
  it("does what a transaction of one key does #slow", function()
    local source = [[S = service.new((require "raft.services.store"))
      function S.command:doom(key) self:after("1h", "expire", key) end]]
    local short = Rig.new(source, { bytes = 200000 })
    local long = Rig.new(source, { bytes = 200000 })
    local function both(...)
      assert(short:run(...) == long:run(...))
    end
    local function set(key, value)
      local result = { short:run("set", key, value) }
      assert.same({ long:run("transact", { set = { [key] = value } }) }, result)
      assert.equal(long.machine:digest(), short.machine:digest())
      return result[2]
    end
    for _, value in ipairs { 1, 2, "longer", false, { a = { 1 } }, "é",
                             { ("x"):rep(99), { ["ü"] = "é" } }, 1 } do
      assert.is_nil(set("a", value))
    end
    assert.equal("full", set("a", ("x"):rep(200000)))
    assert.equal("too_large", set("a", ("x"):rep(256 * 1024)))
    long:run("lease.grant", "1h")
    for _, ttl in ipairs { "1h", { lease = short:run("lease.grant", "1h") } } do
      both("set", "a", 1, ttl)
      set("a", 2)
    end
    both("doom", "a")
    set("a", 3)
    for i = 1000, 2100 do
      both("set", "k" .. i, 1)
    end
    assert.is_true(short:run("delete_prefix", "k").more)
    long:run("delete_prefix", "k")
    set("k2100", 2)
  end)

  it("gives a large table to the item, the event and a user's publish",
  function()
    local value = { ("x"):rep(99), { a = "é" } }
    local store = 'S = service.new((require "raft.services.store"))\n'
    local plain, wrapped = Rig.new(store), Rig.new(store .. [[
      local publish = S.publish
      function S:publish(topic, event)
        assert(event.value[2].a)
        publish(self, topic, event)
      end]])
    for _, rig in ipairs { plain, wrapped } do
      assert(rig:run("set", "a", value))
      assert(rig:run("set", "b", value, "1h"))
      assert.same(value, rig:ask("get", "b").value)
      local event = rig:ask("events", "changes", "0-0").events[1]
      assert.same(value, event.value.value)
    end
    assert.equal(wrapped.machine:digest(), plain.machine:digest())
  end)

  it("works on the plain table that a migrate has left #slow", function()
    local store = 'S = service.new((require "raft.services.store"))\n'
    local rig, value = Rig.new(store), { ("x"):rep(99) }
    rig:upgrade(store .. [[
      function S:migrate(old) self:restore(old) self.items = {} end]])
    assert(rig:run("set", "a", value))
    assert.same(value, rig:ask("get", "a").value)
  end)
end)

describe("the last timer of its kind", function()
  it("can cancel itself before it fails", function()
    local rig = Rig.new [[require "raft.no_rollback"
      function S.command:start() self:after(0, "ring") end
      function S.timer:ring() self:cancel "ring" error "broken" end
      function S.query:count() return self._service.timers.count end]]
    rig:run "start"
    assert.matches("broken", select(2, rig:apply { elapsed = 0 }))
    assert.equal(0, rig:ask "count")
  end)
end)
