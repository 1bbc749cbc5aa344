-- SPDX-License-Identifier: MIT
--
-- Tests how a snapshot of plain Lua tables avoids long pauses of the machine.
-- The machine forks a child process to encode the snapshot. A garbage
-- collection would then cause a copy-on-write fault on nearly every page. So
-- the machine postpones the collection, and meanwhile triggers these faults a
-- few at a time. Without a fork, the snapshot refers to long strings instead of
-- copying them.

local core = require "raft.core"
local version = require "raft.internal.member.upgrade.version"
local workshop = require "spec.support.workshop"

local MIB = 1024 * 1024
local SOURCE = [[
  local M = {} M.__index = M
  -- In Lua 5.5 a long result of string.rep is an external string, which does
  -- not count for the pace of the collector. A copy of it does.
  function M.new()
    return setmetatable({ map = {}, copies = _VERSION == "Lua 5.5" }, M)
  end
  function M:apply(command)
    self[command[1] ](self, command[2], command[3], command[4])
  end
  function M:fill(count, size, letter)
    -- Lua 5.1 hashes only some bytes of a string, so the number is repeated.
    for n = 1, count do
      local text = ("%010d%s"):format(n, letter):rep(math.ceil(size / 11))
      self.map["key " .. n] = self.copies and text:sub(1) or text
    end
  end
  function M:use_external_strings() self.copies = false end
  function M:litter(kib)
    for _ = 1, kib * 4 do self.last = { 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11 } end
  end
  function M:repeat_x(size) local _ = ("x"):rep(size) end
  function M:collect() collectgarbage() end
  function M:snapshot() return self.map end
  function M:digest() return self.map end
  function M:restore(map) self.map = map end
]]

local function open(options, more)
  local machine = assert(workshop.open(
    SOURCE .. (more or "") .. " return M", options))
  finally(function()
    machine:close()
  end)
  return machine
end

local function apply(machine, ...)
  local result = assert(machine:apply { { command = { ... } } })[1]
  assert(result.status == "ok", result.value)
end

local function fork(machine)
  assert.same({ true, true }, { machine:snapshot(true) })
end

