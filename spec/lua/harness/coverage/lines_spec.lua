-- SPDX-License-Identifier: MIT
--
-- lines_spec.lua - which lines of a bare machine count, and which have run. In
-- the sources here, exactly the lines that end in "--!" must be missed.

local bare = require "raft.machine.bare"
local coverage = require "raft.coverage"
local machine_files = require "raft.machine.files"
local sim_command = require "spec.support.sim_command"

local SHAPES = [[
local M = {}
local unset
local none = nil
local function unused() return 1 end --!
local function used() return 1 end
local function maker()
  return function() --!
    return 2 end --!
end
local pair = { function()
  return 1 end, function() return 2 end } --!
function M.new()
  return setmetatable({}, {
    __index = M,
  })
end
function M:apply(n)
  local a, b
  local text =
    "a" ..
    used()
  while true do
    if n then
      break
    end
  end
  repeat
    a = nil
    b = nil
  until true
  for i = 1, n do
    if i == 1 then
      a = pair[1]()
    elseif i == 2
    then
      self.x,
        self.y = 1, 2
    elseif i > 0 then
      do
        b = true
      end
    elseif i < 0 then --!
      a = nil --!
    else
      return --!
    end
  end
  if true then
    self
      .z = text
  end
  coroutine.wrap(function()
    a = 1
  end)()
  return
    n
end
return M
]]

local SERVICE = [[
local service = require "raft.service"
local S = service.new()
function S:init() self.n = 0 end
function S.command:add(n)
  for _ = 1, n do
    self.n = self.n + 1
  end
end
%s
return S
]]

