-- SPDX-License-Identifier: MIT
--
-- seeds.lua - runs the simulations for scripts/seeds, and adds up their
-- results.
--
--   seeds.lua work --job 1 --of 2 …   runs chunks 1, 3, 5, … of 1000 seeds each
--   seeds.lua sum …                   prints the sums of all chunks
--   seeds.lua branches                lists branches from the output of gcov
--
-- Each finished chunk of seeds is recorded as a line of a file in build/seeds.
-- A chunk without failures is not run again. The parameter 'given' holds the
-- options of the command line.

local read_list = require("raft.internal.support.list").read

local CHUNK = 1000
local TWICE = 100          -- every hundredth seed runs twice
local LEAST_US = 30000000  -- the shortest simulated time with faults

-- Returns the path of the file with the results. Runs with --coverage use a
-- separate file, so that they do not skip the seeds that have passed in
-- ordinary runs.
local function path_of(given)
  return ("build/seeds/%s%s.%s"):format(given.profile,
    given.seconds and "-" .. given.seconds or "",
    given.coverage and "coverage" or "log")
end

-- Reads the results of earlier runs.
---@return table<string, string> lines the result line of each finished range of
--- seeds, under a key such as "1001..2000"
local function done_chunks(given)
  local done = {}
  local file = io.open(path_of(given))
  for line in file and file:lines() or function () end do
    local first, last = line:match "^(%d+)%.%.(%d+) "
    if first then
      done[first .. ".." .. last] = line
    end
  end
  if file then
    file:close()
  end
  return done
end

local function replay_of(given, seed, duration)
  return ("sim.run(sim.mix(sim.profiles.%s, { seed = %d, duration_us = %d }))")
    :format(given.profile, seed, duration)
end

-- Adds each numeric field of 'counts' to 'sums'. The key in 'sums' is 'prefix'
-- plus the field's name, with "_" in place of spaces, such as
-- "move_candidate_leader_VOTES".
local function add_numbers(sums, counts, prefix)
  for name, value in pairs(counts) do
    if type(value) == "number" and name ~= "now" and name ~= "seed" then
      local word = prefix .. name:gsub(" ", "_")
      sums[word] = (sums[word] or 0) + value
    end
  end
end

-- Runs the seeds from first to last, and prints failures.
---@return table<string, integer> sums
local function run_chunk(given, sim, first, last)
  local profile = sim.profiles[given.profile]
  local duration = given.seconds and math.floor(given.seconds * 1e6)
    or math.max(profile.duration_us or 10000000, LEAST_US)
  local sums = { seeds = 0, failed = 0, simulated = 0, twice = 0 }
  local cpu = os.clock()
  for seed = first, last do
    local options = sim.mix(profile, { seed = seed, duration_us = duration })
    local result = sim.run(options)
    if not result.ok then
      sums.failed = sums.failed + 1
      print(("FAILED seed %d: %s: %s\n  %s"):format(seed,
        result.violation.name, result.violation.text,
        replay_of(given, seed, duration)))
    elseif seed % TWICE == 0 then
      sums.twice = sums.twice + 1
      if sim.run(options).trace_hash ~= result.trace_hash then
        sums.failed = sums.failed + 1
        print(("FAILED seed %d: a second run differs\n  %s"):format(seed,
          replay_of(given, seed, duration)))
      end
    end
    sums.seeds = sums.seeds + 1
    sums.simulated = sums.simulated
      + (result.now - (profile.start_us or 1000000)) // 1000000
    add_numbers(sums, result, "")
    add_numbers(sums, result.marks, "mark_")
    add_numbers(sums, result.moves, "move_")
  end
  sums.milliseconds = (os.clock() - cpu) * 1000 // 1 | 0
  return sums
end

