-- SPDX-License-Identifier: MIT
--
-- What a restart keeps of a machine with rollback, and which commands fail
-- because nothing could keep what they leave.

local core = require "raft.core"
local graphs = require "spec.services.links.graphs"
local steps = require "spec.services.links.steps"
local stored = require "spec.fixture.links.stored_whole"
local workshop = require "spec.support.workshop"

local STRAY = "the state could not be saved: .* fill a cache of functions at"

local TOP = [[
  local Account = {}
  Account.__index = Account
  function Account:double() return 2 * self.n end
  local count, cache, ADMIN = 0, {}, { level = 9 }
  local function helper() return count end
]]

local function service(act, ask, init)
  return steps.open(TOP .. ([[
    function S:init() self.a, self.map = {}, service.compact() %s end
    function S.command:act(argument) %s end
    function S.query:ask() return %s end]]):format(init or "", act, ask))
end

local function machine(methods)
  return TOP .. [[
    local M = {}
    M.__index = M
    function M.new() return setmetatable({ a = {} }, M) end
  ]] .. methods .. " return M"
end

local function run(rig, ...)
  assert.same({}, { (select(2, rig:run(...))) })
end

describe("a restart keeps", function()
  for _, case in ipairs {
    { "a cycle", "self.a.me = self.a", "self.a.me == self.a" },
    { "a reference to the instance", "self.a.up = self", "self.a.up == self" },
    { "a long chain", "for i = 1, 5000 do self.a = { self.a, i } end",
      "self.a[1][1][2] == 4998" },
    { "odd keys", "self.a[1.5], self.a[true], self[ADMIN] = 1, 2, 3",
      "self.a[1.5] + self.a[true] + self[ADMIN] == 6" },
    { "a table as a key", "self.k = {} self.a[self.k] = 1",
      "self.a[self.k] == 1" },
    { "a class without a name", "self.o = setmetatable({ n = 2 }, Account)",
      "self.o:double() == 4" },
    { "a metatable that a command has made",
      "setmetatable(self.a, { __index = { n = 1 } })", "self.a.n == 1" },
    { "a function of a file, the library or the sandbox",
      "self.f = { helper, service.text, math.max, string }",
      "self.f[1] == helper and self.f[2] == service.text and self.f[3](1) == 1"
        .. " and self.f[4] == string" },
    { "the iterator of ipairs", "count = ipairs {}", "count == ipairs {}" },
    { "a compact map that a command has made", "self.a.m = service.compact()",
      "type(self.a.m) == 'userdata'" },
    { "a plain table in place of a compact map", "self.map = {}",
      "type(self.map) == 'table'" },
    { "such a table on a second path to that map", "self.b = { m = {} }",
      "type(self.b.m) == 'table'",
      "self.a.m = service.compact() self.b = self.a" },
    { "a variable", "count = count + 1", "helper() == 1" },
    { "a table of the file", "cache.x, ADMIN.level = self.a, nil",
      "cache.x == self.a and not ADMIN.level" },
    { "the sign of a zero", "cache.n = -cache.n", "1 / cache.n < 0",
      "cache.n = 0.0" },
    { "a key that init has made", "", "cache[self.a] == 1",
      "cache[self.a] = 1" },
    { "the mark of raft.map on a table of the file", "raft.map(cache)",
      "getmetatable(cache) == 'raft.map'" },
    { "a closure in the metatable that init has given to a table", "",
      "cache.x == self",
      "setmetatable(cache, { __index = function() return self end })" },
    { "a variable with the instance", "count = self", "count == self" },
    { "a closure of init, with its variables", "self.next() self.next()",
      "self.next() == 3", "local n = 0 self.next = function() n = n + 1"
        .. " return n end" },
    { "the self that init has kept", "self.add() self.a.up.n = self.n + 1",
      "self.add() == 3 and self.a.up == self", "self.n, self.a.up = 0, self"
        .. " self.add = function() self.n = self.n + 1 return self.n end" },
    { "fields with the names of the methods that save",
      "self.snapshot, self.restore = { 1 }, 2", "self.snapshot[1] == 1" },
    { "a metatable that a command has made for the instance",
      "setmetatable(self, { __index = setmetatable({ n = 1 }, S) })",
      "self.n == 1" },
    { "a variable of a chunk that is named like a file", "self.next()",
      "self.next() == 2", "self.next = load('local n = 0 return function()"
        .. " n = n + 1 return n end', '@page.lua')()" },
  } do
    it(case[1], function()
      local rig = service(case[2], case[3], case[4])
      run(rig, "act")
      local hash = rig.machine:digest()
      steps.restart(rig)
      assert.same({ true, hash }, { rig:ask "ask", rig.machine:digest() })
    end)
  end

  it("a variable of a function that only the library holds", function()
    local rig = steps.open [[
      local records = require "raft.records"
      local seen = 0
      records.define(S, "rows", { key = { "id" } })
      records.task(S, "count", function(self)
        seen = seen + 1
        self.last = seen
      end)
      function S.command:add(id) self.rows:put { id = id } end
      function S.command:start() records.start(self, "count", 1, self.rows) end
      function S.query:last() return self.last end]]
    for round = 1, 2 do
      run(rig, "add", 1)
      run(rig, "start")
      for _ = 1, 3 do
        rig:pass(1000000)
      end
      assert.equal(round, rig:ask "last")
      steps.restart(rig)
    end
  end)

  it("the variables of such functions that one line has made", function()
    local rig = steps.open [[
      local records = require "raft.records"
      records.define(S, "rows", { key = { "id" } })
      for kind in ("abcdef"):gmatch "." do
        local seen = ""
        records.task(S, kind, function(self)
          seen = seen .. kind
          self.last = seen
        end)
      end
      function S.command:start(kind)
        self.rows:put { id = 1 }
        records.start(self, kind, 1, self.rows)
      end
      function S.query:last() return self.last end]]
    for _, expected in ipairs { "b", "e", "bb", "ee" } do
      run(rig, "start", expected:sub(1, 1))
      for _ = 1, 3 do
        rig:pass(1000000)
      end
      assert.equal(expected, rig:ask "last")
      steps.restart(rig)
    end
  end)

  it("the variables of a module that is a function, with 'package'", function()
    local rig = steps.open_files {
      ids = "local last = 0 return function() last = last + 1 return last end",
      main = machine [[require "package" local next_id = require "ids"
        function M:apply() return next_id() end]] }
    run(rig)
    steps.restart(rig)
    assert.equal(2, rig:run())
  end)

  it("the changes of a module that has no file of its own", function()
    local rig = steps.open [[
      package.loaded.rows = { n = 0 }
      function package.preload.ids()
        local last = 0
        return function() last = last + 1 return last end
      end
      require "ids"
      function S.command:act()
        local rows = require "rows"
        rows.n = rows.n + 1
        return { rows.n, require "ids"() }
      end]]
    run(rig, "act")
    steps.restart(rig)
    assert.same({ 2, 2 }, rig:run "act")
  end)

  it("no field that only a later init makes", function()
    local rig = service("", "self.late == nil",
      "self.late, count = count > 0 or nil, 1")
    local hash = rig.machine:digest()
    steps.restart(rig)
    assert.same({ true, hash }, { rig:ask "ask", rig.machine:digest() })
  end)

  it("a refusal that a command has stored", function()
    local rig = service([[self.a.no = self.a.no or service.refusal "denied"
      return self.a.no]], "1")
    for _ = 1, 2 do
      assert.same({ nil, "denied" }, { rig:run "act" })
      steps.restart(rig)
    end
  end)

  it("the tables of functions that a file has added to the library", function()
    local rig = steps.open [[
      for _, name in ipairs { "one", "other" } do
        local own = { n = 0 }
        service[name] = function() own.n = own.n + 1 return own.n end
      end
      function S.command:act() return service.one() end]]
    run(rig, "act")
    steps.restart(rig)
    assert.equal(2, rig:run "act")
  end)

  it("the fields of a machine without a snapshot", function()
    local rig = steps.open_file(machine [[
      function M:apply() self.a, self.b = nil, (self.b or 0) + 1 end
      function M:query() return { self.a == nil, self.b } end]])
    run(rig)
    assert.equal("v", steps.restart(rig):sub(1, 1))
    assert.same({ true, 1 }, rig:ask())
  end)

  it("a plain table in place of such a machine's compact map", function()
    local rig = steps.open_file(machine [[
      local compact = require("raft.ordered").compact
      function M.new() return setmetatable({ map = compact {} }, M) end
      function M:apply() self.map = { 1 } end
      function M:query() return type(self.map) end]])
    run(rig)
    steps.restart(rig)
    assert.equal("table", rig:ask())
  end)

  it("such a machine's compact map that has gained a second path", function()
    local rig = steps.open_file(machine [[
      local compact = require("raft.ordered").compact
      function M.new() return setmetatable({ x = { map = compact {} } }, M) end
      function M:apply() self.a, self.z = self.x, self.x end
      function M:query() return type(self.x.map) end]])
    run(rig)
    steps.restart(rig)
    assert.equal("userdata", rig:ask())
  end)

  it("the sandbox's watch over a metatable that a command has made", function()
    local rig = service([[if argument then getmetatable(self.a).__gc = helper
      else setmetatable(self.a, {}) end]], "1")
    run(rig, "act")
    steps.restart(rig)
    assert.matches("__gc", select(2, rig:run("act", true)))
  end)

  it("a machine that changes its class", function()
    local rig = steps.open_file(machine [[
      function M:apply() setmetatable(self, Account) end
      function Account:apply() return "changed" end]])
    run(rig)
    steps.restart(rig)
    assert.equal("changed", rig:run())
  end)

  for name, meta in pairs {
    closures = [[local n = 0 meta = { __index = {
      apply = function() n = n + 1 return n end } }]],
    data = [[local data = setmetatable({ n = 0 }, M)
      meta = { __index = data, __newindex = data }]],
    ["a field of its own"] = [[meta = { __index = M }
      function M.add(self) return ADD(getmetatable(self)) end]],
  } do
    it("a metatable with " .. name .. " that new has made", function()
      local rig = steps.open_file(machine([[
        function M.new() local meta META return setmetatable({}, meta) end
        function M:apply() return self:add() end
        function M:add() return ADD(self) end]]):gsub("META", meta)
          :gsub("ADD", "(function(t) t.n = (t.n or 0) + 1 return t.n end)"), {})
      for expected = 1, 3 do
        assert.equal(expected, rig:run())
        local hash = rig.machine:digest()
        steps.restart(rig)
        assert.equal(hash, rig.machine:digest())
      end
    end)
  end

  it("a metatable that new has made, and that has been away", function()
    local rig = steps.open_file(machine [[
      function M.new() return setmetatable({ other = { __index = M } },
        { __index = M }) end
      function M:apply()
        local old = getmetatable(self)
        setmetatable(self, self.other)
        self.other, self.same = old, getmetatable(self)
      end
      function M:query() return self.same == getmetatable(self) end]])
    run(rig)
    run(rig)
    steps.restart(rig)
    assert.is_true(rig:ask())
  end)

  it("a machine that is a table of its file", function()
    local rig = steps.open_file(machine [[
      function M.new() return setmetatable(cache, { __index = M }) end
      function M:apply() self.n = 1 end]])
    run(rig)
    local hash = rig.machine:digest()
    steps.restart(rig)
    assert.equal(hash, rig.machine:digest())
  end)

  it("a machine that is made of closures", function()
    local rig = steps.open_file [[
      return { new = function()
        local sum = 0
        return { apply = function(_, call) sum = sum + call[1] return sum end }
      end }]]
    rig:run(2)
    steps.restart(rig)
    assert.equal(5, rig:run(3))
  end)

  it("any graph that a machine's own snapshot returns", function()
    local rig = steps.open_file(machine [[
      function M:apply() self.a[1.5] = setmetatable({ n = 1, self.a }, Account)
      end
      function M:query() return self.a[1.5][1][1.5]:double() end
      function M:snapshot() return { saved = self.a } end
      function M:restore(image) self.a = image.saved end]])
    run(rig)
    steps.restart(rig)
    assert.equal(2, rig:ask())
  end)
end)

