-- SPDX-License-Identifier: MIT
--
-- stages.lua - the checks behind a verdict, in the order in which they run, and
-- the findings that each may return. scripts/reference makes the page on
-- verdicts from these lists, so their texts are Markdown.

local amnesia = require "raft.internal.harness.scenario.verdict.amnesia"
local bounds = require "raft.internal.harness.scenario.bounds"
local doubts = require "raft.internal.checker.doubts"
local effects = require "raft.internal.harness.scenario.verdict.effects"
local evidence = require "raft.internal.harness.scenario.evidence"
local history = require "raft.internal.harness.scenario.verdict.history"
local idle = require "raft.internal.harness.nemesis.idle"
local invariants = require "raft.internal.harness.scenario.verdict.invariants"
local overload = require "raft.internal.harness.scenario.verdict.overload"
local recovery = require "raft.internal.harness.workload.recovery"
local replay = require "raft.internal.harness.scenario.verdict.replay"
local result_calls = require "raft.internal.harness.scenario.result.calls"
local script = require "raft.internal.harness.scenario.verdict.script"
local vacuous_checks = require "raft.internal.harness.scenario.vacuous_checks"
local tables = require "raft.internal.support.tables"
local tour = require "raft.internal.harness.tour.verdict"
local trigger = require "raft.internal.harness.nemesis.trigger"
local watched = require "raft.internal.harness.scenario.result.watched"

local stages = {}

--- What a check has found. Its name is one of its stage's codes.
---@alias StageFinding Violation|Doubt|{ name: string, text: string }
---@alias Findings StageFinding|StageFinding[]|false|nil
---@alias FindingKind "failed"|"not applicable"|"inconclusive"|"doubt"|"remark"

---@class EndedRun
---@field result SimResult with the verdict so far; checks may add their data
---@field options table the options of the scenario
---@field flat table the options of the simulator
---@field place string "file.lua:12: ", where the scenario is defined
---@field handle Backend not closed yet
---@field cluster Cluster? nil: a schedule was replayed without the scenario's
--- code
---@field is_strict boolean?
---@field checks table<string, fun(run: EndedRun): Findings> those of raft.chaos

---@class EndedSeeds
---@field result table has the 'doubts' that remain after all seeds
---@field excess string? why the seeds together have too many warnings
---@field subject table? see cli/test/sim/subjects.lua
---@field is_real boolean? the seeds ran on real processes

---@class Stage
---@field title string
---@field check (fun(run: any): Findings)? nil: EndedRun.checks may have it
---@field name string? its key there
---@field when "always"|"passing"|nil nil: unless the run has failed, or is not
--- applicable
---@field needs_code boolean? it is skipped without EndedRun.cluster
---@field overrides boolean? its finding replaces the verdict so far
---@field codes [string, FindingKind, string][] the name, kind and meaning of
--- each finding; the name ANY stands for all others

local ANY = "*"
stages.ANY = ANY

local function about(name, text)
  return text and { name = name, text = text }
end

-- A saved run has lost parts on purpose, and raft.drive writes its own steps.
local function is_written_by_user(options)
  return not (options.schedule or options.is_driven)
end

local INTERRUPTED = { "interrupted", "inconclusive",
  "Ctrl-C ended a run on real processes." }

