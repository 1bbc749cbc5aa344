-- SPDX-License-Identifier: MIT
--
-- mistakes.lua - typical mistakes, as changes of the model solution.
--
-- Each has the stage that teaches it, the rule that must explain it, and the
-- scenario that finds it.

local mistakes = {}

local function add(stage, rule, scenario, name, ...)
  mistakes[#mistakes + 1] = { stage = stage, rule = rule, name = name,
    scenario = scenario, changes = { ... } }
end

add(1, "majority_wins", "alone", "votes are counted only when one arrives",
  "  count_votes()\nend\n", "end\n")
add(1, "campaign_in_new_term", "alone", "the term is not incremented",
  "set_term(state.term + 1,", "set_term(state.term,")
add(1, "majority_elects", "cut_off", "half, rounded down, is a majority",
  "count > #everyone / 2", "count >= math.floor(#everyone / 2)")
add(1, "only_silence_starts_election", "alone", "a leader's timeout goes on",
  '  node:cancel("timer")\n', "")
add(1, "timeout_starts_election", "alone", "no timer is set at the start",
  "\nawait_leader()\n", "\n")

add(2, "random_timeouts", "equal_delays", "the timeout is fixed",
  '{ "150ms", "300ms" }', '"200ms"')
add(2, "majority_elects", "slow_votes", "votes of earlier terms count",
  '"candidate" and message.term == state.term', '"candidate"')
add(2, "majority_elects", "slow_votes", "a repeated vote counts twice",
  "votes[from] = true", "votes[votes[from] and from % 5 + 1 or from] = true")
add(2, "one_vote_per_term", "equal_delays",
  "a member votes for every candidate",
  " and is_free", "")
add(2, "new_term_clears_vote", "partitions", "the vote outlasts its term",
  "set_term(message.term, nil)", "set_term(message.term, state.vote)")
add(2, "adopt_higher_term", "partitions", "terms in answers are ignored",
  "if message.term > state.term then",
  'if message.term > state.term and not kind:find "result" then')
add(2, "reject_stale_term", "partitions", "an old leader is followed",
  "if message.term < state.term then", "if false then")
add(2, "only_leader_appends", "partitions",
  "heartbeats go on after stepping down",
  'node:after("timer", HEARTBEAT', 'node:after("heartbeat", HEARTBEAT',
  "  heartbeat()\n", '  heartbeat()\n  node:cancel "timer"\n')
add(2, "leader_sends_heartbeats", "equal_delays",
  "there is only one heartbeat",
  'node:after("timer", HEARTBEAT, heartbeat)', 'node:cancel "timer"')
add(2, "only_silence_starts_election", "equal_delays",
  "heartbeats restart no timeout",
  "  await_leader()\n  return true", "  return true")
add(2, "candidate_yields", "equal_delays", "a candidate ignores the winner",
  '  state.role = "follower"\n  await_leader()', "  await_leader()")
add(2, "term_never_decreases", "partitions", "any other term is adopted",
  "if message.term > state.term then", "if message.term ~= state.term then")
add(2, "grant_first_vote", "equal_delays",
  "a vote needs a term above the adopted one",
  "local granted = message.term == state.term",
  "local granted = message.term > state.term")

add(3, "send_own_log", "steady", "prev_index is off by one",
  "prev_index = previous,", "prev_index = previous + 1,")
add(3, "append_new_entries", "steady", "repeated entries are appended again",
  "if previous + i > last_index() then", "if true then")
add(3, "truncate_only_conflicts", "late_messages", "each append cuts the log",
  "  for i, entry in ipairs(message.entries) do",
  "  for i = #state.log, previous + 1, -1 do state.log[i] = nil end\n"
    .. "  for i, entry in ipairs(message.entries) do")
add(3, "send_missing_entries", "late_messages",
  "lost entries are not sent again",
  "    send_entries(peer)\n  end\n  node:after",
  '    send(peer, { type = "append", prev_index = 0, prev_term = 0,'
    .. " entries = {} })\n  end\n  node:after")
add(3, "append_commands", "steady", "an entry gets its index as its term",
  "append({ term = state.term,", "append({ term = last_index() + 1,")

add(4, "check_previous_entry", "figure_7",
  "the previous term is not compared",
  "term_at(previous) ~= message.prev_term", "previous > last_index()")
