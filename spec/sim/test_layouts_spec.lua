-- SPDX-License-Identifier: MIT
--
-- luaraft test in projects of several layouts. Each machine and scenario is
-- tested or named. The fast specs ask only what would run.

local json = require "raft.internal.support.json"
local sim_command = require "spec.support.sim_command"

-- Each file is correct until its GOOD becomes BAD.
local GOOD, BAD = "(1 + 1)", "(1 + 2)"
local HANDLERS = [[
function S:init() self.count = 0 end
function S.command:add() self.count = (self.count + 1) % (1 + 1) end
require("raft.service").invariant(S, "small", function(self)
  return self.count < 2
end)
return S]]
local SERVICE = 'local S = require("raft.service").new()\n' .. HANDLERS
local PLAIN = [[
local M = {}
M.__index = M
M.new = function() return setmetatable({}, M) end
M.apply = function() return 1 end
M.query = M.apply
return M]]
local SPEC = 'it("adds", function() assert.equal(2, (1 + 1)) end)'
local BASE = 'return require("raft.service").new'

local function scenario(fields)
  return ('return require("raft").scenario { seed = 1, %s run = function()'
    .. " assert((1 + 1) == 2) end }"):format(fields or "")
end

local function with(module)
  return ("require %q\n"):format(module) .. SERVICE
end

-- A row has a path, its text, and what becomes of the file, if anything.
local LAYOUTS = {
  { name = "a flat project",
    { "shop.lua", SERVICE, "machines" },
    { "split.lua", scenario(), "scenarios" },
    { "shop_spec.lua", SPEC, "specs" },
    { "shop-1-small.lua", [[return require("raft.drive").scenario {
      machine = "shop.lua", steps = {} }]], "untested" },
    { "src/shop_v1.lua", SERVICE, "untested" },
    { "lua_modules/share/a.lua", SERVICE },
    { ".cache/a.lua", SERVICE },
    { "luaraft/.git", "gitdir: elsewhere" },
    { "luaraft/a.lua", SERVICE } },
  { name = "a project with src/",
    { "src/shop.lua", SERVICE, "machines" },
    { "src/before/shop.lua", SERVICE, "untested" },
    { "v1/shop.lua", SERVICE, "untested" },
    { "scenarios/shop.lua", SERVICE, "untested" },
    { "scenarios/a.lua", scenario 'machine = "../v1/shop.lua",', "scenarios" },
    { "spec/a_spec.lua", 'local _ = "spec/bad.lua"\n' .. SPEC, "specs" },
    { "spec/bad.lua", "typo()\n" .. SERVICE, "untested" },
    { "spec/fixtures/syntax.lua", "return (" },
    { "spec/fixtures/fails.lua", scenario(), "untested" } },
  { name = "a rock",
    { ".git/HEAD", "" },
    { "lua/shop/init.lua", with "shop.rules", "machines" },
    { "lua/shop/rules.lua", "return { most = 2 }" },
    { "lua/shop/client.lua", "return { new = function() return {} end }" },
    { "lua/shop/unused.lua", BASE },
    { "test/split.lua", scenario(), "scenarios" },
    { "examples/split.lua", scenario(), "untested" } },
  { name = "services with shared parts",
    { "app/post.lua", with "bank", "machines" },
    { "app/mail.lua", 'local S = require "base" ()\n' .. HANDLERS, "machines" },
    { "app/bank.lua", SERVICE, "untested" },
    { "app/base.lua", BASE },
    { "app/draft.lua", PLAIN, "untested" },
    { "spec/a_spec.lua", 'local _ = "app.mail", "app.bank"\n' .. SPEC,
      "specs" },
    { "tests/a.lua", scenario 'machine = "../app/post.lua",', "scenarios" } },
  { name = "a project with its own .busted",
    { ".busted", 'return { default = { ROOT = { "checks" }, pattern = "_t" } }'
      },
    { "checks/shop_t.lua", SPEC, is_run = true },
    { "src/shop.lua", SERVICE, "machines" } },
  { name = "a machine beside scripts",
    { "shop.lua", SERVICE, "machines" },
    { "write.lua", 'io.open("ran", "w"):close()', "skipped" },
    { "shell.lua", 'require("raft.internal.support.shell").run "touch ran"',
      "skipped" },
    { "spec/setup.lua",
      'require("raft.internal.support.shell").run "touch ran"' },
    { "loop.lua", "while true do pcall(function() while true do end end) end",
      "skipped" },
    { "bin/strings.lua", 'print "noise" getmetatable("").__index = nil' },
    { "show.lua", 'print(require("shop").version)', "skipped" },
    { "move.lua", "local new = arg[1] local apply = arg[2]", "skipped" },
    { "classes.lua", PLAIN:gsub("return M", "return { M }") .. "", "skipped" },
    { "proxy.lua", 'require "raft.client"\n' .. PLAIN, "untested" },
    { "runs.lua", scenario():gsub("return", "local s =") .. " s:run() return s",
      "untested" },
    { "redis.lua", scenario 'driver = "redis",', "untested" } },
}