---@type Stage[]
stages.OF_RUN = {
  { title = "members", when = "always",
    check = function(run) return run.result.violation end,
    codes = { { ANY, "failed", "An [invariant](simulator-options.md#invariants)"
      .. " of the cluster, the machine or the program is broken." } } },

  { title = "script", check = history.examine_script, needs_code = true,
    codes = {
      { "scenario", "failed", "The scenario's code raised an error, or `run`"
        .. " returned false, or nil and a message." },
      { "not_applicable", "not applicable",
        "The scenario asked for something that this cluster cannot do." } } },

  { title = "history", check = history.examine,
    codes = {
      { "linearizable", "failed", "No order of the operations fits the model."
      },
      { "workload", "failed", "The workload's judge rejects the history." },
      { "scenario", "failed", "The model or the judge raised an error." },
      { "no_result", "inconclusive", "The model's check reached its limits, or"
        .. " the judge [could not decide](#checks-that-cannot-decide)." },
      { "no_history", "inconclusive",
        "The workload has a check, but its clients recorded nothing." } } },

  { title = "evidence", check = evidence.examine, needs_code = true,
    overrides = true,
    codes = {
      { "no_write", "doubt", "No write succeeded." },
      { "no_read", "doubt", "No read could have seen a write." },
      { "unanswered", "doubt", "One kind of operation never succeeded." },
      { "refused_read", "doubt", "A read was refused, which no model checks." },
    } },

  { title = "tour", when = "always", needs_code = true, overrides = true,
    check = function(run)
      return run.cluster.tour and tour.examine(run.cluster.tour, run.result)
    end,
    codes = {
      { "liveness", "failed",
        "The application stalled in a cell of [a tour](chaos.md#tours)." },
      { "workload", "failed",
        "A finished cell of an interrupted tour has a surplus effect." },
      { "untested_tour", "inconclusive",
        "No fault met a job, or the application recovered too slowly." },
      { "untested_cell", "doubt",
        "A tour injected a fault while no job was in progress." } } },

  { title = "triggers", needs_code = true, overrides = true,
    check = function(run)
      return about("no_strike", trigger.problem(run.cluster,
        run.options.strikes))
    end,
    codes = { { "no_strike", "inconclusive", "A fault that [waits for a"
      .. " line](#faults-that-wait-for-a-line) did not strike." } } },

  { title = "interruption", overrides = true,
    check = function(run)
      return run.result.interrupted and about("interrupted",
        "the run was interrupted before its last checks")
    end,
    codes = { INTERRUPTED } },

  { title = "calls", when = "always", needs_code = true,
    check = function(run) return run.cluster.doubts end,
    codes = {
      { "expired_wait", "doubt", "`cluster:wait_until` reached its default"
        .. " timeout. Give it a timeout if that is intended." },
      { "lost_events", "remark", "`cluster:events` lacks the oldest events." },
      { "odd_step", "remark", "A step [may have had no"
        .. " effect](scenarios.md#remarks-on-scripts)." } } },

  { title = "started calls", when = "passing", needs_code = true,
    check = function(run)
      return is_written_by_user(run.options) and not run.options.inherited
        and script.examine_calls(run)
    end,
    codes = { { "unread_error", "doubt", "A call of `client:start` raised an"
      .. " error in the state machine, and nobody read its result." } } },

  { title = "workload", when = "passing", needs_code = true,
    check = function(run)
      return is_written_by_user(run.options) and run.options.workload
        and vacuous_checks.examine(run.cluster, run.options)
    end,
    codes = {
      { "judge_result", "doubt",
        "A judge returned a value other than true or a decided check." },
      { "no_check", "doubt", "A hand-written workload has no check." },
      { "no_value", "doubt", "No write has a `value`." },
      { "blind_judge", "doubt", "A judge read no operation's result. To find"
        .. " out, luaraft calls it again." },
      { "blind_model", "doubt", "Your model also accepts forged answers." } } },

  { title = "steps", when = "passing", needs_code = true,
    check = function(run)
      return is_written_by_user(run.options) and not run.options.inherited
        and effects.examine(run.cluster, run.options.workload ~= nil)
    end,
    codes = {
      { "refused_step", "doubt", "[A step of your"
        .. " script](scenarios.md#steps-without-an-effect) was refused." },
      { "idle_step", "doubt", "A step met nothing, in any seed." },
      { "idle_undo", "doubt", "A step found its work done already. That is"
        .. " reported only as a remark." } } },

  { title = "cases", when = "passing", needs_code = true,
    check = function(run)
      return is_written_by_user(run.options) and not run.options.inherited
        and effects.examine_cases(run.cluster)
    end,
    codes = { { "never_held", "doubt", "The condition of a [`cluster:sometimes`"
      .. "](scenarios.md#cases-that-must-occur) was false in every seed." } } },

  { title = "workers", when = "passing", needs_code = true,
    check = function(run)
      return is_written_by_user(run.options) and run.cluster.workers
        and run.cluster.workers:examine(run.place)
    end,
    codes = { { "idle_worker", "doubt", "No request of an app's"
      .. " [workers](scenarios.md#workers) succeeded." } } },

  { title = "nemesis", when = "passing", needs_code = true,
    check = function(run)
      return is_written_by_user(run.options)
        and idle.examine(run.cluster, run.options)
    end,
    codes = {
      { "failed_act", "doubt",
        "Throughout a run, an `act` returned false, or nil and a message." },
      { "idle_fault", "doubt", "A fault never struck. If the run ended before"
        .. " `mix` drew it, that is only a remark." } } },

  { title = "expectations", check = result_calls.examine, when = "always",
    needs_code = true,
    codes = {
      { "expectation", "failed", "The clients were served worse than the"
        .. " scenario [expects](../scenarios.md#expectations)." },
      { "unmeasured", "inconclusive", "An expectation cannot be measured, such"
        .. " as `recovery` without faults." } } },

  { title = "recording", check = replay.examine_unchecked,
    codes = { { "unchecked", "inconclusive", "A replay [cannot"
      .. " show](scenarios.md#record-a-run) the recorded failure." } } },

  { title = "machine", when = "always", needs_code = true,
    check = function(run)
      local examine = run.options.examine -- of raft.drive
      return examine and examine(run.result)
    end,
    codes = {
      { "outdated_calls", "inconclusive",
        "Saved calls are [out of date](saved.md#refused-calls)." },
      { "no_upgrade", "inconclusive",
        "The upgrade of `--upgrade-from` never took effect." },
      { "no_command", "inconclusive", "No generated command succeeded." } } },

  { title = "observer",
    check = function(run)
      return run.options.observer and run.handle:conclude()
    end,
    codes = { { ANY, "failed", "A program's [observer](programs.md#checks)"
      .. " objects at the end." } } },

  { title = "bounds", check = bounds.examine, when = "always", overrides = true,
    codes = { { "bound", "inconclusive",
      "The run reached [a bound of the simulator](simulation.md#bounds)." } } },

  { title = "lost data", check = amnesia.examine, when = "always",
    overrides = true,
    codes = {
      { "lost_majority", "failed",
        "A check failed after half of the members had lost data." },
      { "amnesia", "failed", "A check failed after a member had taken part with"
        .. " a disk that lost votes or entries." },
      { "lost_data", "inconclusive", "[Such a loss](simulation.md#lying-disks)"
        .. " happened, and no check failed." } } },

  { title = "overload", check = overload.examine, when = "always",
    needs_code = true, overrides = true,
    codes = {
      { "overload", "inconclusive", "A program ran in real time, and a slow"
        .. " host can explain why it did not pass." },
      { ANY, "failed", "Such a program's partial history is wrong." } } },

  { title = "log", name = "log", when = "always", overrides = true,
    codes = {
      { ANY, "failed", "[The replay of the real members'"
        .. " log](chaos.md#invariants-and-warnings) breaks an invariant, or"
        .. " differs from a member." },
      { "unchecked_log", "inconclusive",
        "That replay could not check your invariants." } } },

  { title = "application", name = "apps", when = "always",
    codes = { { "missed_fault", "doubt",
      "The partitions or crashes of an app reached nothing." } } },

  { title = "service", name = "service", when = "always",
    codes = {
      { "liveness", "failed",
        "A driver's member has not recovered from the faults." },
      { "unheard_member", "doubt",
        "A driver's member answered no client, or no final read." },
      { "missed_fault", "doubt", "A fault or an action [missed the"
        .. " service](#on-real-processes)." } } },

  { title = "last write", name = "last_write", when = "passing",
    codes = {
      { "liveness", "failed",
        "A driver's service accepts no write after the faults." },
      { "no_last_write", "doubt",
        "The last writes of your own workload to that service failed." },
      INTERRUPTED } },

  { title = "output", name = "output",
    codes = { { ANY, "failed", "A driver's member has exited, or"
      .. " printed a forbidden line." } } },

  { title = "warnings", check = watched.examine, when = "always",
    codes = {
      { "warning", "failed", "There are more [warnings](../debugging.md"
        .. "#warnings) than `--strict` or `expect` allows." },
      { "unmeasured", "inconclusive", "The warnings cannot be counted." } } },

  { title = "recovery", when = "passing", needs_code = true,
    check = function(run)
      return about("no_recovery", recovery.problem(run.cluster))
    end,
    codes = { { "no_recovery", "inconclusive", "`exactly_once` got [no"
      .. " acknowledgement after the faults](chaos.md#recovery)." } } },

  { title = "invariants", when = "passing", needs_code = true,
    check = function(run)
      -- 'is_whole' marks raft.drive's random run of a version.
      local options = run.options
      return (options.is_whole
          or is_written_by_user(options) and not options.inherited)
        and invariants.examine(run.result)
    end,
    codes = { { "mute_invariant", "doubt", "[An invariant](../debugging.md"
      .. "#invariants) cannot have failed, in any seed." } } },

  { title = "real calls", name = "calls", when = "passing",
    codes = { { "no_operation", "inconclusive", "On real processes, only the"
      .. " final reads succeeded." } } },
}

