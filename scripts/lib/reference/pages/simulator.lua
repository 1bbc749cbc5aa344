-- SPDX-License-Identifier: MIT
--
-- simulator.lua - generates docs/reference/simulator-options.md. It fills in
-- each $name of simulator.md.in, from the declarations of the simulator.

local declared = require("raft.internal.harness.sim.options").DECLARED
local core = require "raft.core"
local input = require "raft.internal.support.input"
local markdown = require "scripts.lib.reference.markdown"
local ordered = require "raft.ordered"
local profile_names = require "raft.internal.harness.sim.profile_names"
local schedule = require "raft.schedule"
local sentences = require "scripts.lib.reference.sentences"
local shell = require "raft.internal.support.shell"
local sim = require "raft.sim"

local simulator = {}

-- The headers whose first comments list invariants.
local CHECKS = {
  { "Invariants of Raft, storage and clients", "core/sim/check/check.h" },
  { "Invariants of machine versions", "core/sim/check/versions.h" },
  { "Invariants of ticks and waiting queries", "core/sim/check/ticks.h" },
  { "Other checks of a run", "core/sim/simulation.h" },
}

-- The units that neither the name nor the meaning of an option gives away.
local IS_SHOWN = { permille = true, ["per million"] = true,
  ["set of bits"] = true }

-- The options that the page only names, since they serve luaraft's own specs.
local OF_SPECS = [[
obey slow_leader_us hash_interval redial_us read_ahead_bytes apply_byte_us
instant forwards renamed sourceless databases varied_limits keyed padding_bytes
key_padding_bytes retry_us inspect_disk bits_by_time]]

-- The counters that the page explains. Only luaraft's specs need the others.
local EXPLAINED = [[
events messages requests forwarded lost cut crashes kills restarts pauses
partitions stops syncs snapshots_taken snapshots_sent snapshots_installed
elections leaders terms truncations committed commands commands_failed invoked
acknowledged reads_done refusals unknowns]]

local function code(text)
  return "`" .. text .. "`"
end

local function is_among(names, name)
  return names:find("%f[%w_]" .. name .. "%f[^%w_]") ~= nil
end

local function meaning(name, phrase)
  assert(phrase and phrase:find "%S", name .. " has no meaning")
  return sentences.of(phrase)
end

-- Returns the "---" comments of a Lua source, by the name that each precedes.
local function comments_of(source)
  local comments, text = {}, ""
  for line in source:gmatch "(.-)\n" do
    local name = line:match "^%l+%.([%w_]+) = "
    if name then
      comments[name] = text
    end
    text = line:find "^%-%-%- " and text .. line:sub(4) or ""
  end
  return comments
end

local function value_text(name, value)
  if name == "heal" then
    return '"' .. core.sim_heals[value + 1] .. '"'
  elseif value > 0 and name:find "_us$" then
    return '"' .. schedule.time_text(value) .. '"'
  elseif value > 0 and name:find "_bytes$" and value % 2 ^ 20 == 0 then
    return ('"%.0fMiB"'):format(value / 2 ^ 20)
  end
  return ("%.0f"):format(value)
end

-- Each function returns the text for its name. read(path) returns a source.
local parts = {}

function parts.groups()
  return code(table.concat(declared.groups, "`, `"))
end

local function default_of(option)
  local text = code(value_text(option.name, option.value))
  if IS_SHOWN[option.unit] then
    return text .. " " .. option.unit
  elseif option.unit == "yes or no" then
    return option.value == 0 and "no" or "yes"
  elseif option.name == "heal" then
    return "[" .. text .. "](#values-of-the-option-heal)"
  end
  return text
end

local function meaning_of(option)
  local text = meaning(option.name, (option.meaning:gsub("^fault: ", "")))
  for name, own in ordered.pairs(declared.durations) do
    if own == option.name then
      text = text .. " Also named " .. code(name) .. "."
    end
  end
  return text
end