describe("a machine with its own snapshot", function()
  local REFILLS = [[
    function M:query() return cache.list.n end
    function M:snapshot() return { saved = cache } end
    function M:restore(image)
      cache.list = nil
      cache.list = image.saved.list
    end]]

  it("gets copies of the tables of its file", function()
    for _, list in ipairs { "{ n = 1 }", "{ n = 1, cache }" } do
      local rig = steps.open_file(machine(REFILLS
        .. " function M:apply() cache.list = " .. list .. " end"))
      run(rig)
      steps.restart(rig)
      assert.equal(1, rig:ask())
    end
  end)

  it("cannot save such a table as a key", function()
    local rig = steps.open_file(machine(REFILLS
      .. " function M:apply() cache[ADMIN] = 1 end"))
    run(rig)
    assert.matches("a table of its files as a key",
      select(2, rig.machine:snapshot()))
  end)

  it("may set a protected metatable in its restore", function()
    local rig = steps.open_file(machine [[Account.__metatable = false
      function M:apply() self.a = setmetatable({ n = 1 }, Account) end
      function M:query() return self.a:double() end
      function M:snapshot() return { self.a } end
      function M:restore(image) self.a = setmetatable(image[1], Account) end]])
    run(rig)
    steps.restart(rig)
    assert.equal(2, rig:ask())
  end)
end)