---@type Stage[]
stages.OF_SEEDS = {
  { title = "warnings",
    check = function(seeds) return about("warning", seeds.excess) end,
    codes = { { "warning", "failed", "All seeds together have too many"
      .. " warnings, as when a handler never succeeds." } } },

  { title = "saved failure", check = replay.examine, when = "passing",
    codes = {
      { ANY, "failed", "A replay passes, but one of the [further"
        .. " seeds](saved.md#when-a-replay-passes) of its scenario fails." },
      { "unconfirmed", "inconclusive", "Those seeds are all inconclusive or"
        .. " leave a doubt, or the file is of another release and has no"
        .. " scenario." },
      { "passed_replay", "remark", "Says what has run beside the replay." } } },

  { title = "doubts", when = "passing",
    check = function(seeds)
      local doubt = doubts.deciding(seeds.result)
      return doubt and about("doubt", doubts.text(doubt))
    end,
    codes = { { "doubt", "inconclusive",
      "No seed has dispelled [a doubt](#doubts)." } } },
}

--- Returns what a finding means for the verdict. Raises an error if the stage
--- has not declared it.
---@param stage Stage
---@param name string
---@return FindingKind
function stages.kind_of(stage, name)
  local other
  for _, code in ipairs(stage.codes) do
    if code[1] == name then
      return code[2]
    elseif code[1] == ANY then
      other = code[2]
    end
  end
  return other or error(("the stage %s has no code %s"):format(stage.title,
    name))
end

--- The names that the option 'accept' takes.
---@type string[]
stages.DOUBTS = {}
for _, stage in ipairs(stages.OF_RUN) do
  for _, code in ipairs(stage.codes) do
    if code[2] == "doubt" and not tables.contains(stages.DOUBTS, code[1]) then
      table.insert(stages.DOUBTS, code[1])
    end
  end
end

return stages
