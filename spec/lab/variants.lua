-- SPDX-License-Identifier: MIT
--
-- variants.lua - other correct Rafts, as changes of the model solution of
-- stage 8.

local variants = {}

variants["no entry at the start of a term"] = {
  "  append({ term = state.term }) --", "  --" }

variants["short timeouts"] = { '{ "150ms", "300ms" }', '{ "150ms", "200ms" }',
  '"50ms"', '"20ms"' }

variants["long timeouts"] = { '{ "150ms", "300ms" }', '{ "300ms", "600ms" }' }

variants["unlimited batches, and backtracking by one"] = {
  "BATCH = 16", "BATCH = math.huge",
  "math.min(previous, last_index() + 1)", "previous" }

variants["fast backtracking"] = {
  " -- where to try next", [[

    local term = term_at(previous)
    while retry > state.commit + 1 and term_at(retry - 1) == term do
      retry = retry - 1
    end]],
  " or message.retry <= follower.match", "",
  "follower.next = message.retry",
  "follower.next = math.max(message.retry, follower.match + 1)" }

variants.pipelining = {
  "  send(peer, { type = \"append\", prev_index",
  "  follower.next = follower.next + #entries\n"
    .. "  send(peer, { type = \"append\", prev_index",
  "message.match, message.match + 1",
  "message.match, math.max(follower.next, message.match + 1)" }

variants["a leader that sends while it syncs"] = {
  "  node:sync()\n  node:send(peer, message)",
  "  if message.type ~= 'append' or #message.entries == 0 then node:sync() end"
    .. "\n  node:send(peer, message)",
  "  state.role, leader, followers =",
  "  node:sync()\n  state.role, leader, followers =",
  "  node:after(\"timer\", HEARTBEAT",
  "  node:sync()\n  node:after(\"timer\", HEARTBEAT" }

variants["pre-votes, and followers that stick to their leader"] = {
  "local campaign --", "local heard_at, pre_votes, ask = 0\nlocal campaign --",
  "ELECTION_TIMEOUT, campaign)", "ELECTION_TIMEOUT, function() ask() end)",
  "  state.role, leader = \"follower\", from",
  "  state.role, leader, heard_at = \"follower\", from, node:now()",
  "local function on(kind, handler)\n  node:on(kind, function(message, from)",
  [[
local function has_leader()
  return state.role == "leader" or node:now() - heard_at < 140000
end
local function count_pre_votes()
  if is_majority(function(id) return pre_votes[id] end) then
    campaign()
  end
end
function ask()
  await_leader()
  state.role, pre_votes = "pre_candidate", { [node.id] = true }
  for _, peer in ipairs(node.peers) do
    node:send(peer, { type = "pre_vote", term = state.term + 1,
      last_index = last_index(), last_term = term_at(last_index()) })
  end
  count_pre_votes()
end
node:on("pre_vote", function(message, from)
  node:send(from, { type = "pre_vote_result", term = message.term,
    own = state.term, granted = message.term > state.term
      and is_up_to_date(message) and not has_leader() })
end)
node:on("pre_vote_result", function(message, from)
  if message.own > state.term then
    set_term(message.own, nil)
    become_follower()
  elseif state.role == "pre_candidate" and message.granted
         and message.term == state.term + 1 then
    pre_votes[from] = true
    count_pre_votes()
  end
end)
local function on(kind, handler)
  node:on(kind, function(message, from)
    if kind == "vote" and has_leader() then return end]] }

variants["a leader that steps down without a majority"] = {
  "  node:after(\"timer\", HEARTBEAT, heartbeat)", [[
  node:after("timer", HEARTBEAT, heartbeat)
  if not is_majority(function(id)
    local follower = followers[id] or { heard_at = node:now() }
    follower.heard_at = follower.heard_at or node:now()
    return node:now() - follower.heard_at < 300000
  end) then
    become_follower()
  end]],
  "  local follower = followers[from]\n",
  "  local follower = followers[from]\n  follower.heard_at = node:now()\n",
  "  heartbeat()\n  advance_commit()", "  advance_commit()\n  heartbeat()" }

-- Each read starts a round of heartbeats, whose number the answers repeat.
variants.ReadIndex = {
  "local applied = 0", "local reads, round, echo = {}, 0\nlocal applied = 0",
  "  waiting = {} -- their", "  reads, waiting = {}, {} -- their",
  "  message.term = state.term\n",
  "  message.term, message.round, message.echo = state.term, round, echo\n",
  "local function on_request(request)\n", [[
local function answer_reads()
  while reads[1] and term_at(state.commit) == state.term
        and is_majority(function(id)
    return id == node.id or (followers[id].echo or 0) >= reads[1].round
  end) do
    local request = table.remove(reads, 1).request
    node:reply(request, execute(request.command))
  end
end
local function on_request(request)
  if request.is_query and state.role == "leader" then
    round = round + 1
    reads[#reads + 1] = { request = request, round = round }
    replicate()
    return answer_reads()
  end
]], "    handler(message, from)\n", [[
    echo = message.term == state.term and message.round or 0
    handler(message, from)
    if kind == "append_result" and state.role == "leader"
       and message.term == state.term then
      followers[from].echo = math.max(followers[from].echo or 0, message.echo)
      answer_reads()
    end
]] }

variants["followers that forward requests"] = {
  "local campaign --", "local forwarded, is_taken = {}, {}\nlocal campaign --",
  "      node:reply(waiting[applied], result)", [[
      local request = waiting[applied]
      if request.via then
        send(request.via, { type = "forwarded", id = request.id,
          result = result })
      else
        node:reply(request, result)
      end]],
  "    node:refuse(request, leader)", [[
    if leader == nil then
      return node:refuse(request)
    end
    local id = node.id .. " " .. node:random(2 ^ 50)
    forwarded[id] = request
    send(leader, { type = "forward", id = id, command = request.command,
      client = request.client, sequence = request.sequence })]],
  'node:on("request", on_request)', [[
node:on("request", on_request)
on("forward", function(message, from)
  if state.role == "leader" and message.term == state.term
     and not is_taken[message.id] then
    is_taken[message.id], message.via = true, from
    on_request(message)
  end
end)
on("forwarded", function(message)
  if forwarded[message.id] then
    node:reply(forwarded[message.id], message.result)
    forwarded[message.id] = nil
  end
end)]] }

variants["election timeouts that count ticks"] = {
  "local campaign --", "local ticks_left\nlocal campaign --",
  '  node:after("timer", ELECTION_TIMEOUT, campaign)\nend', [[
  node:cancel("timer")
  ticks_left = 15 + node:random(15)
end
local function tick()
  node:after("tick", "10ms", tick)
  ticks_left = ticks_left - 1
  if ticks_left == 0 and state.role ~= "leader" then
    campaign()
  end
end
node:after("tick", { "5ms", "10ms" }, tick)]] }

variants["followers that help no candidate until they time out"] = {
  "  node:on(kind, function(message, from)", [[
  node:on(kind, function(message, from)
    if kind == "vote" and leader ~= nil and leader ~= node.id then
      return
    end]] }

variants["answers that leave late, and out of order"] = {
  "      node:reply(waiting[applied], result)", [[
      local request = waiting[applied]
      node:after("answer " .. applied, { "1ms", "40ms" }, function()
        node:reply(request, result)
      end)]] }

variants["votes that are counted a turn later"] = {
  "    votes[from] = true\n    count_votes()", [[
    votes[from] = true
    node:after("count", "1ms", function()
      if state.role == "candidate" then
        count_votes()
      end
    end)]] }

return variants