-- Reads the snapshot in progress to its end. Returns its bytes and its hash.
local function finish(machine)
  local pieces = {}
  while true do
    local piece, progress, hash = assert(machine:pull())
    pieces[#pieces + 1] = piece ~= "" and piece or nil
    if piece == "" and progress == "end" then
      return table.concat(pieces), hash
    end
  end
end

-- Returns the snapshot that is expected after the command "fill".
local function filled(count, size, letter)
  local map = {}
  for n = 1, count do
    map["key " .. n] = ("%010d%s"):format(n, letter):rep(math.ceil(size / 11))
  end
  return "v" .. select(2, assert(core.encode(map)))
end

-- Makes the machine allocate garbage until its collector has completed a cycle.
-- Returns the highest memory use in bytes. Memory also grows for a moment while
-- a sweep passes live objects, so one rise does not show the end of the cycle.
local function cycle(machine)
  local most, bytes, rises = 0, machine:status().bytes, 0
  repeat
    local before = bytes
    apply(machine, "litter", 16)
    bytes = machine:status().bytes
    most = math.max(most, bytes)
    assert(most < 32 * MIB, "the collector does not run")
    rises = bytes > before and rises + 1 or 0
  until bytes < most * 0.75 and rises >= 8
  return most
end

describe("the garbage collector of a forked machine", function()
  -- Returns a machine that has just completed a garbage collection cycle, and
  -- its highest memory use during that cycle.
  local function settled(options, more)
    local machine = open(options, more)
    apply(machine, "fill", 300, 4000, "a")
    cycle(machine)
    return machine, cycle(machine)
  end

  it("waits while pages are shared, but not without end", function()
    local machine, usual = settled()
    fork(machine)
    assert.near(1.5, cycle(machine) / usual, 0.25)
  end)

  it("leaves the processor to commands while it copies pages", function()
    local machine = settled()
    fork(machine)
    repeat
      local piece, progress = assert(machine:pull())
      assert.not_equal("working", progress)
    until piece == "" and progress == "end"
  end)

  for name, ending in pairs {
    ["is complete"] = finish,
    ["is dropped"] = function(machine) assert(machine:snapshot()) end,
  } do
    it("runs at its usual time once the snapshot " .. name, function()
      local machine, usual = settled()
      fork(machine)
      ending(machine)
      assert.near(1, cycle(machine) / usual, 0.2)
    end)
  end

  it("runs at its usual time after a refused upgrade", function()
    local machine = open()
    -- machine:preflight tries an upgrade in a child process, and postpones
    -- garbage collection. Cancelling the upgrade must resume the collector. The
    -- collector also resumes once all pages shared with the child are copied,
    -- so the heap must be too large for that to happen during the two calls of
    -- machine:preflight below.
    apply(machine, "fill", 1000, 4000, "a")
    cycle(machine)
    local usual = cycle(machine)
    local path = workshop.write(
      SOURCE .. " function M.migrate() while true do end end return M")
    local code = assert(version.collect({ machine = path }, {}))
    os.remove(path)
    assert.equal("busy",
      (select(3, machine:preflight { code = code, number = 2 })))
    assert.equal("cancelled", (select(3,
      machine:preflight { code = code, number = 2, cancelled = true })))
    assert.near(1, cycle(machine) / usual, 0.2)
  end)

  it("runs no extra cycle after a snapshot", function()
    local machine = settled()
    apply(machine, "litter", 256)
    fork(machine)
    finish(machine)
    local before = machine:status().bytes
    apply(machine, "litter", 128)
    assert.is_true(machine:status().bytes > before)
  end)

  it("starts again in the middle of a command", function()
    -- An undo log would keep the command's litter alive.
    local machine, usual = settled(nil, workshop.NO_ROLLBACK)
    fork(machine)
    apply(machine, "litter", 12 * 1024)
    assert.is_true(machine:status().peak < 2 * usual)
  end)

  it("may free blocks before they are unshared", function()
    local machine = open()
    apply(machine, "fill", 2, MIB, "a")
    fork(machine)
    apply(machine, "fill", 2, 1, "b")
    cycle(machine)
    assert.is_true(finish(machine) == filled(2, MIB, "a"))
  end)

  it("uses only a part of the free memory for waiting", function()
    local machine, usual = settled({ memory = 6 * MIB }, workshop.NO_ROLLBACK)
    fork(machine)
    assert.near(0.2, (cycle(machine) - usual) / (6 * MIB - usual), 0.15)
  end)

  it("does not raise the memory limit #once", function()
    local machine = settled { memory = 12 * MIB }
    fork(machine)
    -- string.rep needs twice the size of its result, so with the 1.3 MiB of the
    -- state the command needs half a MiB more than the limit.
    machine:apply { { command = { "repeat_x", 5.625 * MIB } } }
    assert.is_true(machine:status().peak <= 12 * MIB)
  end)

  it("does not wait if a third of the limit is in use #once", function()
    local machine, usual = settled({ memory = 3.5 * MIB }, workshop.NO_ROLLBACK)
    fork(machine)
    assert.is_true(cycle(machine) < 1.1 * usual)
  end)
end)

describe("the garbage collector of a machine with many small tables", function()
  local function with_tables()
    -- The undo log of one large command would be most of the garbage.
    local machine = open(nil, workshop.NO_ROLLBACK .. [[
      function M:tables(count)
        for n = 1, count do self.map[n] = { n } end
      end
      function M:litter(kib)
        for _ = 1, kib * 16 do self.last = {} end
      end]])
    apply(machine, "tables", 50000)
    cycle(machine)
    return machine
  end

  it("frees only a part of the garbage during one command", function()
    local machine = with_tables()
    local bytes, most, most_freed = machine:status().bytes, 0, 0
    repeat
      local before = bytes
      apply(machine, "litter", 4)
      bytes = machine:status().bytes
      most, most_freed = math.max(most, bytes),
        math.max(most_freed, before - bytes)
    until bytes < most * 0.75 and bytes > before
    assert.is_true(most_freed < MIB / 4, most_freed)
  end)

  it("keeps up with the commands", function()
    local machine = with_tables()
    local first = cycle(machine)
    cycle(machine)
    assert.near(1, cycle(machine) / first, 0.1)
  end)
end)

describe("the garbage collector of a machine without the sandbox", function()
  it("keeps up with garbage that has finalizers", function()
    local machine = open({ sandbox = false }, [[
      local handle = { __gc = function() end }
      function M:handles(count)
        for _ = 1, count do
          local _, _ = setmetatable({}, handle), {}
        end
      end]])
    for _ = 1, 10 do
      apply(machine, "handles", 20000)
    end
    -- Only Lua 5.4 gets a pace from luaraft. That of Lua 5.3 lags further.
    local most = _VERSION == "Lua 5.3" and 8 * MIB or 4 * MIB
    assert.is_true(machine:status().peak < most, machine:status().peak)
  end)
end)

describe("the pages that a child has shared #once", function()
  local function page_faults()
    local file = assert(io.open "/proc/self/stat")
    local count = file:read "*a":match("%)" .. (" %S+"):rep(7) .. " (%d+)")
    file:close()
    return tonumber(count)
  end

  -- The spec's own heap is copy-on-write too, and Lua writes to all of it when
  -- it collects garbage or enlarges its table of strings.
  local function quieten_own_heap()
    collectgarbage()
    collectgarbage "stop"
  end

  for _, size in ipairs { 20, 200 } do
    it("cause no faults later, with tables of " .. size .. " items", function()
      local machine = open(nil, workshop.NO_ROLLBACK .. [[
        function M:tables(size)
          local zeros = ("0"):rep(size)
          for n = 1, 400000 / size do self[n] = { zeros:byte(1, -1) } end
        end
        function M:write() for n = 1, #self do self[n][1] = 1 end end]])
      apply(machine, "tables", size)
      fork(machine)
      finish(machine)
      quieten_own_heap()
      local before = page_faults()
      apply(machine, "write") -- writes to at least 800 pages
      local faults = page_faults() - before
      collectgarbage "restart"
      assert.is_true(faults < 300, faults)
    end)
  end

  it("are copied by commands first", function()
    local machine = open { memory = 32 * MIB } -- the state has 8 MiB
    apply(machine, "fill", 2000, 4000, "a")
    cycle(machine)
    cycle(machine)
    repeat -- until the sweep is over, and the next cycle is near
      apply(machine, "litter", 64)
      local bytes = machine:status().bytes
    until bytes > 14 * MIB
    fork(machine) -- the spec omits machine:pull, which also copies pages
    local most, bytes, most_faults = 0, machine:status().bytes, 0
    quieten_own_heap()
    repeat
      local bytes_before, faults_before = bytes, page_faults()
      apply(machine, "litter", 8)
      most_faults = math.max(most_faults, page_faults() - faults_before)
      bytes = machine:status().bytes
      most = math.max(most, bytes)
    until bytes < most * 0.75 and bytes > bytes_before
    collectgarbage "restart"
    assert.is_true(most_faults < 200, most_faults)
  end)
end)

describe("a snapshot with long strings", function()
  for _, size in ipairs { 400, 3000 } do
    it("outlives the state's strings of " .. size .. " bytes", function()
      local machine = open { sandbox = false }
      local count = math.floor(1.2 * MIB / size)
      apply(machine, "use_external_strings")
      apply(machine, "fill", count, size, "a")
      for _, letters in ipairs { "abc", "cde" } do
        assert(machine:snapshot(true))
        apply(machine, "fill", count, size, letters:sub(2, 2))
        apply(machine, "collect")
        apply(machine, "fill", count, size, letters:sub(3, 3))
        assert.is_true(
          finish(machine) == filled(count, size, letters:sub(1, 1)))
      end
      assert(machine:snapshot(true)) -- left unfinished: close must free it
      apply(machine, "fill", count, size, "f")
      apply(machine, "collect")
    end)
  end

  it("keeps the large heap of the child #once", function()
    local machine = open()
    apply(machine, "fill", 20000, 450, "a")
    fork(machine)
    assert.is_true(finish(machine) == filled(20000, 450, "a"))
  end)
end)

describe("the hash that is computed in parts", function()
  local function hash_of(snapshot, digest)
    local machine = assert(workshop.open(SOURCE .. ([[
      function M:snapshot() return %s end
      M.digest = %s
      return M]]):format(snapshot,
        digest and "function(self) return " .. digest .. " end" or "nil"),
      { sandbox = false }))
    apply(machine, "fill", 2, 1, "a")
    assert(machine:snapshot(true))
    local _, hash = finish(machine)
    machine:close()
    return hash
  end

  it("equals the hash of one pass, also if a table is prefetched", function()
    -- Deleting most keys keeps the snapshot small, while the table stays large
    -- enough for prefetching (bindings/machine/encode/prefetch.c).
    local map = [[(function()
      local map = {}
      for n = 1, 33000 do map["key " .. n] = n end
      for n = 5000, 33000 do map["key " .. n] = nil end
      return map
    end)()]]
    assert.equal(hash_of("0", map), hash_of(map))
  end)

  it("is used only if digest() returns the same as snapshot()", function()
    for _, digest in ipairs { "{ self.map, 2^60 }", "{ self.map }",
        "{ self.map, 2^60, 1 }", "{ {}, 2^60 }",
        "{ self.map, 1152921504606846976 }" } do
      assert.equal(hash_of("0", digest), hash_of("{ self.map, 2^60 }", digest))
    end
  end)
end)
