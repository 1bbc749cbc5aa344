-- SPDX-License-Identifier: MIT
--
-- views.lua - the optional output of luaraft sim for one run: counterexample,
-- history, trace, HTML page, recorded schedule, and shrunk scenario. The seed
-- is run again to produce this output.

local output = require "raft.internal.support.output"
local picture = require "raft.internal.harness.scenario.result.picture"
local recording = require "raft.internal.harness.scenario.result.recording"
local report_story = require "raft.internal.harness.report.story"
local scenario_subject = require "raft.internal.harness.scenario.result.subject"
local shrink_command = require "raft.internal.harness.scenario.result.shrink"

local views = {}

local function base_name(subject, seed)
  return scenario_subject.base_name(subject.label, seed)
end

-- ---- outputs --------------------------------------------------------------

local function print_counterexample(print_text, result)
  local _, check = picture.counterexample(result)
  if check then
    print_text("\n" .. require("raft.check_report").text(check)
      :gsub("[^\n]+", "  %0") .. "\n\n")
  end
end

local function write_history(print_text, result, path)
  local form = path:match("%.(%w+)$") or not output.target(path) and "jsonl"
  if form ~= "jsonl" and form ~= "edn" then
    return nil, "--history: expected a name that ends in .jsonl or .edn, got "
      .. path
  elseif not result.history then
    return nil, "--history: the run has none"
  end
  local ok, message = output.keep(path, "history", function()
    return result.history:write(path, form)
  end)
  if ok then
    print_text(("  history: %s%s\n"):format(path, message))
  end
  return ok, message
end

local function show_trace(io, run, args)
  local report = require "raft.report"
  if args.trace == "text" then
    io.out(report.text(run))
    return true
  end
  local ok, text = report.jsonl(run)
  if ok then
    io.out(text)
  end
  return ok, text
end

local function show_page(output_to, run, subject, seed, args)
  local print_text = output_to.print_text
  local report = require "raft.report"
  run.line_hits, run.story = output_to.line_hits, output_to.story
  if args.view == "" then -- no name was given
    local name, message = output.create(base_name(subject, seed) .. ".html",
      select(2, report.html(run)))
    if name then
      output_to.files.page = name
      print_text("  page: " .. name .. "\n")
    end
    return name ~= nil, message
  end
  local ok, message = output.keep(args.view, "page", function()
    return report.html(run, args.view)
  end)
  if ok then
    output_to.files.page = args.view
    print_text(("  page: %s%s\n"):format(args.view, message))
  end
  return ok, message
end

local function record(print_text, subject, seed, path, failure)
  local text, unchecked = recording.text(subject, seed, failure)
  if not text then
    return nil, "--record: the scenario has not run"
  end
  local ok, message = output.keep(path, "schedule", function()
    return output.write(path, "schedule", { text })
  end)
  if ok then
    print_text(("  schedule: %s%s%s\n"):format(path, message,
      unchecked and "; it cannot repeat the failure, so it is inconclusive"
        or ""))
  end
  return ok, message
end

