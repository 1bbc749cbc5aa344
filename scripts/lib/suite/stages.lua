-- SPDX-License-Identifier: MIT
--
-- stages.lua - the stages of each level of scripts/test, and their commands.

local part = require "scripts.lib.suite.part"
local selection = require "scripts.lib.suite.selection"
local shell = require "raft.support.shell"

local stages = {}

---@class suite.Job one command
---@field command raft.support.shell.Line
---@field is_real boolean? whether it runs real members

---@class suite.Stage
---@field name string begins with "specs-" if its jobs print counts of specs
---@field jobs suite.Job[] they may run at the same time
---@field needs string[]? the stages whose files it uses; they must pass first
---@field after string[]? stages that must end first, if they run at all

-- Starting busted takes about as long as a typical file that is not in
-- spec/real, so a job has several of those. At the level "full" files take much
-- longer, so each is a job of its own, which --resume need not repeat.
local FILES_PER_JOB = 8

local HANDLER = { "-o", "scripts.lib.suite.handler" }

-- ---- jobs -----------------------------------------------------------------

-- Returns the one job that calls a function of the script "steps".
local function step(...)
  return { { command = shell.line("scripts/lib/suite/steps %s", { ... }) } }
end

local function job(...)
  return { { command = shell.line("%s", { ... }) } }
end

local function real_job(...)
  return { { command = shell.line("%s", { ... }), is_real = true } }
end