describe("the lines of a machine", function()
  local folder
  before_each(function() folder = sim_command.open() end)
  after_each(function() folder:close() end)

  local function open(source, options)
    options = options or { lines = true }
    options.machine = folder:write("m.lua", source)
    return assert(bare.open(options))
  end

  local function apply(machine, command)
    local result = assert(machine:apply { { command = command } })[1]
    assert(result.status == "ok", result.value)
  end

  local function check(machine, command)
    machine:watch()
    apply(machine, command or { "add", 3 })
    local files = coverage.lines(machine:lines())
    machine:close()
    for _, file in ipairs(files) do
      local marked, missed, line = {}, {}, 0
      for text in file.source:gmatch "([^\n]*)\n" do
        line = line + 1
        marked[line] = text:find "%-%-!$" and true
      end
      for _, row in ipairs(file.rows) do
        missed[row.line] = row.count == 0 or nil
      end
      assert.same(marked, missed)
    end
    return #files[1].rows
  end

  it("are the same on every Lua, with and without the sandbox", function()
    assert.equal(31, check(open(SHAPES), 3))
    assert.equal(31, check(open(SHAPES, { lines = true, sandbox = false }), 3))
  end)

  it("are partial if a branch shares the line of its condition", function()
    local machine = open [[
      local M = {}
      function M.new() return setmetatable({}, { __index = M }) end
      function M:apply(n)
        if n == 1 then self.a = 1 end
        for i = 1, n - 9 do self.a = i end
        if n == 3 then
          self.a = 2
        else self.a = 3
        end
        if n == 4 then
          if n == 5 then self.a = 4 end
        end
      end
      return M]]
    machine:watch()
    apply(machine, 3)
    local text = coverage.text(coverage.summary(machine:lines()))
    machine:close()
    assert.matches("%%%), 2 with an unmeasured branch; never: .*:8, 11\n", text)
  end)

  it("are the same in rewritten code", function()
    local source = SHAPES:gsub("coroutine.wrap", ";")
    assert.equal(31, check(open('require "raft.atomic" ' .. source), 3))
  end)

  it("are the same with a byte order mark and other line ends", function()
    for _, ending in ipairs { "\r\n", "\r" } do
      local source = "\239\187\191" .. SHAPES:gsub("\n", ending)
      assert.equal(31, check(open(source), 3))
    end
  end)

  it("tell a last branch from the function's return", function()
    local source = SERVICE:format [[
local function skips(n)
  if n < 0 then
    error "negative" end end --!
local function takes(n)
  if n > 0 then
    tostring(n) end end
local function splits(n)
  if n < 0 then
    error("negative", --!
      0) end end
local function chooses(n)
  if n > 0 then
    n = 0
  else skips(n) end end --!
function S.command:all(n)
  skips(n) takes(n) splits(n) chooses(n) tostring(n)
end]]
    source = source:gsub("function S.command:add.-\nend\n", "")
    for _, top in ipairs { "", 'require "raft.atomic" ' } do
      check(open(top .. source), { "all", 1 })
    end
  end)

  it("include a last line without a line feed", function()
    local machine = open((SERVICE:format ""):sub(1, -2))
    assert.same({ { 5, 6 } }, coverage.summary(machine:lines()).files[1].missed)
    machine:close()
  end)

  it("leave out a last branch that makes no call", function()
    local source = [[
local function set(self, n)
  if n > 0 then
    self.n = n end end
return { new = function() return { apply = set } end }
]]
    assert.equal(3, check(open(source), 0))
    assert.equal(3, check(open(source), 1))
  end)

  it("include invariants, but not their failures", function()
    check(open(SERVICE:format [[
service.invariant(S, "inline", function(self)
  if self.n < 0 then
    local text = "negative"
    return false, text
  elseif self.n > 9 then
    return true --!
  end
end)
service.invariant(S, "ends by failing", function(self)
  if not self.misspelled then return true end
  if self.n > 0 then return true end --!
  return false
end)
local function named(self)
  if self.n < 0 then
    error "negative"
  end
end
service.invariant(S, "named", named)
function S.query:no()
  return false --!
end]]))
  end)

  it("leave out the generator and what only it uses", function()
    folder:write("util.lua", [[
local util = {}
function util.pick() return 1 end
function util.insert() return 1 end --!
function util.both() return 1 end --!
return util
]])
    check(open(SERVICE:format [[
local util = require "util"
local function deep(n) return n > 0 and deep(n - 1) end
local function shared() return util.both() end --!
local MAKERS = { function() return deep(1) end }
function MAKERS.more() return util.pick() end
function S.helper() return MAKERS end
function S.query:commands() return shared() end --!
function S.commands()
  table.insert(S.helper(), shared(), util.both(), S.query)
end]]))
  end)

  it("leave out a generator in a file or a constructor", function()
    folder:write("gen.lua", "return function()\n return 1\nend\n")
    check(open(SERVICE:format 'S.commands = require "gen"'))
    check(open [[
local function pick() return 1 end
return {
  commands = function() return pick() end,
  new = function() return { apply = function() end } end,
  other = function() return 1 end, --!
}
]])
  end)

  it("include a table of handlers that is named commands", function()
    check(open [[
local M = {}
M.commands = {
  add = function() return 1 end,
  take = function() return 2 end, --!
}
function M.new() return { apply = M.commands.add } end
return M
]])
  end)

  it("change no count of instructions or steps #slow", function()
    for _, top in ipairs { "", 'require "raft.atomic" ' } do
      local counts = {}
      for i, lines in ipairs { false, true } do
        local machine = open(top .. SERVICE:format "", { lines = lines })
        apply(machine, { "add", 30000 })
        local status = machine:status()
        counts[i] = { status.instructions, status.steps }
        machine:close()
      end
      assert.same(counts[1], counts[2])
    end
  end)

  it("are kept apart when a file changes", function()
    local all = {}
    for _, source in ipairs { SHAPES, "\n" .. SHAPES } do
      local machine = open(source)
      coverage.add(all, machine:lines())
      machine:close()
    end
    assert.matches("of 62 ran.*m.lua %(earlier text%):4",
      coverage.text(coverage.summary(all)))
    assert.equal(1, select(2, coverage.lcov(all):gsub("SF:", "")))
  end)

  it("are not counted in luaraft's own machines", function()
    for _, name in ipairs { "raft.kv", "raft.services", "lua/raft/kv.lua",
      (machine_files.find("raft.services", package.path)) } do
      local machine = assert(bare.open { machine = name, lines = true })
      assert.is_nil(coverage.summary(machine:lines()))
      machine:close()
    end
  end)
end)