local function shrink(output_to, subject, seed, failure)
  local runs = 0
  local ok, message, path, story, steps = shrink_command.run(subject, failure,
    base_name(subject, seed) .. "-small.lua", function(candidate)
      runs = runs + 1
      output_to.progress(("%s: shrinking: %d rows, run %d"):format(
        subject.label, #candidate.schedule, runs))
    end)
  output_to.progress(nil)
  output_to.files.small, output_to.steps = path, steps
  output_to.story = output_to.story and (story or output_to.story)
  if ok then
    output_to.print_text("  " .. message .. "\n")
  end
  return ok, message
end

--- Checks that all files named on the command line can be written, before
--- anything runs.
---@param args table the parsed command line
---@return true? ok
---@return string? message
function views.check_places(args)
  for _, option in ipairs { { "view", "page" }, { "record", "schedule" },
    { "history", "history" } } do
    local name, kind = option[1], option[2]
    if args[name] and args[name] ~= "" then
      local ok, message = output.check(args[name], kind, args.files)
      if not ok then
        return nil, ("--%s: %s"):format(name, message)
      end
    end
  end
  return true
end

-- ---- command --------------------------------------------------------------

---@return boolean? ok
---@return string? message
---@return Run? run
local function show_run(output_to, subject, seed, args)
  output_to.progress(("%s: repeating seed %.0f with its trace"):format(
    subject.label, seed))
  local title = ("%s, seed %.0f"):format(subject.title or subject.label, seed)
  if subject.title and subject.seed == seed then
    title = subject.title -- that of a saved failure names the seed
  end
  local run, result = picture.again(title, function(watch)
    return subject.run(seed, watch)
  end)
  output_to.progress(nil)
  print_counterexample(output_to.print_text, result)
  local ok, message = true, nil ---@type boolean?, string?
  if args.history then
    ok, message = write_history(output_to.print_text, result, args.history)
    output_to.files.history = ok and args.history or nil
  end
  if ok and args.trace then
    ok, message = show_trace(output_to.io, run, args)
  end
  output_to.story = result.story
  if ok and args.view and not result.story then
    ok, message = show_page(output_to, run, subject, seed, args)
  end
  return ok, message, run
end

-- The search has no cluster, so the outputs of one run show the scenario that
-- repeats its failure. A recording needs the file of that scenario.
local function show_searched(output_to, subject, args, failure)
  local saved = require("raft.internal.fuzz.save.failure").of_search(subject,
    failure.runner, args, function(text)
      output_to.progress(subject.label .. ": " .. text)
    end)
  output_to.progress(nil)
  output_to.files[saved.kind], output_to.story = saved.path, saved.story
  output_to.steps = saved.steps
  failure.time = saved.result and saved.result.violation.time
  if saved.message then
    output_to.print_text("  " .. saved.message .. "\n")
  end
  local is_asked = args.trace or args.view or args.history or args.record
  if is_asked and saved.scenario and (saved.path or not args.record) then
    return views.show(output_to, scenario_subject.of(saved.path
      or subject.label, saved.scenario, { view = args.view }, true),
      failure.seed, args)
  end
  output_to.print_text(report_story.text(saved.story, "    "))
  return not is_asked,
    "the search has saved no scenario, so there is no run to show"
end

--- Produces all outputs that the command line asks for.
---@param output_to { io: table, print_text: function, progress: function,
--- files: table, line_hits: raft.coverage.File[], story: raft.Story? }
--- print_text prints human-readable lines. This function stores
--- the path of each file that it writes in 'files', under the key history,
--- page, schedule or small (the shrunk scenario). It sets 'story' if a service
--- has failed.
---@param subject table the scenario or profile (cli/test/sim/subjects.lua)
---@param seed integer
---@param args table the parsed command line
---@param failure table?
---@return boolean? ok
---@return string? message
function views.show(output_to, subject, seed, args, failure)
  if failure and failure.runner then
    return show_searched(output_to, subject, args, failure)
  end
  local ok, message = true, nil ---@type boolean?, string?
  local run
  local has_failed = failure and failure.code == 1 and not failure.seeds
    and failure.name ~= "determinism"
    and not failure.is_endless -- it would only hang again
  if args.trace or args.view or args.history then
    ok, message, run = show_run(output_to, subject, seed, args)
  elseif has_failed then -- nobody reads the trace
    run = subject.run(seed, function() end)
    print_counterexample(output_to.print_text, run)
    output_to.story = run.story
  end
  if ok and args.record then
    ok, message = record(output_to.print_text, subject, seed, args.record,
      failure)
    output_to.files.schedule = ok and args.record or nil
  end
  if ok and has_failed and not args.no_shrink then
    ok, message = shrink(output_to, subject, seed, failure)
  end
  if run and run.story then -- the page has waited for the shrunk run
    output_to.print_text(report_story.text(output_to.story, "    "))
    if args.view then
      local is_shown, why = show_page(output_to, run, subject, seed, args)
      return ok and is_shown, ok and why or message
    end
  end
  return ok, message
end

return views
