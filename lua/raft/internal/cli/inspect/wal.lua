-- SPDX-License-Identifier: MIT
--
-- wal.lua - the subcommand luaraft wal: prints the files and log entries of a
-- member's directory. raft/inspect.lua reads them.

local flags = require "raft.internal.cli.flags"
local json = require "raft.internal.support.json"
local parsers = require "raft.internal.cli.parsers"
local quantity = require "raft.internal.support.quantity"

local WORDS = {
  { "list", "Show the files." },
  { "verify", "Check all checksums, and that no applied entry is lost." },
  { "dump", "Print the log entries as JSON lines." },
}

---@class raft.cli.command.wal: raft.cli.Command
local command = {
  name = "wal", group = "inspect",
  summary = "Show the log and the snapshots of a member, and change nothing.",
  flags = {
    { "verb", "What to do.", args = "?", implied = "list", words = WORDS },
    flags.BARE_DIR, flags.STORED_DIR,
    { "--from INDEX", "With dump: the first entry.", read = parsers.number(),
      implied = "the first in the log" },
    { "--to INDEX", "With dump: the last entry.", read = parsers.number(),
      implied = "the last in the log" },
    { "--all", "With dump: also print entries that a leader has replaced." },
    { "--json", "With list and verify: print a JSON document." },
  },
  exit_codes = {
    [0] = "All that was read is intact.",
    [1] = "Something is damaged, or the directory has no log.",
  },
}

-- ---- text ------------------------------------------------------------------

local function range(first, last)
  if not first then
    return "-"
  end
  return first == last and ("%.0f"):format(first)
    or ("%.0f-%.0f"):format(first, last)
end

local function when(us)
  if us == 0 then
    return "-"
  end
  return os.date("!%Y-%m-%dT%H:%M:%SZ", math.floor(us / 1e6))
end

local function head_line(found)
  local log = found.log
  local name = type(log.configuration) == "table" and log.configuration.name
  return ("member %.0f of cluster %s%s, term %.0f, vote %s, entries %s%s\n")
    :format(log.member, log.cluster, name and " (" .. name .. ")" or "",
      log.term, log.vote == 0 and "none" or ("%.0f"):format(log.vote),
      log.last > log.base and range(log.base + 1, log.last) or "none",
      found.holder == 0 and "; in use"
        or found.holder and ("; in use by process %.0f"):format(found.holder)
        or "")
end

local function segment_line(one)
  local note = one.message and "  DAMAGED"
    or one.torn > 0 and ("  torn: %.0f bytes"):format(one.torn)
    or one.batches == 0 and "  empty, for later entries" or ""
  return ("%-26s %-15s %-9s %7.0f %8.0f %10.0f of %s%s\n"):format(one.name,
    range(one.first, one.last), range(one.first_term, one.last_term),
    one.batches, one.entries, one["end"], quantity.size_text(one.size), note)
end

local function snapshot_line(one)
  if not one.term then
    return ("%-26s DAMAGED\n"):format(one.name)
  end
  return ("%-26s %-15s %-9.0f %s, %.0f bytes in %.0f blocks%s\n"):format(
    one.name, "1-" .. ("%.0f"):format(one.index), one.term, when(one.time),
    one.content_bytes, one.blocks, one.message and "  DAMAGED" or "")
end

local function list_text(console, found)
  console.out(head_line(found))
  console.out(("%-26s %-15s %-9s %7s %8s %10s\n"):format("file", "entries",
    "terms", "batches", "written", "bytes"))
  for _, one in ipairs(found.segments) do
    console.out(segment_line(one))
  end
  for _, one in ipairs(found.snapshots) do
    console.out(snapshot_line(one))
  end
  for _, name in ipairs(found.leftovers) do
    console.out(("%-26s unfinished; the next start removes it\n"):format(name))
  end
end

local function verify_text(console, found)
  local batches, entries, blocks = 0, 0, 0
  for _, one in ipairs(found.segments) do
    batches, entries = batches + one.batches, entries + one.entries
  end
  for _, one in ipairs(found.snapshots) do
    blocks = blocks + (one.blocks or 0)
  end
  console.out(("%d segments with %.0f batches and %.0f entries, %d snapshots"
    .. " with %.0f blocks: %s\n"):format(#found.segments, batches, entries,
    #found.snapshots, blocks, #found.problems == 0 and "all intact"
      or #found.problems .. " damaged"))
end

-- ---- the subcommand --------------------------------------------------------

local function print_json(console, found)
  found.survey = nil
  found.readable = nil
  console.out(json.encode(setmetatable(found, nil)) .. "\n")
end

-- Prints the problems that raft.inspect found. Returns 1 if there are any, and
-- otherwise 0.
---@return integer exit_code
local function print_problems(console, found)
  for _, one in ipairs(found.problems) do
    console.err(("luaraft wal: %s: %s (%s)\n"):format(found.dir, one.message,
      one.code))
  end
  return #found.problems == 0 and 0 or 1
end

local function dump(console, found, given)
  local ok, message, code = found:each({ from = given.from, to = given.to,
    all = given.all }, function (entry)
    if not given.all then
      entry.stands = nil
    end
    console.out(json.encode(entry) .. "\n")
  end)
  if not ok then
    console.err(("luaraft wal: %s: %s (%s)\n"):format(found.dir, message, code))
    return 1
  end
  return 0
end

local VERBS = { list = true, verify = true, dump = true }

---@return string? message
function command.check(given)
  given.verb = given.verb or "list"
  if not given.dir then
    return "expected a directory, got none: --dir DIR"
  elseif not VERBS[given.verb] then
    return "VERB: expected one of list, verify, dump, got " .. given.verb
  elseif given.verb ~= "dump" and (given.from or given.to or given.all) then
    return "--from, --to and --all need the verb dump"
  end
end

---@type raft.cli.Run
function command.run(console, given, context)
  local ok, found, code = context.raft.inspect(given.dir,
    { blocks = given.verb == "verify" })
  if not ok then
    return context:fail(found, code)
  end
  local result = 0
  if given.verb == "dump" then
    result = dump(console, found, given)
  elseif not given.json then
    local tell = given.verb == "list" and list_text or verify_text
    tell(console, found)
  end
  local damage = print_problems(console, found)
  if given.json and given.verb ~= "dump" then
    print_json(console, found)
  end
  return math.max(result, damage)
end

return command
