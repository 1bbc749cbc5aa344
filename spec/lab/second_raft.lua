-- SPDX-License-Identifier: MIT
--
-- second_raft.lua - a Raft that was written from the course's pages alone,
-- without the model solution. STAGE switches on what each page adds.

local STAGE = 10
local node = ...
local state = node.state
state.term, state.vote, state.role, state.log, state.commit = 0, nil,
  "follower", {}, 0
local given = node.options.given and node.options.given[node.id]
if given then state.term, state.log = given.term, given.log end

local function copy(v)
  if type(v) ~= "table" then return v end
  local c = {}
  for k, x in pairs(v) do c[k] = copy(x) end
  return c
end
local everyone = { node.id }
for _, p in ipairs(node.peers) do everyone[#everyone + 1] = p end
table.sort(everyone)

local snap = { index = 0, term = 0, kv = {}, seen = {},
  voters = node.options.voters or everyone }
local kv, seen, applied = {}, {}, 0
local hint, ballots, progress, waiting = nil, {}, {}, {}
local durable, config_index = 0, 0
if STAGE >= 8 then state.base = 0 end

local function last() return snap.index + #state.log end
local function at(i) return state.log[i - snap.index] end
local function term_at(i)
  if i == snap.index then return snap.term end
  return at(i) and at(i).term
end
local function voters_at(index)
  for i = index, snap.index + 1, -1 do
    if at(i).voters then return at(i).voters, i end
  end
  return snap.voters, snap.index
end
local voters = everyone
local function refresh()
  if STAGE < 9 then return end
  voters, config_index = voters_at(last())
  state.voters = voters
end
local function is_voter(id)
  for _, v in ipairs(voters) do if v == id then return true end end
  return false
end
local function quorum(has)
  local n = 0
  for _, v in ipairs(voters) do if has(v) then n = n + 1 end end
  return n * 2 > #voters
end

local function put(k, v) if STAGE >= 6 then node:store(k, v) end end
local function flush() if STAGE >= 6 then node:sync() end; durable = last() end
local function send(to, m) flush(); m.term = state.term; node:send(to, m) end
local function save_meta()
  put("meta", { term = state.term, vote = state.vote })
end
local function push(e) state.log[#state.log + 1] = e; put(last(), e) end
local function cut(from)
  for i = last(), from, -1 do put(i, nil); state.log[i - snap.index] = nil end
  durable = math.min(durable, last())
end

local function adopt(s)
  local rest = {}
  for i = s.index + 1, last() do rest[#rest + 1] = at(i) end
  put("snap", s)
  for i = snap.index + 1, math.min(s.index, last()) do put(i, nil) end
  snap, state.log, state.base = s, rest, s.index
end

local function execute(e)
  local c = e.command
  if STAGE < 7 then return true end
  if type(c) ~= "table" then return nil end
  if e.client then
    local s = seen[e.client]
    if s and e.sequence <= s.sequence then return s.result end
  end
  local result = true
  if c[1] == "get" then result = kv[c[2]]
  elseif c[1] == "set" then kv[c[2]] = c[3]
  elseif c[1] == "append" then kv[c[2]] = (kv[c[2]] or "") .. c[3]
  elseif c[1] == "cas" then
    result = kv[c[2]] == c[3]
    if result then kv[c[2]] = c[4] end
  end
  if e.client then
    seen[e.client] = { sequence = e.sequence, result = result }
  end
  return result
end

local arm, campaign
local function step_down()
  if state.role == "leader" then
    node:cancel("beat"); waiting = {}; arm()
  end
  state.role = "follower"
end

local function apply()
  while applied < state.commit do
    applied = applied + 1
    local result = execute(at(applied))
    if waiting[applied] then
      node:reply(waiting[applied], result)
      waiting[applied] = nil
    end
  end
  local every = STAGE >= 8 and node.options.snapshot_every
  if every and applied - snap.index >= every then
    adopt { index = applied, term = term_at(applied), kv = copy(kv),
      seen = copy(seen), voters = (voters_at(applied)) }
  end
end

local function advance()
  if STAGE < 5 then return end
  for n = last(), state.commit + 1, -1 do
    if term_at(n) ~= state.term then break end
    if quorum(function(v) if v == node.id then return durable >= n end
      return progress[v].match >= n end) then
      state.commit = n
      break
    end
  end
  apply()
  if not is_voter(node.id) and state.commit >= config_index then step_down() end
end

local function replicate(p)
  local pr = progress[p]
  if STAGE < 3 then return send(p, { type = "append" }) end
  pr.busy = true
  if pr.next <= snap.index then
    return send(p, { type = "snapshot", last_index = snap.index,
      last_term = snap.term, data = snap })
  end
  local entries = {}
  for i = pr.next, last() do entries[#entries + 1] = at(i) end
  send(p, { type = "append", prev_index = pr.next - 1,
    prev_term = term_at(pr.next - 1), entries = entries,
    commit = STAGE >= 5 and state.commit or nil })
end
local function beat()
  for _, p in ipairs(node.peers) do replicate(p) end
  node:after("beat", "50ms", beat)
end

local function tally()
  if not quorum(function(v) return ballots[v] end) then return end
  state.role, hint = "leader", node.id
  node:cancel("election")
  for _, p in ipairs(node.peers) do
    progress[p] = { next = last() + 1, match = 0 }
  end
  if STAGE >= 9 then push { term = state.term } end
  if STAGE >= 2 then beat() end
  flush(); advance()
end
function arm() node:after("election", { "150ms", "300ms" }, campaign) end
function campaign()
  arm()
  if not is_voter(node.id) and state.commit >= config_index then return end
  state.term, state.role, state.vote, hint = state.term + 1, "candidate",
    node.id, nil
  save_meta()
  ballots = { [node.id] = true }
  if STAGE >= 2 then
    for _, p in ipairs(node.peers) do
      send(p, { type = "vote", last_index = STAGE >= 4 and last() or nil,
        last_term = STAGE >= 4 and term_at(last()) or nil })
    end
  end
  tally()
end

local function on(kind, fn)
  node:on(kind, function(m, from)
    if m.term > state.term then
      state.term, state.vote, hint = m.term, nil, nil
      save_meta(); step_down()
    end
    fn(m, from)
  end)
end

on("vote", function(m, from)
  local fresh = STAGE < 4 or m.last_term > term_at(last())
    or (m.last_term == term_at(last()) and m.last_index >= last())
  local ok = m.term == state.term and (state.vote == nil or state.vote == from)
    and fresh
  if ok then state.vote = from; save_meta(); arm() end
  send(from, { type = "vote_result", granted = ok })
end)
on("vote_result", function(m, from)
  if state.role == "candidate" and m.term == state.term and m.granted then
    ballots[from] = true
    tally()
  end
end)
on("append", function(m, from)
  if m.term < state.term then
    return send(from, { type = "append_result", success = false })
  end
  step_down(); hint = from; arm()
  if STAGE < 3 then
    return send(from, { type = "append_result", success = true })
  end
  if m.prev_index < snap.index then
    return send(from, { type = "append_result", success = true,
      match = snap.index })
  end
  if m.prev_index > last() or (STAGE >= 4
    and term_at(m.prev_index) ~= m.prev_term) then
    return send(from, { type = "append_result", success = false })
  end
  for i, e in ipairs(m.entries) do
    local index = m.prev_index + i
    if STAGE >= 4 and index <= last() and term_at(index) ~= e.term then
      cut(index)
    end
    if index > last() then push(e) end
  end
  refresh()
  local match = m.prev_index + #m.entries
  if STAGE >= 5 then
    state.commit = math.max(state.commit, math.min(m.commit, match))
    apply()
  end
  send(from, { type = "append_result", success = true, match = match })
end)
on("snapshot", function(m, from)
  if m.term < state.term then
    return send(from, { type = "append_result", success = false })
  end
  step_down(); hint = from; arm()
  if m.last_index > state.commit then
    if term_at(m.last_index) ~= m.last_term then cut(m.last_index + 1) end
    adopt(m.data)
    kv, seen, applied, state.commit = copy(snap.kv), copy(snap.seen),
      snap.index, snap.index
    refresh()
  end
  send(from, { type = "append_result", success = true, match = m.last_index })
end)
on("append_result", function(m, from)
  if STAGE < 3 or state.role ~= "leader" or m.term ~= state.term then return end
  local pr = progress[from]
  if m.success then
    if STAGE >= 10 and m.match <= pr.match and pr.next <= last() then return end
    pr.match = math.max(pr.match, m.match)
    pr.next = math.max(pr.next, pr.match + 1)
    pr.busy = false
    advance()
    if STAGE >= 10 and state.role == "leader" and pr.next <= last() then
      replicate(from)
    end
  else
    pr.next = math.max(1, pr.next - 1)
    replicate(from)
  end
end)

local function batch()
  if state.role ~= "leader" then return end
  flush()
  for _, p in ipairs(node.peers) do
    if STAGE < 10 or not progress[p].busy then replicate(p) end
  end
  advance()
end
if STAGE >= 3 then
  node:on("request", function(r)
    if state.role ~= "leader" then return node:refuse(r, hint) end
    local e = { term = state.term, command = r.command }
    if STAGE >= 7 then e.client, e.sequence = r.client, r.sequence end
    local op = STAGE >= 9 and type(r.command) == "table" and r.command[1]
    if op == "add_voter" or op == "remove_voter" then
      if config_index > state.commit or term_at(state.commit) ~= state.term then
        return node:refuse(r, hint)
      end
      e.voters = {}
      for _, v in ipairs(voters) do
        if v ~= r.command[2] then e.voters[#e.voters + 1] = v end
      end
      if op == "add_voter" then e.voters[#e.voters + 1] = r.command[2] end
    end
    push(e); refresh()
    if STAGE >= 5 then waiting[last()] = r else node:reply(r, true) end
    if STAGE >= 10 then node:after("batch", "0ms", batch) else batch() end
  end)
end

if STAGE >= 6 then
  local disk = node.stored
  if disk.meta then state.term, state.vote = disk.meta.term, disk.meta.vote end
  if disk.snap then
    snap = disk.snap
    kv, seen, applied, state.commit, state.base = copy(snap.kv),
      copy(snap.seen), snap.index, snap.index, snap.index
  end
  while disk[last() + 1] do state.log[#state.log + 1] = disk[last() + 1] end
  durable = last()
end
refresh()
arm()
