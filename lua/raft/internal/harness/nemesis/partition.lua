-- SPDX-License-Identifier: MIT
--
-- partition.lua - which links each kind of partition blocks.
--
-- A partition is a list of pairs { from, to }, each of which blocks one
-- direction of a link. Most kinds are built around one member, which the
-- nemesis chose as its target.

local partition = {}

local function cut_both(pairs_cut, a, b)
  pairs_cut[#pairs_cut + 1] = { a, b }
  pairs_cut[#pairs_cut + 1] = { b, a }
end

-- Shuffles the members, and puts the member 'first' at the front.
local function shuffled(members, draw, first)
  local list = {}
  for i, id in ipairs(members) do
    list[i] = id
  end
  for i = #list, 2, -1 do
    local j = draw(i)
    list[i], list[j] = list[j], list[i]
  end
  for i, id in ipairs(list) do
    if id == first then
      list[1], list[i] = list[i], list[1]
    end
  end
  return list
end

-- Separates the first 'count' members from the others. If 'both' is given, that
-- member stays connected to all.
local function split(list, count, both)
  local cuts = {}
  for i = 1, count do
    for j = count + 1, #list do
      if list[i] ~= both and list[j] ~= both then
        cut_both(cuts, list[i], list[j])
      end
    end
  end
  return cuts
end

local kinds = {}

--- Splits the cluster in two, with 'member' in the smaller half.
function kinds.halves(members, draw, member)
  return split(shuffled(members, draw, member), math.floor(#members / 2))
end

--- Splits the cluster in two, with 'member' in a bare majority.
function kinds.majority(members, draw, member)
  return split(shuffled(members, draw, member),
    math.floor(#members / 2) + 1)
end

--- Separates 'member' from all other members.
function kinds.isolate(members, draw, member)
  return split(shuffled(members, draw, member), 1)
end

--- Blocks the messages from 'member' to one other, randomly chosen member.
function kinds.one_way(members, draw, member)
  local list = shuffled(members, draw, member)
  return #list > 1 and { { list[1], list[2] } } or {}
end

--- Blocks all messages from other members to 'member', which can still send.
function kinds.deaf(members, _, member)
  local cuts = {}
  for _, id in ipairs(members) do
    if id ~= member then
      cuts[#cuts + 1] = { id, member }
    end
  end
  return cuts
end

--- Splits the cluster in two, with only 'member' connected to both sides.
function kinds.bridge(members, draw, member)
  local list = shuffled(members, draw, member)
  return split(list, math.floor(#list / 2) + 1, member)
end

--- Arranges the members in a ring, and cuts all links except between
--- neighbours.
function kinds.ring(members, draw, member)
  local list, cuts = shuffled(members, draw, member), {}
  for i = 1, #list do
    for j = i + 2, #list do
      if j - i ~= #list - 1 then
        cut_both(cuts, list[i], list[j])
      end
    end
  end
  return cuts
end

--- Splits the cluster into two random groups.
function kinds.random(members, draw)
  local sides, cuts = {}, {}
  for i = 1, #members do
    sides[i] = draw(2)
    for j = 1, i - 1 do
      if sides[i] ~= sides[j] then
        cut_both(cuts, members[j], members[i])
      end
    end
  end
  return cuts
end

partition.KINDS = { "halves", "majority", "isolate", "one_way", "bridge",
                    "ring", "deaf", "random" }

--- Returns the blocked links of a partition: { { 1, 2 }, { 2, 1 }, … }.
---@param kind string one of partition.KINDS
---@param members integer[] the ids of all members
---@param draw fun(n: integer): integer returns a random number from 1 to n
---@param member integer the target of the partition
---@return integer[][]
function partition.cuts(kind, members, draw, member)
  return kinds[kind](members, draw, member)
end

--- Returns the blocked links between one process and its peers. Only "deaf" and
--- "one_way" leave a direction open.
---@param kind string one of partition.KINDS
---@param id integer
---@param peers integer[]
---@return integer[][] cuts
---@return string kind what has been made of it
function partition.between(kind, id, peers)
  if kind ~= "deaf" and kind ~= "one_way" then
    kind = "isolate"
  end
  local cuts = {}
  for _, peer in ipairs(peers) do
    if kind ~= "deaf" then
      table.insert(cuts, { id, peer })
    end
    if kind ~= "one_way" then
      table.insert(cuts, { peer, id })
    end
  end
  return cuts, kind
end

return partition