-- Divides files among jobs. A file with real members gets a job of its own.
local function batches_of(paths, level)
  local batches, open = {}, nil
  for _, path in ipairs(paths) do
    if selection.is_real(path) or level == "full" then
      batches[#batches + 1] = { path }
    elseif open and #open < FILES_PER_JOB then
      open[#open + 1] = path
    else
      open = { path }
      batches[#batches + 1] = open
    end
  end
  return batches
end

-- Returns the jobs that run specs. Fields of 'how':
--   variant  a column of selection.RULES; default: "plain"
--   lua      the Lua version; default: "5.4"
--   build    the directory of the compiled modules; default: build/gcc
--   rock     if true, the rock for that Lua version is tested
--   only     a function that says whether a file is wanted
--   tag      only specs with this tag are wanted
local function specs(context, how)
  local variant, lua, paths = how.variant or "plain", how.lua or "5.4", {}
  for _, path in ipairs(context.files) do
    if selection.has_file(path, context.level, variant)
       and (not how.only or how.only(path))
       and (not how.tag or selection.has_tag(path, how.tag)) then
      paths[#paths + 1] = path
    end
  end

  local words = { shell.line("SPEC_BUILD=%s", how.build or "build/gcc") }
  if how.rock then
    words[2] = shell.line('SPEC_TREE="$PWD"/build/rock-%s/tree', lua)
  end
  words[#words + 1] = { "scripts/spec", lua, HANDLER }
  local excluded = selection.excluded_tags(context.level, variant)
  if #excluded > 0 then
    words[#words + 1] = shell.line("--exclude-tags=%s",
      table.concat(excluded, ","))
  end
  if how.tag then
    words[#words + 1] = shell.line("--tags=%s", how.tag)
  end

  local jobs = {}
  for _, batch in ipairs(batches_of(paths, context.level)) do
    local count = part.count(batch[1], context.level)
    for number = 1, count do
      local command = shell.line("%s %s", words, batch)
      if count > 1 then
        command = shell.line("SPEC_PART=%d/%d %s", number, count, command)
      end
      table.insert(jobs, { command = command,
        is_real = selection.is_real(batch[1]) })
    end
  end
  return jobs
end

local function is_not_real(path)
  return not selection.is_real(path)
end

local function switches_bugs_on(path)
  return path:find "bugs_spec%.lua$" or selection.has_tag(path, "bugs")
end

-- ---- levels ---------------------------------------------------------------

-- Each of these functions adds stages by calling add(name, jobs, needs, after).
-- Jobs start in that order, so stages that others wait for come first.

local function add_builds(add, context)
  add("rock-5.4", step "rock_installed", { "build-gcc" })
  add("build-bugs", step "build_bugs")
  add("build-asan", step "build_asan")
  add("build-tsan", step "build_tsan")
  -- These wait for the compiler cache that the rock for Lua 5.4 fills.
  local cache = { "rock-5.4" }
  add("rock-jit", step("with_cache", "rock", "jit"), nil, cache)
  add("rock-5.1", step("with_cache", "rock_packed", "5.1"), nil, cache)
  if context.level == "full" then
    -- Without the cache, so that two independent builds are compared.
    add("rock-5.3", step("rock", "5.3"))
    add("equal-objects", step "equal_objects", { "rock-5.3", "rock-jit" })
  else
    add("rock-5.3", step("with_cache", "rock", "5.3"), nil, cache)
  end
  add("build-fuzz", step "build_fuzz")
  add("build-clang", step "build_clang")
end

-- From the level "all" on, the specs on Lua 5.4 test the rock.
local function add_specs(add, context)
  if context.has_rocks then
    add("specs-real", specs(context, { only = selection.is_real,
      build = "build/installed" }), { "rock-5.4", "build-bugs" })
    add("specs-5.4", specs(context, { only = is_not_real, rock = true }),
      { "rock-5.4" }, { "types" })
    return
  elseif context.level == "default" then
    add("specs-real", specs(context, { only = selection.is_real }),
      { "build-gcc" })
  end
  add("specs-5.4", specs(context, { only = is_not_real }), { "build-gcc" })
end

local function add_variants(add, context)
  add("specs-asan-real", specs(context, { variant = "asan",
    build = "build/asan", only = selection.is_real }),
    { "build-asan", "build-bugs" })
  add("specs-asan", specs(context, { variant = "asan", build = "build/asan",
    only = is_not_real }), { "build-asan" })
  add("specs-tsan", specs(context, { build = "build/tsan", tag = "tsan" }),
    { "build-tsan" })
  add("specs-bugs", specs(context, { build = "build/bugs",
    only = switches_bugs_on }), { "build-bugs" })
  add("mutants", step "mutants", { "build-bugs" })
  add("fuzz", step("fuzz", context.level == "full" and 600 or 2),
    { "build-fuzz" })
  for _, lua in ipairs { "5.1", "5.3", "jit" } do
    add("specs-" .. lua, specs(context, { variant = "luas", lua = lua,
      rock = true }), { "build-gcc", "rock-" .. lua })
  end
  -- Traces must be the same with another compiler and without optimisation.
  add("specs-clang", specs(context, { build = "build/clang",
    tag = "recorded" }), { "build-clang" })
end

local function add_linters(add, context)
  if context.level == "quick" then
    add("tidy", job("scripts/tidy", "--text"))
    add("luacheck", step("lint", "--cache", "build/luacheck"))
    return
  elseif context.level == "all" then
    add("tidy", job("scripts/tidy", "--rock",
      "build/rock-jit/copy/luaraft-scm"), { "build-gcc", "rock-jit" })
  else
    add("tidy", job "scripts/tidy", { "build-gcc" })
  end
  add("luacheck", step "lint")
  add("python", job "scripts/python")
  if context.level == "all" or context.level == "full" then
    add("go", job "scripts/golang", { "build-gcc" })
  end
  add("javascript", job "scripts/javascript")
end

local function add_platforms(add, context)
  local function platform(name, ...)
    return real_job("scripts/platforms/" .. name, context.no_setup, ...)
  end
  local http = { HANDLER, "--exclude-tags=full,once,search", "spec/real/http" }
  add("specs-microhttpd", platform("microhttpd", http), { "build-gcc" })
  if context.level ~= "full" then
    return
  end
  add("specs-newest", platform("newest", http), nil, { "specs-real" })
  add("specs-debian13", platform("debian13", HANDLER,
    "--exclude-tags=full,once,search", "spec/real"), nil, { "specs-real" })
  -- One after the other, because some install packages.
  local earlier = { "specs-debian13" }
  for _, name in ipairs { "lua55", "i386", "arm64", "containers",
    "kubernetes", "gallery" } do
    add("specs-" .. name, platform(name), { "build-gcc" }, earlier)
    earlier[#earlier + 1] = "specs-" .. name
  end
end

local function copy(list)
  local result = {}
  for i, item in ipairs(list or {}) do
    result[i] = item
  end
  return result
end

--- Lists the stages of a level. A stage comes after those that it needs.
---@param level suite.Level
---@param may_install boolean whether packages may be installed
---@param files string[]? the spec files; default: those of the checkout
---@return suite.Stage[]
function stages.of(level, may_install, files)
  local context = { level = level, files = files or selection.files(),
    has_rocks = selection.reaches(level, "all"),
    no_setup = may_install and {} or { "--no-setup" } }
  local list = {}
  local function add(name, jobs, needs, after)
    list[#list + 1] = { name = name, jobs = jobs, needs = needs,
      after = copy(after) }
  end

  if may_install then
    add("setup", job("scripts/setup", level == "default" and "test" or level))
  end
  if context.has_rocks then
    add("build-gcc", step "build_every_lua")
    add_builds(add, context)
  else
    add("build-gcc", step "build_lua_54")
  end
  if level ~= "quick" then
    -- It installs the language server, which editor_spec.lua needs too.
    add("types", job("scripts/types", context.no_setup))
  end
  add_specs(add, context)
  if level ~= "quick" then
    -- The demo and readme_spec.lua must not run ninja in build/gcc at once.
    add("demo", real_job("env", "RAFT_BUILD=build/gcc", "scripts/demo"),
      { "build-gcc" }, { "specs-5.4" })
  end
  add_linters(add, context)
  if context.has_rocks then
    add_variants(add, context)
    add_platforms(add, context)
  end
  return list
end

return stages