add(4, "up_to_date_vote", "figure_7", "the longer log wins",
  "candidate.last_term ~= last_term", "false")
add(4, "remove_conflicts", "figure_7", "a conflict replaces only one entry",
  "      truncate(previous + i)\n      append(entry)",
  "      state.log[previous + i] = entry")
add(4, "acknowledge_only_matches", "figure_7",
  "the whole log is acknowledged",
  "local match = previous + #message.entries", "local match = last_index()")
add(4, "retry_rejected", "figure_7", "the leader never steps back",
  "follower.next = message.retry", "do return end")
add(4, "describe_own_log", "figure_7",
  "a candidate sends its own term as last_term",
  "last_term = term_at(last_index()) })", "last_term = state.term })")
add(4, "grant_first_vote", "two_members",
  "a vote needs both the later term and the longer log",
  "candidate.last_term ~= last_term", "candidate.last_term < last_term")
add(4, "timeout_starts_election", "new_leaders",
  "a deposed leader has no timeout until it hears from another",
  "then\n    await_leader()", 'then\n    node:cancel "timer"')

add(5, "commit_own_term", "figure_8", "entries of earlier terms are counted",
  "term_at(index) == state.term and is_majority", "is_majority")
add(5, "commit_by_majority", "second_term", "answers of earlier terms count",
  '"leader" or message.term < state.term', '"leader"')
add(5, "commit_by_majority", "figure_8",
  "an answer acknowledges the whole log",
  "follower.match, follower.next = message.match,",
  "follower.match, follower.next = last_index(),")
add(5, "follower_commit", "figure_8", "a follower commits before the check",
  "  local previous = message.prev_index\n",
  "  local previous = message.prev_index\n"
    .. "  commit(math.min(message.commit, last_index()))\n")
add(5, "commit_never_decreases", "figure_8",
  "a late append lowers the commit",
  "state.commit = math.max(state.commit, index)", "state.commit = index")
add(5, "answer_after_commit", "figure_8",
  "a request waits for its index alone",
  "  waiting = {} -- their", "  -- their")
add(5, "refuse_without_effect", "new_leaders",
  "stepping down refuses requests",
  "  waiting = {} -- their", "  for _, request in pairs(waiting) do"
    .. " node:refuse(request) end\n  waiting = {} -- their")
add(5, "commit_own_term", "figure_8",
  "old entries are counted, without a no-op",
  "term_at(index) == state.term and is_majority", "is_majority",
  "  append({ term = state.term }) --", "  --", "BATCH = 16", "BATCH = 1000")
add(5, "commit_when_replicated", "alone",
  "the leader's own copy is not counted",
  "id == node.id or followers[id]", "id ~= node.id and followers[id]")
add(5, "learn_commit", "figure_8", "a heartbeat carries no commit",
  "  commit(math.min(message.commit, match))",
  "  commit(math.min(message.commit, match > previous and match or 0))")
add(5, "answer_clients", "alone", "a request waits at the wrong index",
  "waiting[last_index()] = request", "waiting[last_index() - 1] = request")
add(5, "answer_each_request", "all_at_once",
  "only the newest request of a commit is answered",
  "if waiting[applied] then", "if waiting[applied] and applied == index then")
add(5, "answer_each_request", "all_at_once",
  "only the oldest request of a commit is answered",
  "      waiting[applied] = nil\n",
  "      waiting[applied], applied = nil, state.commit\n")
add(5, "answer_each_request", "alone", "every tenth request is lost",
  "if waiting[applied] then", "if waiting[applied] and applied % 10 > 0 then")

add(6, "vote_survives_restart", "power_losses", "the vote is not stored",
  "{ term = term, vote = vote }", "{ term = term }")
add(6, "log_survives_restart", "power_losses",
  "an append is answered before the sync",
  "  node:sync()\n  node:send(peer, message)",
  "  if not message.match then node:sync() end\n"
    .. "  node:send(peer, message)\n  node:sync()")
add(6, "term_survives_restart", "power_losses",
  "the term is stored only with a vote",
  '  node:store("term",', '  if not vote then return end\n  node:store("term",')