local FIND = [[
local found = require("raft.internal.cli.test.runner.project").find {}
local fates, commands = {}, {}
for part, list in pairs(found) do
  for _, file in ipairs(list) do
    assert(not fates[file.path], file.path)
    fates[file.path] = part ~= "untested" and file.verdict or part
    commands[file.path] = file.command
  end
end
print(require("raft.internal.support.json").encode { fates, commands })]]

describe("luaraft test #once", function()
  local project

  before_each(function() project = sim_command.open() end)
  after_each(function() project:close() end)

  local function write(rows)
    for _, row in ipairs(rows) do
      if row[1]:find "/" then
        project:shell("mkdir -p " .. row[1]:match "^.*/")
      end
      project:write(row[1], row[2])
    end
  end

  -- Checks what becomes of each file. Returns the commands of the untested.
  local function check(rows)
    write(rows)
    project:write(".find", FIND)
    local code, out, err = project:shell(project:words():match "%S+"
      .. " .find && test ! -e ran")
    assert.same({ 0, "" }, { code, err })
    local expected, found = {}, select(2, assert(json.decode(out)))
    for _, row in ipairs(rows) do
      expected[row[1]] = row[3]
    end
    assert.same(expected, found[1])
    return found[2]
  end

  local function test()
    local _, cpath = project:shell 'printf %s "$LUA_CPATH"'
    write { { ".bin/luaraft", ("#!/bin/sh\nLUA_CPATH='%s' exec %s \"$@\"\n")
      :format(cpath, project:words()) } }
    local code, out, err = project:shell
      "chmod +x .bin/luaraft; PATH=$PWD/.bin:$PATH; luaraft test --time 1s"
    return code, out .. err
  end

  for _, layout in ipairs(LAYOUTS) do
    it("sorts the files of " .. layout.name, function() check(layout) end)

    it("finds or names each bug of " .. layout.name .. " #full", function()
      local tested = {}
      write(layout)
      local function plant(row)
        project:write(row[1], (row[2]:gsub(GOOD:gsub("%p", "%%%0"), BAD)))
      end
      for _, row in ipairs(layout) do
        if row.is_run or row[3] and row[3]:find "s$" then
          table.insert(tested, row)
        else
          plant(row)
        end
      end
      local code, text = test()
      assert.equal(0, code, text)
      for _, row in ipairs(layout) do
        if row[3] == "untested" then
          assert.matches("luaraft %a+ " .. row[1]:gsub("%p", "%%%0"), text)
        end
      end
      for _, row in ipairs(tested) do
        project:close() -- with the failure that it has kept
        project = sim_command.open()
        write(layout)
        plant(row)
        code, text = test()
        assert.equal(1, code, row[1] .. "\n" .. text)
      end
    end)
  end

  for _, folder in ipairs { "", "src/" } do
    it("refuses a broken machine of any style in ./" .. folder, function()
      local shared = 'local S = require "base" ()\n'
      local plain = folder == "" and PLAIN or PLAIN:gsub("query", "commands")
      check {
        { folder .. "base.lua", BASE },
        { folder .. "a.lua", shared .. "S.comand.x = 1 return S", "error" },
        { folder .. "b.lua", shared, "error" },
        { folder .. "c.lua", "typo()\n" .. plain, "error" },
        { folder .. "d.lua", plain:gsub("__index", "index") .. "", "error" },
        { folder .. "e.lua", with "missing", "error" },
        { folder .. "f.lua", SERVICE .. " end", "error" },
        { folder .. "g.lua", SERVICE:gsub("= 0", "= typo()") .. "", "error" } }
    end)

    it("refuses a machine whose module is broken in ./" .. folder, function()
      local make = 'return function() ' .. SERVICE
      check {
        { folder .. "lib/broken.lua", make, "untested" },
        { folder .. "lib/make.lua", make .. " end" },
        { folder .. "lib/size.lua", "return (" },
        { folder .. "lib/plain.lua", PLAIN .. " M.commands = f", "untested" },
        { folder .. "c.lua", 'return (require "lib.plain")', "error" },
        { folder .. "a.lua", 'return require "lib.broken" ()', "error" },
        { folder .. "b.lua", 'local size = require "lib.size"\n'
          .. 'return require "lib.make" (size)', "error" } }
    end)

    it("refuses a service whose module raises in ./" .. folder, function()
      local make = 'return function() ' .. SERVICE .. " end"
      check {
        { folder .. "lib/broken.lua", "typo()\n" .. make, "untested" },
        { folder .. "lib/make.lua", make },
        { folder .. "lib/name.lua", "return typo.name" },
        { folder .. "a.lua", 'return require "lib.broken" ()', "error" },
        { folder .. "b.lua", 'local name = require "lib.name"\n'
          .. 'return require "lib.make" (name)', "error" } }
    end)
  end

  it("takes no script for a machine since its module is broken", function()
    check { { "lib/other_lua.lua", "return 1 +++ 1" },
      { "shop.lua", SERVICE, "machines" },
      { "lib/flags.lua", "return arg[1]" },
      { "c.lua", 'require "lib.flags" require "shop"', "skipped" },
      { "a.lua", 'require "lib.other_lua"', "skipped" },
      { "b.lua", 'require "lib.other_lua" require "shop" io.read()',
        "skipped" } }
  end)

  it("names the command for a machine that needs more", function()
    local commands = check {
      { "src/a b.lua", SERVICE:gsub("init%(%)", "init(o) self.n = o.n") .. "",
        "untested" },
      { "src/log.lua", 'io.open "log"\n' .. PLAIN, "untested" },
      { "src/guess.lua", PLAIN, "untested" },
      { "src/own.lua", PLAIN:gsub("return M", "M.commands = M.apply %0") .. "",
        "machines" },
      { "src/db.lua", PLAIN, "untested" },
      { "a.lua", scenario 'machine = "src/db.lua", sandbox = false,',
        "scenarios" },
      { "b.lua", scenario 'driver = "redis",', "untested" },
      { "lua/shop/main.lua", with "shop.rules", "untested" },
      { "lua/shop/rules.lua", "return {}" } }
    assert.same({
      ["src/a b.lua"] = "luaraft test 'src/a b.lua' --machine-options JSON",
      ["src/log.lua"] = "luaraft sim src/log.lua --no-sandbox",
      ["src/db.lua"] = "luaraft sim src/db.lua --no-sandbox",
      ["src/guess.lua"] = "luaraft test src/guess.lua",
      ["b.lua"] = "luaraft chaos b.lua",
      ["lua/shop/main.lua"] = "git init && luaraft test lua/shop/main.lua",
    }, commands)
  end)

  it("loses no scenario that is broken, or that a helper makes", function()
    check {
      { "typo.lua", scenario "membrs = 3,", "scenarios" },
      { "tests/typo.lua", "typo()\n" .. scenario(), "untested" },
      { "tests/make.lua", "return function() " .. scenario() .. " end" },
      { "tests/made.lua", 'return require "make" ()', "scenarios" },
      { "spec/make.lua", "return function() " .. scenario() .. " end" },
      { "spec/made.lua", 'local make, raft = require "make", require "raft"\n'
        .. "return make(string.upper(raft.version))", "scenarios" },
      { "tests/fails.lua", scenario(), "untested" },
      { "tests/a_spec.lua", 'local _ = "tests/fails.lua"', "specs" } }
  end)

  it("only names earlier versions, and classes that are no machines", function()
    check {
      { "src/shop/init.lua", SERVICE, "machines" },
      { "src/shop/admin/init.lua", SERVICE, "machines" },
      { "src/shop_v1.lua", SERVICE, "untested" },
      { "src/old_shop.lua", SERVICE, "untested" },
      { "src/old.lua", SERVICE, "untested" },
      { "src/a/b/shop.lua", SERVICE, "untested" },
      { "src/v9/mail.lua", SERVICE, "untested" },
      { "src/v10/mail.lua", SERVICE, "machines" },
      { "releases/shop-1.0.lua", SERVICE, "untested" },
      { "spec/a_spec.lua", 'local _ = "releases/shop-1.0.lua"', "specs" },
      { "src/patch.lua", "return { new = function() return {} end,"
        .. " apply = function() end }", "untested" } }
  end)

  it("only names a class whose constructor needs the host", function()
    check { { "src/cache.lua",
      PLAIN:gsub("{}, M", '{ to = os.getenv "TO" }, M') .. "", "untested" } }
  end)

  it("only names a class of another program", function()
    local rock = 'require "resty.absent"\n'
    check {
      { "src/cache.lua", rock .. PLAIN, "untested" },
      { "src/nginx.lua", "local log = ngx.log\n" .. PLAIN, "untested" },
      { "src/jit.lua", "local big = 1ULL\n" .. PLAIN, "untested" },
      { "src/method.lua", PLAIN:gsub("M.new = function%(%)",
        "function M:new() self.__index = self") .. "", "untested" },
      { "src/undo.lua", rock .. PLAIN:gsub("{}, M", "{ commands = {} }, M"),
        "untested" },
      { "src/own.lua", rock .. PLAIN:gsub("query", "commands"), "error" } }
  end)

  it("takes no machine for a scenario, whatever its words", function()
    local words = 'local _ = { "raft.kv", ({}).scenario }\n'
    local loop = 'for _ in require("raft.ordered").pairs { a = 1 } do end\n'
    check {
      { "a.lua", "-- a scenario (one shop)\n" .. loop .. SERVICE, "machines" },
      { "b.lua", words .. loop .. PLAIN, "machines" },
      { "c.lua", "typo()\n" .. words .. SERVICE, "error" },
      { "d.lua", "typo().scenario()\n" .. PLAIN, "error" },
      { "e.lua", scenario() .. " end", "error" } }
  end)

  it("reads the strings of a spec, but not its comments", function()
    check {
      { "comment.lua", scenario(), "scenarios" },
      { "long.lua", scenario(), "untested" },
      { "command.lua", scenario(), "untested" },
      { "after.lua", scenario(), "untested" },
      { "app/shop.lua", SERVICE, "machines" },
      { "app/first.lua", SERVICE, "untested" },
      { "spec/a_spec.lua", [==[-- "comment.lua", { sandbox = false }
        --[=[ ]]
        "comment.lua" ]=] f([[long.lua]], "sim './command.lua'")
        f("\"--", "after.lua", { upgrade_from = "app/first.lua" })
        local sandbox = false or "app.shop"]==], "specs" } }
  end)

  it("takes no local of a spec for an option", function()
    check {
      { "app/shop.lua", SERVICE, "machines" },
      { "spec/a_spec.lua", [[local a, upgrade_from = "app/shop.lua"
        local b, sandbox = false]], "specs" } }
  end)

  it("finds a broken service after an open quote", function()
    check { { "src/a.lua", 'local _ = "a\n' .. SERVICE, "error" } }
  end)

  it("knows a machine by loading it, if no word shows it", function()
    check { { "src/made.lua", [[
local M = {}
for name in ("new apply query commands"):gmatch "%a+" do
  M[name] = function() return M end
end
return M]], "machines" } }
  end)

  it("tests a machine whose text equals that of a part", function()
    check {
      { "shop.lua", with "lib.part", "machines" },
      { "lib/part.lua", SERVICE, "untested" },
      { "twin.lua", SERVICE, "machines" } }
  end)

  it("only names a machine whose local or part needs options", function()
    check {
      { "src/own.lua", "local make = function(n) assert(n == 5) end\n"
        .. "return { new = make, apply = make, commands = make }", "untested" },
      { "src/part.lua", "return function(S) function S:init(options)"
        .. " self.n = options.n end end" },
      { "src/shop.lua", SERVICE:gsub("return S", 'require "part" (S) %0') .. "",
        "untested" } }
  end)

  it("only names a service whose part asserts an option", function()
    check {
      { "src/part.lua", SERVICE:gsub("init%(%)",
        "init(o) assert((o or {}).n)") .. "", "untested" },
      { "src/shop.lua", BASE .. '((require "part"))', "untested" },
      { "src/list.lua", "return { new = function(size) return size end }" },
      { "src/typo.lua", with "list":gsub("= 0", "= typo()") .. "", "error" } }
  end)

  it("refuses a broken service whose part can do without options", function()
    check {
      { "src/part.lua", SERVICE:gsub("init%(%)", "init(o)") .. "", "untested" },
      { "src/shop.lua", 'local S = require("raft.service").new(require "part")'
        .. "\nfunction S:init() typo() end return S", "error" } }
  end)

  it("knows a parameter that is used, despite its underscore", function()
    local function with_init(body)
      return (SERVICE:gsub("init%(%)", "init(_o) " .. body))
    end
    check { { "src/a.lua", with_init "assert(_o and _o.n)", "untested" },
      { "src/b.lua", with_init "typo()", "error" } }
  end)

  it("loads no large data, but a large machine", function()
    local padding = ("-- a function\n"):rep(80000)
    check {
      { "cities.lua", padding .. 'return { required = "function" }' },
      { "shop.lua", padding .. PLAIN, "machines" } }
  end)

  it("runs the fixtures of a project without specs", function()
    check {
      { "scenarios/fixtures/a.lua", scenario(), "scenarios" },
      { "scenarios/fixtures/b.lua", 'local raft = require "raft"\n'
        .. "assert(raft.version:upper():len() > 0)\n" .. scenario(),
        "scenarios" },
      { "spec/fixture/a.lua", scenario(), "scenarios" },
      { "tests/fixtures/a.lua", scenario(), "untested" } }
  end)

  it("enters a submodule in a directory of tests", function()
    check {
      { "scenarios/.git", "gitdir: elsewhere" },
      { "scenarios/a.lua", scenario(), "scenarios" },
      { "scenarios/shared/.git", "gitdir: elsewhere" },
      { "scenarios/shared/a.lua", scenario(), "scenarios" },
      { "tests/shared/.git", "gitdir: elsewhere" },
      { "tests/shared/a_spec.lua", SPEC, "specs" },
      { "tests/shared/examples/a.lua", scenario(), "untested" },
      { "vendor/scenarios/.git", "gitdir: elsewhere" },
      { "vendor/scenarios/a.lua", scenario() } }
  end)

  it("knows the scenarios of Maelstrom and of the lab", function()
    local echo = 'return require "raft.maelstrom" { workload = "echo",'
      .. ' bin = "echo.lua" }'
    check {
      { "spec/kept.lua", echo, "scenarios" },
      { "saved.lua", echo, "untested" },
      { "spec/stage.lua", 'return require("raft.lab").scenario(1,'
        .. ' { program = "a.lua", run = function() end })', "scenarios" } }
  end)

  it("reports a link to a scenario that is gone", function()
    write { { "scenarios/a.lua", scenario() } }
    project:shell "ln -s gone.lua scenarios/b.lua"
    local code, text = test()
    assert.equal(2, code, text)
    assert.matches("scenarios/b.lua: No such file", text)
  end)

  it("follows no link upwards, and reads no pipe", function()
    project:shell "mkdir src; ln -s .. src/up; mkfifo src/pipe.lua"
    check { { "src/shop.lua", SERVICE, "machines" } }
  end)
end)