local function text_of(first, last, sums)
  local names = {}
  for name in pairs(sums) do
    names[#names + 1] = name
  end
  table.sort(names)
  local words = { ("%d..%d"):format(first, last) }
  for _, name in ipairs(names) do
    words[#words + 1] = ("%s=%d"):format(name, sums[name])
  end
  return table.concat(words, " ")
end

-- Runs this process's share of the chunks (--job and --of), except chunks that
-- have passed before.
---@return boolean ok whether no seed failed
local function work(given)
  local sim = require "raft.sim"
  local done, failed = done_chunks(given), 0
  local file = assert(io.open(path_of(given), "a"))
  file:setvbuf "line"
  for first = given.from, given.to, CHUNK do
    local number = (first - given.from) // CHUNK
    local last = math.min(first + CHUNK - 1, given.to)
    if not (done[first .. ".." .. last] or ""):find(" failed=0 ", 1, true)
       and number % given.of == given.job - 1 then
      local sums = run_chunk(given, sim, first, last)
      failed = failed + sums.failed
      file:write(text_of(first, last, sums), "\n")
      local seconds = math.max(sums.milliseconds, 1) / 1000
      print(("%s %d..%d: %d failed, %.1f s, %.0f times real time, %.0f "
        .. "events/s"):format(given.profile, first, last, sums.failed,
        seconds, sums.simulated / seconds, sums.events / seconds))
      io.stdout:flush()
    end
  end
  file:close()
  return failed == 0
end

-- Prints the sums of all results of a profile.
local function sum(given)
  local sums = {}
  for _, line in pairs(done_chunks(given)) do
    for name, value in line:gmatch "([%w_]+)=(%d+)" do
      sums[name] = (sums[name] or 0) + tonumber(value)
    end
  end
  print(("%s: %d seeds, %d failed, %d run twice, %.1f h simulated in %.0f s "
    .. "of one core"):format(given.profile, sums.seeds or 0,
    sums.failed or 0, sums.twice or 0, (sums.simulated or 0) / 3600,
    (sums.milliseconds or 0) / 1000))
  local names = {}
  for name, value in pairs(sums) do
    names[#names + 1] = ("%s %d"):format(name, value)
  end
  table.sort(names)
  print("  " .. table.concat(names, ", "))
end

-- Prints the lines with a branch that no run has taken, sorted by file and
-- line.
local function show(places)
  table.sort(places, function (a, b)
    if a.file ~= b.file then
      return a.file < b.file
    end
    return a.line < b.line
  end)
  for _, place in ipairs(places) do
    if place.taken < place.all then
      print(("%s:%d: %d of %d: %s"):format(place.file, place.line,
        place.all - place.taken, place.all, place.text:match "^%s*(.-)$"))
    end
  end
end

-- Reads the sources that `gcov -t -b` has annotated from stdin, and prints the
-- branches of core/raft that no run has taken.
local function branches()
  local source, place, places, taken, all = nil, nil, {}, 0, 0
  for line in io.lines() do
    source = line:match "0:Source:(.*)$" or source
    local at, code = line:match "^%s*[%d#=*-]+%*?:%s*(%d+):(.*)$"
    if at then
      place = { line = tonumber(at), text = code, taken = 0, all = 0,
                file = source and source:match "core/raft/.*" }
    end
    local outcome = line:match "^branch%s+%d+ (.*)$"
    if outcome and place.file
       and not place.text:find("raft_assert", 1, true) then
      local is_taken = not (outcome:find "^taken 0" or outcome:find "never")
      if place.all == 0 then
        places[#places + 1] = place
      end
      place.all, all = place.all + 1, all + 1
      if is_taken then
        place.taken, taken = place.taken + 1, taken + 1
      end
    end
  end
  show(places)
  print(("core/raft: %d of %d branches taken, %.1f %%"):format(taken, all,
    100 * taken / math.max(all, 1)))
end

local function main(words)
  local given = { profile = "everything", from = 1, job = 1, of = 1 }
  local at = 2
  while words[at] do
    local name = words[at]:match "^%-%-(%a+)$"
    if name == "coverage" then
      given.coverage = true
      given.to = given.to or CHUNK
    elseif name ~= "again" then
      given[name or "?"] = tonumber(words[at + 1]) or words[at + 1]
      at = at + 1
    end
    at = at + 1
  end
  given.to = given.to or 10 * CHUNK
  local verbs = { work = work, sum = sum }
  local is_good = true
  if words[1] == "branches" then
    return branches()
  end
  for _, profile in ipairs(assert(read_list(given.profile, {
    noun = "profiles", example = "everything,crashes" }))) do
    given.profile = profile
    is_good = verbs[words[1]](given) ~= false and is_good
  end
  os.exit(is_good)
end

main(arg)