add(6, "log_survives_restart", "shorter_log",
  "removed entries stay on the disk",
  "    node:store(last_index(), nil)\n", "")
add(6, "log_survives_restart", "alone", "a leader counts an unsynced copy",
  "  node:sync() -- the leader's", "  -- the leader's")

-- The whole log is under one key. 'also' runs before each sync for a message.
local function add_same_length(found, name, also)
  add(6, "log_survives_restart", found, name,
    "  node:store(last_index(), entry)\n", "",
    "    node:store(last_index(), nil)\n", "",
    "local function set_term", [[
local length = #(node.stored.log or {})
local function flush()
  if #state.log ~= length then
    length = #state.log
    node:store("log", state.log)
  end
  node:sync()
end
local function set_term]],
    "  node:sync()\n  node:send", also .. " flush()\n  node:send",
    "node:sync() -- the leader's", "flush() -- the leader's",
    "local stored = node.stored\n",
    "local stored = node.stored\nstate.log = stored.log or {}\n")
end

add_same_length("replaced", "a log of the same length is not stored", "")
add_same_length("replaced", "only the term is stored for a log of one length",
  "set_term(state.term, state.vote)")
add(6, "log_survives_restart", "known_term",
  "a member that never restarts stores no entry",
  "  node:store(last_index(), entry)\n",
  "  if node.id ~= 2 then node:store(last_index(), entry) end\n")

add(7, "apply_once", "retries", "repeated commands are applied again",
  "if not last or entry.sequence > last.sequence then", "if true then")
add(7, "read_latest", "stale_read", "the leader reads its own state",
  "  append({ term = state.term, command",
  "  if request.is_query then\n"
    .. "    return node:reply(request, execute(request.command))\n  end\n"
    .. "  append({ term = state.term, command")
add(7, "apply_in_order", "retries", "only the leader applies commands",
  "local result = apply(entry_at(applied))",
  'local result = state.role == "leader" and apply(entry_at(applied)) or nil')
add(7, "apply_in_order", "lost_results", "a repeated command has no result",
  "    clients[entry.client] = last\n",
  "    clients[entry.client] = { sequence = entry.sequence, result = true }\n")

add(8, "apply_once", "laggards", "a snapshot lacks the table of clients",
  "clients = copy(clients) }", "clients = {} }")
add(8, "commit_never_decreases", "laggards", "a late snapshot is installed",
  "if message.last_index > state.commit then",
  "if message.last_index >= state.base then")
add(8, "discard_log", "laggards", "replaced entries stay on the disk",
  "      node:store(index, nil)\n", "")
add(8, "snapshot_only_committed", "laggards",
  "a snapshot takes the whole log",
  "index = applied, term = term_at(applied),",
  "index = last_index(), term = term_at(last_index()),")
add(8, "send_snapshot", "laggards", "the leader sends no snapshot",
  "  if previous < state.base then\n    send(peer",
  "  previous = math.max(previous, state.base)\n"
    .. "  if false then\n    send(peer")

add(9, "one_change_at_a_time", "changes", "changes overlap",
  "if entry_at(index).voters then", "if false then")
add(9, "commit_before_change", "changes",
  "a new leader changes the voters at once",
  "return term_at(state.commit) == state.term", "return true")
add(9, "latest_configuration", "changes", "a removed change stays in force",
  "  state.voters = voters_at(last_index()) -- a change", "  -- a change")
add(9, "change_one_voter", "replace_all", "a removal keeps the voter",
  "if voter ~= id then", "if true then")

add(10, "share_syncs", "crowd", "each command has a sync of its own",
  "  replicate_soon()\nend\n\n-- ---- f", "  replicate()\nend\n\n-- ---- f")
add(10, "share_messages", "crowd", "each command travels at once",
  "  waiting[last_index()] = request\n", [[
  waiting[last_index()] = request
  for _, peer in ipairs(node.peers) do
    node:send(peer, { type = "append", term = state.term, commit = state.commit,
      prev_index = last_index() - 1, prev_term = term_at(last_index() - 1),
      entries = { entry_at(last_index()) } })
  end
]], "  send(from, { type = \"append_result\", success = true, match = match })",
  [[
  node:after("answer", "1ms", function()
    send(from, { type = "append_result", success = true, match = match })
  end)]])

return mistakes
