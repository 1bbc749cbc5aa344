-- SPDX-License-Identifier: MIT
--
-- search.lua [SEEDS [PATTERN]] - how many planted bugs luaraft sim finds.
--
-- search/ has ten machines and their bugs, all model-written. Each bug is
-- planted alone, and searched for with five seeds. The time includes shrinking.
-- A story is minimal if it has no more commands than the one in bugs.txt.
-- PATTERN selects rows, such as "^saga" or "correct".

local input = require "raft.internal.support.input"
local json = require "raft.internal.support.json"
local shell = require "raft.internal.support.shell"

local CORPUS = "scripts/bench.d/search/"
local MACHINES = { "book", "shards", "saga", "mutex", "auction", "parcels",
  "journal", "drive", "league", "logins" }
local SECONDS, SHARE = 10, 0.9

local work, seeds, pattern = arg[1], tonumber(arg[2] or 5), arg[3] or ""
local runs, found, minimal, false_alarms = 0, 0, 0, 0

-- Returns the report of luaraft sim, and its processor time.
local function simulate(source, options)
  assert(io.open(work .. "/machine.lua", "w")):write(source):close()
  local _, text = assert(shell.finish('root=$PWD;'
    .. ' RAFT_BUILD=$(cd "$RAFT_BUILD" && pwd); cd %s; lua5.4'
    .. ' "$root/scripts/luaraft" sim machine.lua --json %s >out 2>err'
    .. " || true; times", work, options))
  local cpu = 0
  for minutes, seconds in text:gmatch "(%d+)m([%d.]+)s" do
    cpu = cpu + 60 * minutes + seconds
  end
  local _, report = assert(json.decode(assert(input.read(work .. "/out"))))
  return report, cpu
end

local function is_minimal(story, known)
  local excess = story.omitted or 0
  for _, row in ipairs(story.rows) do
    if row.kind == "command" then
      excess = excess + (row.count or 1)
    end
  end
  for _, step in ipairs(known) do
    if type(step) == "table" then
      excess = excess - 1
    end
  end
  return excess <= 0
end

-- A Lua error ends the search as a broken invariant does.
local function measure(source, bug, seed)
  local from, to = assert(source:find(bug[2], 1, true))
  local report, cpu = simulate(source:sub(1, from - 1) .. bug[3]
    .. source:sub(to + 1), { "--search-seed=" .. seed })
  local failure = report.failure or { text = "" }
  runs = runs + 1
  if failure.name ~= "invariant" and not failure.text:find "Lua error" then
    return "missed "
  end
  local is_short = report.story and is_minimal(report.story, bug[4])
  if cpu <= SECONDS then
    found, minimal = found + 1, minimal + (is_short and 1 or 0)
  end
  return ("%.1f%s"):format(cpu, is_short and " " or "*")
end

io.stdout:setvbuf "no"
print "  CPU seconds for each seed; * marks a story that is not minimal"
for _, machine in ipairs(MACHINES) do
  local source = assert(input.read(CORPUS .. machine .. ".txt"))
  for _, bug in ipairs(dofile(CORPUS .. "bugs.txt")[machine]) do
    if (machine .. " " .. bug[1]):find(pattern) then
      io.write(("  %-8s%-29s"):format(machine, bug[1]))
      for seed = 1, seeds do
        io.write(("%8s"):format(measure(source, bug, seed)))
      end
      print()
    end
  end
  if (machine .. " correct"):find(pattern) then
    local report, cpu = simulate(source, {})
    false_alarms = false_alarms + (report.ok and 0 or 1)
    print(("  %-8s%-29s%7.1f"):format(machine, "correct", cpu))
  end
end
print(("  found within %d s: %d of %d; minimal: %d; false alarms: %d"):format(
  SECONDS, found, runs, minimal, false_alarms))
os.exit(false_alarms == 0 and found >= SHARE * runs)