describe("a call that fails or only reads", function()
  it("is rolled back if it calls the restore that luaraft supplies", function()
    local rig = steps.open_file(machine [[
      function M:apply() self:restore { n = 1 } error "late" end
      function M:query() self:restore { n = 2 } end]])
    local hash = rig.machine:digest()
    assert.matches("late", select(2, rig:run()))
    rig:ask()
    assert.equal(hash, rig.machine:digest())
  end)
end)

describe("the self of a service's init", function()
  it("is not the instance under older semantics", function()
    local rig = steps.open([[require "raft.atomic"
      local kept
      function S:init() kept = self end
      function S.query:ask() return kept == self end]], { semantics = 8 })
    assert.is_false(rig:ask "ask")
  end)
end)

describe("a machine without rollback", function()
  it("takes no snapshots unless it has the methods", function()
    local rig = steps.open_file(workshop.NO_ROLLBACK
      .. machine "function M:apply() end")
    assert.equal("no_method", select(3, rig.machine:snapshot()))
  end)
end)

describe("a snapshot", function()
  it("has its own tag only if the state is more than a tree", function()
    for act, tag in pairs { ["self['~nodes'], self.cells = {}, {}"] = "v",
      ["self.o = setmetatable({}, Account)"] = "l", ["count = 1"] = "g",
      ["self.a.me = self.a"] = "g" } do
      local rig = service(act, "1")
      run(rig, "act")
      assert.equal(tag, steps.restart(rig):sub(1, 1), act)
    end
  end)

  it("gives another hash if only a variable differs", function()
    local one, other = service("count = argument", "1"),
      service("count = argument", "1")
    run(one, "act", 1)
    run(other, "act", 2)
    assert.not_equal(one.machine:digest(), other.machine:digest())
  end)

  local image = stored.image:gsub("%s", ""):gsub("..", function(digits)
    return string.char(tonumber(digits, 16))
  end)

  it("of 2.0.0 is restored", function()
    local rig = graphs.open "plain machine"
    assert(rig.machine:restore { image })
    -- Only later versions of Lua tell integers from floats.
    assert.equal(stored.state, (rig:ask():gsub("%s+", " ")
      :gsub("integer", ""):gsub("float", "")))
  end)

  it("that is damaged is refused, or else restores some state", function()
    local rig, refused = graphs.open "plain machine", 0
    local code = rig.machine:code()
    for at = 2, #image, 11 do
      local other = assert(core.machine_open({ machine = "raft.kv" }, code, 1))
      local ok, _, why = other:restore { image:sub(1, at - 1)
        .. string.char((image:byte(at) + at) % 256) .. image:sub(at + 1) }
      assert(ok or why == "machine", why)
      refused = refused + (ok and 0 or 1)
      other:close()
    end
    assert.is_true(refused > 0)
  end)

  it("with malformed nodes is refused", function()
    for _, list in ipairs { 1, {}, { 7 }, { { 7 } }, { { {}, { state = 9 } } },
      { { 7, {} } }, { { { state = {} }, {}, { metatable = 2 } }, { 7 } },
      { { { state = {}, variables = { cells = 1 } } } } } do
      local _, message = graphs.open("plain machine").machine:restore {
        "g" .. select(2, core.encode(list)) }
      assert.matches("its nodes are malformed", message)
    end
  end)
end)

