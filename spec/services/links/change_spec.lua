-- SPDX-License-Identifier: MIT
--
-- Tests the warnings about a state that a restore or an upgrade would change,
-- and about a state that no snapshot can hold.

local Cluster = require "spec.real.cluster"
local Rig = require "spec.services.rig"
local raft = require "raft"
local sim_command = require "spec.support.sim_command"
local steps = require "spec.services.links.steps"
local version = require "raft.internal.member.upgrade.version"
local workshop = require "spec.support.workshop"

local CHANGE = "a restore would change the state: "
local UNSTORABLE = "no snapshot can be taken: %s; see"
  .. " docs/reference/services.md#what-a-state-can-hold"
local SHARE = "local r = {} self.a.x, self.b.y = r, r"
local SPLIT = "state.a.x and state.b.y are one table, and become two"
local OBJECT = "self.a[17] = setmetatable({}, Class)"
local UNNAMED = "state.a[17] loses its metatable"

-- A service whose command "act", in line 6, runs 'body'.
local function keeping_service(body, more)
  return Rig.file_of([[local Class, ADMIN = {}, { level = 1 }
    function S:init() self.a, self.b, self.map = {}, {}, service.compact() end
    function S.command:idle() self.a.n = 1 end
    function S.command:act() ]] .. body .. " end\n" .. (more or ""))
end

local function service(body, more)
  return workshop.NO_ROLLBACK .. keeping_service(body, more)
end

-- The same as a plain machine, whose restore ends with 'mend'.
local function own_machine(body, mend)
  return [[local M, Class = {}, {}
    M.__index = M
    function M.new() return setmetatable({ a = {}, b = {} }, M) end
    function M:snapshot() return { a = self.a, b = self.b } end
    function M:restore(image)
      self.a, self.b = image.a, image.b ]] .. (mend or "") .. [[ end
    function M:apply(command)
      if command[1] == "act" then ]] .. body .. " end end return M"
end

local function machine(body, mend)
  return workshop.NO_ROLLBACK .. own_machine(body, mend)
end

