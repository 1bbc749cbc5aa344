-- SPDX-License-Identifier: MIT
--
-- stories.lua - generates the stories of property_spec.lua, and describes them.

local helper = require "spec.support.helper"
local tables = require "raft.internal.support.tables"

local stories = {}

---@class spec.automation.Story
---@field seed integer of the simulator, and of the times of the calls
---@field voters integer the members with higher ids are spares
---@field sites integer[] by member: a place on a line, in ms from its start
---@field clients integer the place of all clients
---@field witnesses integer[]
---@field leader integer who leads when the story begins
---@field write_every integer the mean time between two writes, in ms
---@field swap_after integer? in seconds
---@field replace_after integer in seconds
---@field leases boolean?
---@field priorities boolean? those of the simulator, beside a slow_margin
---@field steps spec.automation.Step[]

---@class spec.automation.Step
---@field kind string a key of TEXTS
---@field at integer in seconds from the beginning
---@field lasts integer in seconds
---@field for_good boolean? it never ends; 'lasts' is the time to adapt to it
---@field member integer?
---@field ms integer? the delay of a fault, or the cost of a call
---@field read string? the kind of the queries
---@field spare integer? takes the seat of 'member'

local TEXTS = {
  disk = "syncs of member $member take $ms ms longer",
  disks = "syncs of all members take $ms ms longer",
  links = "the links between member $member and the others take $ms ms longer",
  process = "member $member is paused for 80 of each 100 ms",
  machine = "the machine of member $member stalls for 80 of each 100 ms",
  down = "member $member is down",
  isolated = "member $member reaches no other member",
  queries = "a client asks $read queries of $ms ms",
  task = "a task runs batches of $ms ms",
  transfer = "the operator transfers the leadership to member $member",
  replace = "the operator replaces member $member by member $spare",
}

--- The steps of these kinds are requests of the operator.
stories.IS_REQUEST = { transfer = true, replace = true }

-- ---- generating ------------------------------------------------------------

local function is_witness(story, id)
  for _, witness in ipairs(story.witnesses) do
    if witness == id then
      return true
    end
  end
  return false
end

local function draw_cluster(random, seed)
  local gaps = { 1, 5, 15, 15, 40 }
  local places = { 0, random:pick(gaps) }
  places[3] = places[2] + random:pick(gaps)
  local story = { seed = seed, voters = random:pick { 3, 3, 3, 5 }, sites = {},
    witnesses = {}, steps = {},
    write_every = random:pick { 100, 200, 200, 500 },
    replace_after = random:pick { 45, 3600 }, -- longer than any outage
    leases = random:one_in(4), priorities = random:one_in(8) }
  local spares, used = random:pick { 0, 1, 1, 2 }, random:pick { 2, 3, 3 }
  for id = 1, story.voters + spares do
    story.sites[id] = places[random:integer(1, used)]
  end
  if spares > 0 and not random:one_in(4) then
    story.swap_after = random:pick { 2, 10 }
  end
  story.leader = random:integer(1, story.voters)
  if story.priorities then
    story.leader = story.voters == 5 and 5 or 2
  elseif random:one_in(3) then
    story.witnesses[1] = story.leader % story.voters + 1
    if spares == 2 then
      story.witnesses[2] = #story.sites
    end
  end
  story.clients = story.sites[story.leader]
  if random:one_in(4) then
    story.clients = random:pick(places)
  end
  return story
end

local SLOWDOWNS = { "disk", "disk", "disk", "links", "process", "machine" }
local OUTAGES = { "down", "down", "isolated" }
local KINDS = { "disk", "disk", "links", "process", "machine", "disks", "down",
  "down", "down", "isolated", "queries", "queries", "task", "transfer",
  "transfer", "replace" }
local MS = { disk = { 30, 100, 300, 300, 800, 2000 }, disks = { 30, 300 },
  links = { 40, 100 }, queries = { 20, 60 }, task = { 20, 100 } }
local MAY_STAY = { disk = true, down = true, queries = true, task = true }
local HAS_NO_MEMBER = { disks = true, queries = true, task = true }

local function draw_step(random, story, kinds)
  local kind = random:pick(kinds)
  local step = { kind = kind, at = random:integer(0, 20),
    lasts = random:pick { 2, 5, 5, 10, 10, 20 },
    for_good = MAY_STAY[kind] and random:one_in(4),
    ms = MS[kind] and random:pick(MS[kind]) }
  if not HAS_NO_MEMBER[kind] then
    step.member = random:integer(1, story.voters)
  end
  if kind == "queries" then
    step.read = random:pick { story.leases and "lease" or "linear", "follower" }
  elseif kind == "replace" then
    step.spare = story.voters + random:integer(1, 2)
  elseif step.member and #story.steps > 0 and random:one_in(3) then
    step.member = random:pick(story.steps).member or story.leader
  end
  if step.for_good or stories.IS_REQUEST[kind] then
    step.lasts = 15
  end
  return step