describe("a view of a state that is no tree", function()
  it("says where the repeated tables are", function()
    local rig = service("self.a.me, self.a[1.5], count = self.a, helper, 1",
      "1")
    run(rig, "act")
    for _, view in ipairs { "state", "fields" } do
      local _, state = core.decode((rig.machine:view(view)))
      assert.same({ me = "(state.a)", ["(1.5)"] = "(function)" }, state.a)
    end
  end)
end)

describe("a command fails, and is rolled back, if it keeps", function()
  for name, act in pairs {
    ["a closure"] = "self.a.f = { { function() return argument end } }",
    ["a coroutine"] = "self.a.f = coroutine.create(helper)",
    ["a closure as a key"] = "self.a[function() return argument end] = 1",
    ["a closure in a variable"] = "count = function() return argument end",
    ["a closure in a cache"] = "cache[1] = function() return argument end",
    ["a closure in a metatable"]
      = "setmetatable(self.a, { __index = function() return argument end })",
    ["a closure deep down"] = "local t = { function() return argument end }"
      .. " for _ = 1, 500 do t = { t } end self.a.f = t",
    ["a closure that a list has moved"]
      = "self.a[1] = function() return argument end"
        .. " for _ = 1, argument do table.insert(self.a, 1, 0) end",
  } do
    it(name, function()
      local rig = service(act, "1")
      local hash = rig.machine:digest()
      for _, argument in ipairs { 3, 20 } do
        assert.matches(STRAY, select(2, rig:run("act", argument)))
      end
      assert.equal(hash, rig.machine:digest())
    end)
  end

  it("an object of the library's own", function()
    local rig = steps.open [[
      local records = require "raft.records"
      records.define(S, "rows", { key = { "id" } })
      function S.command:act() self.all = self.rows:range() end]]
    assert.matches(STRAY, select(2, rig:run "act"))
  end)

  it("a change only in its copy of a compact map's value", function()
    local rig = service("self.map.k = { n = {} } self.map.k.n.x = 1", "1")
    assert.matches("this write would be lost", select(2, rig:run "act"))
  end)

  it("a value that is too deep for a compact map", function()
    local rig = service("local t = {} for _ = 2, argument do t = { t } end"
      .. " self.map.k = t", "self.map.k ~= nil")
    assert.matches("at most 63 levels", select(2, rig:run("act", 64)))
    run(rig, "act", 63)
    steps.restart(rig)
    assert.is_true(rig:ask "ask")
  end)
end)

describe("a command may make closures", function()
  it("that it drops again, or puts into its argument", function()
    run(service([[local function f() return argument end
      self.a.f, count, argument.f = f, f, f
      self.a.f, count = nil, 0]], "1"), "act", {})
  end)
end)