function parts.specs()
  local names = {}
  for _, option in ipairs(sim.options()) do
    if is_among(OF_SPECS, option.name) then
      names[#names + 1] = code(option.name)
    end
  end
  return table.concat(names, ", ")
end

function parts.weights()
  local rows = {}
  for _, option in ipairs(sim.options()) do
    if option.unit == "weight" then
      assert(option.value == 0, option.name .. ": expected the default 0")
      rows[#rows + 1] = { code(option.name), meaning_of(option) }
    end
  end
  return markdown.table({ "option", "fault" }, rows)
end

function parts.options(read)
  local titles = {} -- by the first option of each section
  for title, name in read "core/sim/options.h"
      :gsub("RAFT_TIMINGS %(SIM_TIMING%)", "X(heartbeat_us")
      :gmatch "/%* ([%l ]+) %*/[%s\\]+X%(([%w_]+)" do
    titles[name] = title
  end
  local sections = {}
  for _, option in ipairs(sim.options()) do
    if titles[option.name] then
      sections[#sections + 1] = { title = titles[option.name] }
    end
    if option.unit ~= "weight" and not is_among(OF_SPECS, option.name) then
      table.insert(sections[#sections],
        { code(option.name), default_of(option), meaning_of(option) })
    end
  end
  for i, rows in ipairs(sections) do
    sections[i] = "### Simulator options for " .. rows.title .. "\n\n"
      .. markdown.table({ "option", "default", "meaning" }, rows)
  end
  return table.concat(sections, "\n\n")
end

function parts.further()
  local rows = {}
  for name, row in ordered.pairs(declared.further) do
    rows[#rows + 1] = { code(name), meaning(name, row.meaning) }
  end
  return markdown.table({ "option", "meaning" }, rows)
end

function parts.heals(read)
  local source, rows = read "core/sim/faults/partial_heal.h", {}
  for i, name in ipairs(core.sim_heals) do
    local word = '"' .. name .. '"'
    rows[i] = { code(word), meaning(name, source:match(word .. ',.-"(.-)"')) }
  end
  return markdown.table({ "value", "meaning" }, rows)
end

function parts.profiles(read)
  local comments = comments_of(
    read "lua/raft/internal/harness/sim/profiles.lua")
  local rows = {}
  for i, name in ipairs(profile_names) do
    local text = meaning(name, comments[name]):gsub('"([%l_]+)"', code)
    rows[i] = { code(name), text:match "^(.-%.) %u" or text }
  end
  return markdown.table({ "profile", "what happens" }, rows)
end

function parts.invariants(read)
  local unlisted, sections = simulator.violations(), {}
  for i, header in ipairs(CHECKS) do
    -- Joins the lines of each item.
    local list = read(header[2]):match "^(.-)%*/":gsub("\n%*%*    +", " ")
    local rows = {}
    for name, text in list:gmatch "\n%*%*   ([%l_]+)([^\n]*)" do
      assert(unlisted[name], "nothing checks " .. name)
      unlisted[name] = nil
      rows[#rows + 1] = { code(name), meaning(name, text) }
    end
    sections[i] = "### " .. header[1] .. "\n\n"
      .. markdown.table({ "invariant", "what must hold" }, rows)
  end
  assert(not next(unlisted), tostring(next(unlisted)) .. " has no meaning")
  return table.concat(sections, "\n\n")
end

function parts.counters(read)
  local rows, others = {}, {}
  for name, text in read "core/sim/counters.h"
      :gmatch '\n  X%(([%w_]+),[%s\\]+"(.-)"' do
    if is_among(EXPLAINED, name) then
      rows[#rows + 1] = { code(name), meaning(name, text) }
    else
      others[#others + 1] = code(name)
    end
  end
  return markdown.table({ "counter", "what it counts" }, rows)
    .. "\n\n[`counters.h`](../../core/sim/counters.h) explains the others: "
    .. table.concat(others, ", ") .. "."
end

---@return table<string, true> names that the C sources pass to sim_violate
function simulator.violations()
  local pipe = shell.open "grep -rh -A2 'sim_violate (' core/sim bindings/sim"
  local names = {}
  for argument in pipe:read "*a":gmatch "sim_violate %(.-,(.-)," do
    for name in argument:gmatch '"([%l_]+)"' do
      names[name] = true
    end
  end
  pipe:close()
  return names
end

---@param read (fun(path: string): string)? default: reads the file
---@return table<string, string> texts by path
function simulator.pages(read)
  read = read or function (path) return assert(input.read(path)) end
  local text = read "scripts/lib/reference/simulator.md.in"
    :gsub("%$(%l+)", function (name) return parts[name](read) end)
  return { ["docs/reference/simulator-options.md"] = text }
end

return simulator
