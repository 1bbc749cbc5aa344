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
    { "--from INDEX", "With dump: the first entry.", parse = parsers.number(),
      implied = "the first in the log" },
    { "--to INDEX", "With dump: the last entry.", parse = parsers.number(),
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

local function head_line(listing)
  local log = listing.log
  local name = type(log.configuration) == "table" and log.configuration.name
  return ("member %.0f of cluster %s%s, term %.0f, vote %s, entries %s%s\n")
    :format(log.member, log.cluster, name and " (" .. name .. ")" or "",
      log.term, log.vote == 0 and "none" or ("%.0f"):format(log.vote),
      log.last > log.base and range(log.base + 1, log.last) or "none",
      listing.holder == 0 and "; in use"
        or listing.holder
          and ("; in use by process %.0f"):format(listing.holder)
        or "")
end

local function segment_line(segment)
  local note = segment.message and "  DAMAGED"
    or segment.torn > 0 and ("  torn: %.0f bytes"):format(segment.torn)
    or segment.batches == 0 and "  empty, for later entries" or ""
  return ("%-26s %-15s %-9s %7.0f %8.0f %10.0f of %s%s\n"):format(segment.name,
    range(segment.first, segment.last),
    range(segment.first_term, segment.last_term), segment.batches,
    segment.entries, segment["end"], quantity.size_text(segment.size), note)
end

local function snapshot_line(snapshot)
  if not snapshot.term then
    return ("%-26s DAMAGED\n"):format(snapshot.name)
  end
  return ("%-26s %-15s %-9.0f %s, %.0f bytes in %.0f blocks%s\n"):format(
    snapshot.name, "1-" .. ("%.0f"):format(snapshot.index), snapshot.term,
    when(snapshot.time), snapshot.content_bytes, snapshot.blocks,
    snapshot.message and "  DAMAGED" or "")
end

local function list_text(console, listing)
  console.out(head_line(listing))
  console.out(("%-26s %-15s %-9s %7s %8s %10s\n"):format("file", "entries",
    "terms", "batches", "written", "bytes"))
  for _, one in ipairs(listing.segments) do
    console.out(segment_line(one))
  end
  for _, one in ipairs(listing.snapshots) do
    console.out(snapshot_line(one))
  end
  for _, name in ipairs(listing.leftovers) do
    console.out(("%-26s unfinished; the next start removes it\n"):format(name))
  end
end

local function verify_text(console, listing)
  local batches, entries, blocks = 0, 0, 0
  for _, one in ipairs(listing.segments) do
    batches, entries = batches + one.batches, entries + one.entries
  end
  for _, one in ipairs(listing.snapshots) do
    blocks = blocks + (one.blocks or 0)
  end
  console.out(("%d segments with %.0f batches and %.0f entries, %d snapshots"
    .. " with %.0f blocks: %s\n"):format(#listing.segments, batches, entries,
    #listing.snapshots, blocks, #listing.problems == 0 and "all intact"
      or #listing.problems .. " damaged"))
end

-- ---- the subcommand --------------------------------------------------------

local function print_json(console, listing)
  listing.survey = nil
  listing.readable = nil
  console.out(json.encode(setmetatable(listing, nil)) .. "\n")
end

-- Prints the problems that raft.inspect found. Returns 1 if there are any, and
-- otherwise 0.
---@return integer exit_code
local function print_problems(console, listing)
  for _, one in ipairs(listing.problems) do
    console.err(("luaraft wal: %s: %s (%s)\n"):format(listing.dir, one.message,
      one.code))
  end
  return #listing.problems == 0 and 0 or 1
end

local function dump(console, listing, args)
  local ok, message, code = listing:each({ from = args.from, to = args.to,
    all = args.all }, function (entry)
    if not args.all then
      entry.stands = nil
    end
    console.out(json.encode(entry) .. "\n")
  end)
  if not ok then
    console.err(("luaraft wal: %s: %s (%s)\n"):format(listing.dir, message,
      code))
    return 1
  end
  return 0
end

local VERBS = { list = true, verify = true, dump = true }

---@return string? message
function command.check(args)
  args.verb = args.verb or "list"
  if not args.dir then
    return "expected a directory, got none: --dir DIR"
  elseif not VERBS[args.verb] then
    return "VERB: expected one of list, verify, dump, got " .. args.verb
  elseif args.verb ~= "dump" and (args.from or args.to or args.all) then
    return "--from, --to and --all need the verb dump"
  end
end

---@type raft.cli.Run
function command.run(console, args, context)
  local ok, listing, code = context.raft.inspect(args.dir,
    { blocks = args.verb == "verify" })
  if not ok then
    return context:fail(listing, code)
  end
  local result = 0
  if args.verb == "dump" then
    result = dump(console, listing, args)
  elseif not args.json then
    local tell = args.verb == "list" and list_text or verify_text
    tell(console, listing)
  end
  local damage = print_problems(console, listing)
  if args.json and args.verb ~= "dump" then
    print_json(console, listing)
  end
  return math.max(result, damage)
end

return command