local function warnings_of(text, given)
  local rig, list = steps.open_file(text, given), {}
  rig.machine:watch()
  for _, name in ipairs { "idle", "act", "idle" } do
    assert(not select(2, rig:run(name)))
  end
  for _, note in ipairs(rig.machine:notes()) do
    if note.kind ~= "calls" and note.kind ~= "suspect" then
      list[#list + 1] = ("%s: %s"):format(tostring(note.call), note.text)
    end
  end
  rig.machine:close()
  return table.concat(list, "\n")
end

describe("a watched machine", function()
  for _, case in ipairs {
    { service(OBJECT), CHANGE .. UNNAMED .. "; name it with service.class" },
    { service "self.a.m = service.compact()", CHANGE .. "state.a.m is a compact"
      .. " map that init does not make, and becomes a plain table" },
    { service "self.map = {}", CHANGE .. "state.map is a plain table, and"
      .. " becomes a compact map, as in init" },
    { service "self.a.role = ADMIN self.a.role.level = 2", "state.a.role is the"
      .. " constant ADMIN, and has been changed; a restart or an upgrade may"
      .. " reset ADMIN, so store a copy of it" },
    { keeping_service(SHARE), CHANGE .. SPLIT, { semantics = 3 } },
    { machine(SHARE), CHANGE .. SPLIT },
    { machine(OBJECT), CHANGE .. UNNAMED },
    { own_machine "self.a[17] = setmetatable({}, {})", CHANGE .. UNNAMED },
    { own_machine(OBJECT, "self.a[17] = self.a[17] and {}"),
      CHANGE .. UNNAMED },
    { own_machine "self.a.f = coroutine.create(print)",
      UNSTORABLE:format "it holds a coroutine" },
    { service "self.a.user = { orders = { self.a } }",
      UNSTORABLE:format(
        "state.a.user.orders[1]: a table that contains itself") },
    { machine "self.a.me = self.a",
      UNSTORABLE:format("state.a.me: a table that contains itself") },
    { service "self.a.f = print",
      UNSTORABLE:format("state.a.f: a function cannot be encoded") },
    { service "self.a[ADMIN] = 1",
      UNSTORABLE:format("state.a: a table cannot be a key") },
    { service "for _ = 1, 63 do self.b = { b = self.b } end",
      UNSTORABLE:format("state" .. (".b"):rep(64)
        .. ": deeper than 64 tables") },
  } do
    it("names the command after which " .. case[2]:sub(1, 70), function()
      assert.equal('{"act"}: ' .. case[2], warnings_of(case[1], case[3]))
    end)
  end

  it("has no warning if the restore keeps everything", function()
    for i, text in ipairs {
      service(SHARE .. " self.role, self.same = ADMIN, self.map"),
      service(OBJECT, 'service.class("Class", Class)'),
      service "self.role, Class.cache = ADMIN, 1",
      service("self.a.empty = raft.map {} self:after(1e6, 'ring')",
        "function S.timer:ring() end"),
      service(OBJECT, [[local restore = S.restore
        function S:restore(image)
          restore(self, image) setmetatable(self.a[17], Class)
        end]]),
      machine(SHARE, "self.b.y = self.a.x"),
      machine(OBJECT, "setmetatable(self.a[17], Class)"),
      machine "self.parent, self.f = self, print",
      own_machine(SHARE .. " self.a.me = self.a " .. OBJECT),
      keeping_service("self.a.me, self.map, ADMIN.level = self.a, {}, 2 "
        .. OBJECT),
    } do
      assert.equal("", warnings_of(text), i)
    end
  end)

  it("warns once in the simulator, although each member restarts", function()
    local folder = sim_command.open()
    finally(function()
      folder:close()
    end)
    folder:write("shop.lua", service(OBJECT))
    local result = raft.scenario.load(folder:write("s.lua", [[
      return require "raft".scenario { machine = "shop.lua",
        run = function (cluster)
          local client = cluster:client()
          client:propose { "act" }
          for id = 1, 3 do
            cluster:crash(id)
            client:propose { "idle" }
            cluster:restart(id)
          end
        end }]])):run()
    local warning = result.warning_details[1]
    assert.same({ 1, "restore_changes", 6, '{"act"}' },
      { #result.warning_details, warning.kind, warning.line, warning.call })
  end)

  describe("after many restores that lost nothing", function()
    local SOUND = machine("self.a.n = 1", "setmetatable(self.b, Class)")
      :gsub("b = {}", "b = setmetatable({}, Class)")
    local LOSES = SOUND:gsub("self.a.n = 1", OBJECT)

    local function kind_after(text, finish)
      local first, second = workshop.write(text), workshop.write(LOSES)
      local result = raft.scenario { machine = first, run = function(cluster)
        local client = cluster:client()
        for i = 1, 120 do
          client:propose { "idle" }
          if i % 20 == 0 then
            local id = cluster:await_leader()
            cluster:crash(id)
            cluster:restart(id)
          end
        end
        finish(cluster, client, second)
      end }:run()
      os.remove(first)
      os.remove(second)
      assert.is_true(result.ok)
      return (result.warning_details[1] or {}).kind
    end

    it("still warns when a restore begins to lose data #slow", function()
      assert.equal("restore_changes", kind_after(LOSES, function(_, client)
        for _ = 1, 64 do
          client:propose { "act" }
        end
      end))
    end)

    it("warns at the first bad command after an upgrade #slow", function()
      assert.equal("restore_changes", kind_after(SOUND,
        function(cluster, client, path)
          assert(cluster:upgrade(path))
          client:propose { "act" }
        end))
    end)
  end)
end)

describe("the shape of a state", function()
  local function lost(old, new, given, new_given)
    local rig = steps.open_file(old, given)
    local other = steps.open_file(new, new_given)
    rig:run "act"
    local shape = rig.machine:shape()
    assert(steps.upgrade(rig, other.machine:code()))
    local losses = version.decode(assert(rig.machine:shape(shape)))
    for at, loss in ipairs(losses) do
      losses[at] = { text = loss.text, count = loss.count }
    end
    return losses
  end

  it("shows what an upgrade changes", function()
    local ROLE = service "self.a.role, self.b.role = ADMIN, ADMIN"
    assert.same({}, lost(service(SHARE), service(SHARE)))
    assert.same({}, lost(ROLE, ROLE))
    assert.same({ { text = SPLIT, count = 1 } },
      lost(keeping_service(SHARE), service(SHARE), { semantics = 3 }))
    assert.same({ { count = 2, text = "state.a.role is the constant ADMIN, and"
      .. " becomes a copy of it" } },
      lost(ROLE, (ROLE:gsub("level = 1", "level = 2")), { semantics = 9 },
        { semantics = 9 }))
    assert.same({ { text = UNNAMED, count = 1 } },
      lost(service(OBJECT, 'service.class("Class", Class)'), service("",
        "function S:migrate(image) self:restore(image) end")))
  end)
end)

describe("a member", function()
  local dir, node, client, logged

  local function serve(text)
    local address = Cluster.host() .. ":7101"
    assert(raft.init { id = 1, dir = dir .. "/1", members = { address } })
    node = assert(raft.node { dir = dir .. "/1", listen = address,
      machine = workshop.write(text, dir .. "/own.lua"),
      on_log = function(record)
        if record.kind == "server.warning" then
          table.insert(logged, record.fields.why)
        end
      end })
    client = assert(raft.client { address, timeout = "60s" })
  end

  -- Takes a snapshot, and waits until the trouble exists or is gone.
  local function trouble_after(command, exists)
    local ends = Cluster.now() + 60
    assert(client:propose { command })
    assert(node:snapshot())
    repeat
      assert(node:step "10ms")
      local trouble = select(2, assert(node:status())).troubles[1]
      if exists == (trouble ~= nil) then
        assert(node:step "10ms") -- its warning may still wait for on_log
        return trouble
      end
    until Cluster.now() > ends
    error "timeout"
  end

  before_each(function()
    dir, logged = Cluster.folder(), {}
  end)

  after_each(function()
    client:close()
    node:close()
    Cluster.sh("rm -r " .. dir)
  end)

  it("has a trouble while a restore would change its state #slow", function()
    serve(service(OBJECT, "function S.command:clear() self.a = {} end"))
    local text = CHANGE .. UNNAMED .. "; name it with service.class"
    assert.same({ name = "restore_changes_state", severity = "warning",
      text = text }, trouble_after("act", true))
    assert.same({ text }, logged)
    trouble_after("clear", false)
  end)

  it("tests a machine's own restore, even without a fork #slow", function()
    serve((machine('local r = {} self.a["\\27"], self.b.y = r, r')
      :gsub("return M$", "function M:digest() return self.a end %0")))
    assert.matches('state.a["?"] and state.b.y are one table',
      trouble_after("act", true).text, 1, true)
  end)

  it("warns in a dry run of a shared table that is split #slow", function()
    -- A child process takes the snapshot of so large a state.
    serve(machine(SHARE .. ' self.a.text = ("x"):rep(2e6)'))
    assert.equal(CHANGE .. SPLIT, trouble_after("act", true).text)
    assert(client:propose { "act" })
    local code, output = Cluster.sh(("%s upgrade %s/own.lua --dry-run --strict"
      .. " --dir %s/1"):format(Cluster.COMMAND, dir, dir))
    assert.equal(1, code, output)
    assert.matches("warning: the upgrade changes the state: " .. SPLIT, output,
      1, true)
  end)
end)
