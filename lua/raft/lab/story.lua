-- SPDX-License-Identifier: MIT
--
-- story.lua - tells a run in a few sentences.
--
-- The steps come from changes of the members' states and from the faults in the
-- trace. Similar steps are merged, and the least telling ones are left out.

local trace = require "raft.trace"

---@class LabStep
---@field time integer
---@field kind string a key of KINDS
---@field id integer? the member
---@field [string] any

local story = {}

--- The most sentences that a story has.
story.SENTENCES = 15

-- ---- steps ------------------------------------------------------------------

--- Adds the steps of a member's latest turn.
---@param steps LabStep[]
---@param member LabMember
---@param time integer
function story.note(steps, member, time)
  local before, last = member.before, #member.log
  local function add(kind, first, to)
    steps[#steps + 1] = { time = time, kind = kind, id = member.id,
      term = member.term, first = first, last = to, order = #steps }
  end
  if member.input.input == "start" then
    if member.kept.has_started then
      add("restart", member.vote, last)
    end
    member.kept.has_started = true
    return
  elseif member.vote and (member.vote ~= before.vote
                          or member.term ~= before.term) then
    add(member.vote == member.id and "campaign" or "vote", member.vote)
  end
  if member.role == "leader" and before.role ~= "leader" then
    add "lead"
  elseif member.role ~= "leader" and before.role == "leader" then
    add "step_down"
  end
  if member.changed and member.changed <= before.last then
    add("remove", member.changed)
  end
  if member.changed and member.changed <= last then
    add(member.role == "leader" and "append" or "store", member.changed, last)
  end
  if member.commit > before.commit then
    add(member.role == "leader" and "commit" or "learn", nil, member.commit)
  end
  if member.base > before.base then
    if member.message and member.message.type == "snapshot" then
      add("install", nil, member.base)
    else
      add("snapshot", nil, member.base)
    end
  end
end

local FAULTS = { ["sim.crash"] = "crash", ["sim.pause"] = "pause",
  ["sim.resume"] = "resume", ["sim.cut"] = "cut", ["sim.mend"] = "mend",
  ["sim.heal"] = "heal" }

local LATE_US = 15000 -- more than a message usually takes

local function add_faults(steps, run)
  local last, is_cut = {}, false
  for _, record in ipairs(run.records) do
    local kind = FAULTS[record.kind]
    if kind == "cut" or kind == "mend" then
      if last.kind ~= kind or last.time ~= record.time then
        last = { time = record.time, kind = kind, links = {}, order = -1 }
        steps[#steps + 1] = last
      end
      table.insert(last.links, record.fields)
      is_cut = true
    elseif kind and (kind ~= "heal" or is_cut) then
      is_cut = is_cut and kind ~= "heal"
      steps[#steps + 1] = { time = record.time, kind = kind, order = -1,
        id = record.member > 0 and record.member or nil }
    end
  end
  for _, message in ipairs(trace.messages(run)) do
    for copy, arrival in ipairs(message.arrivals) do
      if copy > 1 or arrival.time - message.sent > LATE_US then
        steps[#steps + 1] = { time = arrival.time, kind = "late", order = -1,
          id = message.to, message = message, is_copy = copy > 1 }
      end
    end
    if message.lost == "lost" then
      steps[#steps + 1] = { time = message.sent, kind = "lost",
        id = message.from, message = message, order = math.huge }
    end
  end
end

-- ---- sentences --------------------------------------------------------------

local function listed(items)
  return (table.concat(items, ", "):gsub(", ([^,]+)$", " and %1"))
end

-- Returns "Member 2 votes" or "Members 2 and 3 vote".
local function subject(step, verb)
  if #step.ids == 1 then
    return ("Member %d %ss"):format(step.ids[1], verb)
  end
  table.sort(step.ids)
  return ("Members %s %s"):format(listed(step.ids), verb)
end

local function entries(step)
  return step.first == step.last and ("entry %d"):format(step.first)
    or ("entries %d to %d"):format(step.first, step.last)
end

local function end_of_link(id)
  return id == 0 and "the clients" or ("%d"):format(id)
end

local function links(step, count)
  local involved, items = {}, {}
  for i, link in ipairs(step.links) do
    involved[link.from] = (involved[link.from] or 0) + 1
    involved[link.to] = (involved[link.to] or 0) + 1
    if i <= 6 then
      items[i] = end_of_link(link.from) .. " to " .. end_of_link(link.to)
    end
  end
  for id = 1, count do
    if involved[id] == #step.links and #step.links == 2 * (count - 1)
       and not involved[0] then
      return ("between member %d and all others"):format(id)
    end
  end
  items[#items + 1] = #step.links > 6 and #step.links - 6 .. " more" or nil
  return "from " .. listed(items)
end

-- For each kind of step: how much it tells, and its sentence.
local KINDS = {
  campaign = { 2, function(s)
    return ("%s an election in term %d"):format(subject(s, "start"), s.term)
  end },
  vote = { 2, function(s)
    return ("%s for member %d in term %d"):format(subject(s, "vote"), s.first,
      s.term)
  end },
  lead = { 5, function(s)
    return ("Member %d becomes leader of term %d"):format(s.id, s.term)
  end },
  step_down = { 2, function(s)
    return ("Member %d steps down, in term %d"):format(s.id, s.term)
  end },
  append = { 3, function(s)
    return ("Leader %d appends %s in term %d"):format(s.id, entries(s), s.term)
  end },
  store = { 2, function(s)
    return ("%s %s"):format(subject(s, "store"), entries(s))
  end },
  remove = { 4, function(s)
    return ("Member %d removes its entries from %d on"):format(s.id, s.first)
  end },
  commit = { 3, function(s)
    return ("Leader %d commits up to entry %d"):format(s.id, s.last)
  end },
  learn = { 1, function(s)
    return ("%s commit = %d"):format(subject(s, "set"), s.last)
  end },
  snapshot = { 2, function(s)
    return ("%s a snapshot up to entry %d"):format(subject(s, "take"), s.last)
  end },
  install = { 2, function(s)
    return ("%s the leader's snapshot up to entry %d"):format(
      subject(s, "install"), s.last)
  end },
  restart = { 4, function(s)
    return ("Member %d restarts in term %d, with %s and a log that ends at %d")
      :format(s.id, s.term, s.first and "a vote for member " .. s.first
        or "no vote", s.last)
  end },
  crash = { 4, function(s) return subject(s, "lose") .. " power" end },
  pause = { 4, function(s) return subject(s, "pause") end },
  resume = { 3, function(s) return subject(s, "continue") end },
  cut = { 4, function(s, count)
    return "The network blocks messages " .. links(s, count)
  end },
  mend = { 3, function(s, count)
    return "Messages pass again " .. links(s, count)
  end },
  heal = { 3, function() return "The network is whole again" end },
  lost = { 1, function(s)
    return ("The %s from member %d to member %d is lost"):format(s.message.kind,
      s.id, s.message.to)
  end },
  late = { 1, function(s)
    return ("Member %d %sreceives the %s that member %d sent at %.3f s%s")
      :format(s.id, s.is_copy and "" or "only now ", s.message.kind,
        s.message.from, s.message.sent / 1e6, s.is_copy and " again" or "")
  end },
  rule = { math.huge, function(s) return s.text end },
}

-- ---- choosing ---------------------------------------------------------------

-- Steps of one member that add up, and steps that several members can share.
local GROWS = { append = true, store = true, commit = true, learn = true,
                snapshot = true }
local SHARED = { vote = true, store = true, learn = true, crash = true,
                 snapshot = true, campaign = true }

local function is_continued(old, new)
  return GROWS[new.kind] and old.id == new.id and old.term == new.term
    and (not new.first or new.first == old.last + 1)
end

local function is_shared(old, new)
  return SHARED[new.kind] and old.term == new.term and old.last == new.last
    and (old.first == new.first or new.kind == "campaign")
    and new.time - old.time < LATE_US and old.id ~= new.id
end

-- Merges each step into an earlier one of its kind for which fits(old, new),
-- unless something important lies between them.
local function merge(steps, fits, join)
  local merged = {}
  for _, step in ipairs(steps) do
    local into
    for at = #merged, 1, -1 do
      local old = merged[at]
      if old.kind == step.kind and fits(old, step) then
        into = old
      end
      if into or KINDS[old.kind][1] >= 4 or old.is_cause then
        break
      end
    end
    if into then
      join(into, step)
    else
      merged[#merged + 1] = step
    end
  end
  return merged
end

-- Keeps the steps that tell most: by their kind, and by how near they are to
-- the broken rule or to the end.
local function choose(steps, count, finding)
  local focus, ranked = #steps, {}
  for at, step in ipairs(steps) do
    focus = step.kind == "rule" and at or focus
  end
  for at, step in ipairs(steps) do
    local distance = math.min(math.abs(at - focus), #steps - at + 2)
    step.at, ranked[at] = at, step
    step.score = KINDS[step.kind][1] - math.log(1 + distance)
      + (finding and step.id == finding.member and 0.7 or 0)
      + (step.is_cause and 10 or 0)
  end
  table.sort(ranked, function(a, b)
    return a.score > b.score or a.score == b.score and a.at > b.at
  end)
  local chosen = {}
  for i = 1, math.min(count, #ranked) do
    chosen[i] = ranked[i]
  end
  table.sort(chosen, function(a, b) return a.at < b.at end)
  return chosen
end

--- Tells a run.
---@param noted LabStep[] from story.note
---@param run Run the trace of the run
---@param finding LabFinding? the broken rule, which the story includes
---@param ends integer later steps are left out
---@return { time: integer, text: string }[] sentences
---@return integer left_out how many steps have no sentence
function story.tell(noted, run, finding, ends)
  local all, steps = {}, {}
  for i, step in ipairs(noted) do
    all[i] = step
  end
  add_faults(all, run)
  all[#all + 1] = finding and { time = finding.time, kind = "rule",
    order = 2 ^ 40, text = "The rule breaks: " .. finding.text:gsub("%.$", "")
      :gsub("^Member", "member") } or nil
  for i, step in ipairs(all) do
    step.ids, step.number = { step.id }, i
    step.is_cause = finding and step.time == finding.time
      and step.id == finding.member
    steps[#steps + 1] = step.time <= ends and step or nil
  end
  table.sort(steps, function(a, b)
    if a.time ~= b.time then
      return a.time < b.time
    end
    return a.order < b.order or a.order == b.order and a.number < b.number
  end)
  steps = merge(steps, function(old, new)
    return is_continued(old, new) and not new.is_cause
  end, function(old, new)
    old.last, old.ends = new.last, new.time
  end)
  steps = merge(steps, is_shared, function(old, new)
    old.ids[#old.ids + 1] = new.id
  end)
  local sentences = {}
  for i, step in ipairs(choose(steps, story.SENTENCES, finding)) do
    sentences[i] = { time = step.time,
      text = KINDS[step.kind][2](step, run.nodes)
        .. ((step.ends or 0) - step.time > LATE_US
          and (", by %.3f s."):format(step.ends / 1e6) or ".") }
  end
  return sentences, #steps - #sentences
end

return story