end

local function removes_member(step)
  return step.kind == "replace" or step.kind == "down" and step.for_good
end

local function ends(step)
  if step.for_good or step.kind == "replace" then
    return math.huge
  end
  return step.at + step.lasts
end

-- Steps that change the same thing must not overlap.
local CHANGES = { disks = "disk", process = "down" }

local function conflict(one, other)
  local overlap = one.at <= ends(other) and other.at <= ends(one)
  if removes_member(one) and removes_member(other) then
    return true
  elseif removes_member(one) or removes_member(other) then
    return overlap and one.member == other.member
  elseif (CHANGES[one.kind] or one.kind)
         ~= (CHANGES[other.kind] or other.kind) then
    return false
  end
  return one.kind == "queries" -- the simulator has one cost for all queries
    or overlap and (one.member == other.member or not one.member
                    or not other.member)
end

-- A lost story of docs/reference/timing.md. The configuration does not say who
-- has lent a seat, so an idle spare with a lower id takes the new voter's seat.
local function passes_over_spare(story, step)
  return story.swap_after and step.spare > story.voters + 1
    and is_witness(story, step.spare) == is_witness(story, story.voters + 1)
end

local function is_possible(story, step)
  for _, other in ipairs(story.steps) do
    if conflict(step, other) then
      return false
    end
  end
  if step.kind == "replace" then
    return step.spare <= #story.sites
      and is_witness(story, step.spare) == is_witness(story, step.member)
      and not passes_over_spare(story, step)
  end
  return step.kind ~= "transfer" or not is_witness(story, step.member)
end

--- Returns the story of a seed.
---@param seed integer
---@return spec.automation.Story
function stories.generate(seed)
  local random = helper.random(seed * 7919)
  local story = draw_cluster(random, seed)
  local count = random:integer(1, 5)
  if not random:one_in(4) then
    story.steps[1] = draw_step(random, story, SLOWDOWNS)
    story.steps[1].member = story.leader
  end
  while #story.steps < count do
    local moves_seat = story.swap_after and random:one_in(3)
    local step = draw_step(random, story, moves_seat and OUTAGES or KINDS)
    if is_possible(story, step) then
      table.insert(story.steps, step)
    end
  end
  return story
end

--- Lists the stories that lack one step or one feature of 'story'.
---@param story spec.automation.Story
---@return spec.automation.Story[]
function stories.simpler(story)
  local list = {}
  local function add(changes)
    table.insert(list, tables.copy(story, changes))
  end
  for left_out = 1, #story.steps do
    local steps = tables.copy(story.steps)
    table.remove(steps, left_out)
    add { steps = steps }
  end
  for _, feature in ipairs { "swap_after", "leases", "priorities" } do
    if story[feature] then
      add { [feature] = false }
    end
  end
  if #story.witnesses > 0 then
    add { witnesses = {} }
  end
  return list
end

-- ---- describing ------------------------------------------------------------

local function describe_step(step)
  local text = ("%5d s: "):format(step.at)
    .. TEXTS[step.kind]:gsub("%$(%a+)", step)
  if step.for_good then
    return text .. ", for good"
  elseif stories.IS_REQUEST[step.kind] then
    return text
  end
  return ("%s, until %d s"):format(text, step.at + step.lasts)
end

--- Returns a story in words.
---@param story spec.automation.Story
---@return string
function stories.describe(story)
  local members, steps = {}, {}
  for id, site in ipairs(story.sites) do
    members[id] = ("%s%s %d at %d"):format(
      is_witness(story, id) and "witness " or "",
      id <= story.voters and "voter" or "spare", id, site)
  end
  for number, step in ipairs(story.steps) do
    steps[number] = describe_step(step)
  end
  table.sort(steps)
  return ("Sites, in ms along a line: %s; clients at %d.\n"
    .. "Member %d leads. A write comes every %d ms. replace_after is %d s"
    .. "%s%s%s.\n%s"):format(table.concat(members, ", "), story.clients,
    story.leader, story.write_every, story.replace_after,
    story.swap_after and (", swap_after is %d s"):format(story.swap_after)
      or "",
    story.leases and ", with leases" or "",
    story.priorities and ", with priorities and a slow_margin" or "",
    table.concat(steps, "\n"))
end

return stories
