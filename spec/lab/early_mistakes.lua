-- SPDX-License-Identifier: MIT
--
-- early_mistakes.lua - mistakes of stages 1 to 5, each with the numbered steps
-- that it breaks, the scenario that finds it whatever the seed, and its rule.
--
-- 'model' and 'second' plant it in the two Rafts: each lists texts, followed by
-- their replacements.

local mistakes = {}

local function add(steps, found, rule, name, model, second)
  local stage, scenario = found:match "^(%d+) (%S+)$"
  mistakes[#mistakes + 1] = { stage = tonumber(stage), scenario = scenario,
    steps = steps, rule = rule, name = name, model = model, second = second }
end

local MODEL_HALF = { "count > #everyone / 2", "count >= #everyone / 2" }
local SECOND_HALF = { "n * 2 > #voters", "n * 2 >= #voters" }
local MODEL_ALL = { "count > #everyone / 2", "count == #everyone" }
local SECOND_ALL = { "n * 2 > #voters", "n == #voters" }
local ONLY_FIRST = { "function campaign()",
  "function campaign() if node.id > 1 then return end" }

add("1.1", "1 alone", "campaign_in_new_term", "the term is not incremented",
  { "set_term(state.term + 1,", "set_term(state.term," },
  { '= state.term + 1, "cand', '= state.term, "cand' })
add("1.1", "1 alone", "campaign_in_new_term", "a candidate's vote is not set",
  { "state.term + 1, node.id)", "state.term + 1, nil)" },
  { "node.id, nil\n  save_meta()", "nil, nil\n  save_meta()" })
add("1.2", "1 no_winner", "timeout_starts_election",
  "a candidate has no timeout",
  { "campaign()\n  await_leader()", "campaign()" },
  { "campaign()\n  arm()", "campaign()" })
add("1.3", "1 no_winner", "majority_elects",
  "one of two is a majority", MODEL_HALF,
  SECOND_HALF)
add("1.3", "1 alone", "only_silence_starts_election",
  "a leader's timeout goes on",
  { 'node:cancel("timer")', "" }, { 'node:cancel("election")', "" })

add("2.1", "2 old_leader", "adopt_higher_term", "terms in answers are ignored",
  { "if message.term > state.term then",
    'if message.term > state.term and not kind:find "result" then' },
  { "if m.term > state.term then",
    'if m.term > state.term and not kind:find "result" then' })
add("2.1", "2 old_leader", "new_term_clears_vote", "the vote outlasts its term",
  { "set_term(message.term, nil)", "set_term(message.term, state.vote)" },
  { "= m.term, nil, nil", "= m.term, state.vote, nil" })
add("2.1", "2 old_leader", "only_leader_appends",
  "a deposed leader's beat goes on",
  { "then\n    await_leader()", "then" }, { 'node:cancel("beat"); ', "" })
add("2.1", "2 old_leader", "timeout_starts_election",
  "a deposed leader never asks",
  { "then\n    await_leader()", 'then\n    node:cancel "timer"' },
  { "waiting = {}; arm()", "waiting = {}" })
add("2.2", "2 split_vote", "timeout_starts_election", "not each peer is asked",
  { 'send(peer, { type = "vote" })', 'send(peer, { type = "vote" }) break' },
  { "term_at(last()) or nil })", "term_at(last()) or nil }) break" })
add("2.3", "2 old_leader", "reject_stale_term",
  "an old term's request gets a vote",
  { "granted = message.term == state.term", "granted = true" },
  { "ok = m.term == state.term", "ok = true" })
add("2.3", "2 rivals", "one_vote_per_term", "each candidate gets a vote",
  { "state.vote == nil or state.vote == from", "true" },
  { "state.vote == nil or state.vote == from", "true" })
add("2.3", "2 rivals", "one_vote_per_term", "a granted vote is not noted",
  { "    set_term(state.term, from)\n", "" }, { "state.vote = from; ", "" })
add("2.3", "2 just_in_time", "only_silence_starts_election",
  "a granted vote restarts no timeout",
  { "from)\n    await_leader()", "from)" },
  { "save_meta(); arm() end", "save_meta() end" })
add("2.3", "2 rivals", "timeout_starts_election",
  "any request restarts the timeout",
  { "  if granted then",
    '  if state.role ~= "leader" then await_leader() end\n  if granted then' },
  { "  if ok then", '  if state.role ~= "leader" then arm() end if ok then' })
for _, found in ipairs { "2 split_vote", "2 old_leader" } do
  add("2.2", found, "timeout_starts_election", "requests go to wrong ids",
    { 'send(peer, { type = "vote" ', 'send(_, { type = "vote" ' },
    { 'send(p, { type = "vote",', 'send(_, { type = "vote",' })
end
add("2.2", "2 old_leader", "timeout_starts_election", "only member 1 campaigns",
  ONLY_FIRST, ONLY_FIRST)
add("2.4", "2 just_in_time", "majority_wins", "a candidate needs every vote",
  MODEL_ALL, SECOND_ALL)
add("2.4", "2 late_votes", "majority_elects", "votes of earlier terms count",
  { '"candidate" and message.term == state.term', '"candidate"' },
  { '"candidate" and m.term == state.term', '"candidate"' })
add("2.4", "2 late_votes", "majority_elects", "a repeated vote counts twice",
  { "votes[from] = true", "votes[votes[from] and from % 3 + 2 or from] = 1" },
  { "ballots[from] = true",
    "ballots[ballots[from] and from % 3 + 2 or from] = true" })
add("2.4", "2 late_votes", "majority_elects",
  "two votes of four elect", MODEL_HALF,
  SECOND_HALF)
add("2.4", "2 split_vote", "majority_elects", "a refused vote counts",
  { "\n     and message.granted then", " then" },
  { " and m.granted then", " then" })
add("2.5", "2 late_votes", "leader_sends_heartbeats",
  "the first heartbeat waits",
  { "  heartbeat()\nend", '  node:after("timer", HEARTBEAT, heartbeat)\nend' },
  { "then beat() end", 'then node:after("beat", "50ms", beat) end' })
add("2.5", "2 late_votes", "leader_sends_heartbeats",
  "there is only one heartbeat",
  { 'node:after("timer", HEARTBEAT, heartbeat)', 'node:cancel "timer"' },
  { 'node:after("beat", "50ms", beat)', "" })
add("2.6", "2 old_leader", "reject_stale_term", "an old leader is followed",
  { "if message.term < state.term then", "if false then" },
  { 'on("append", function(m, from)\n',
    'on("append", function(m, from)\n  m.term = state.term\n' })
add("2.6", "2 rivals", "candidate_yields", "a candidate ignores the winner",
  { '  state.role = "follower"\n  await_leader()', "  await_leader()" },
  { "step_down(); hint = from; arm()\n  if STAGE", "arm()\n  if STAGE" })
add("2.6", "2 rivals", "one_vote_per_term", "an append clears the vote",
  { '  state.role = "follower"\n  await_leader()',
    '  state.role, state.vote = "follower", nil\n  await_leader()' },
  { "hint = from; arm()\n  if STAGE", "state.vote = nil; arm()\n  if STAGE" })
add("2.6", "2 just_in_time", "only_silence_starts_election",
  "an append restarts no timeout",
  { "  await_leader()\n  return true", "  return true" },
  { "; arm()\n  if STAGE", "\n  if STAGE" })

add("3.1", "3 late_append", "only_leader_appends",
  "a follower appends a command",
  { "    node:refuse(request, leader)",
    "    append({ term = state.term, command = request.command })" },
  { '"leader" then return node:refuse(r, hint) end',
    '"leader" then return push { term = state.term } end' })
add("3.1", "3 late_append", "append_commands", "an entry gets another term",
  { "term = state.term, command", "term = 0, command" },
  { "term = state.term, command", "term = 0, command" })
add("3.3", "3 late_append", "send_missing_entries",
  "lost entries are not sent again",
  { "    send_entries(peer)\n  end\n  node:after", "    send(peer, { type ="
    .. ' "append", prev_index = 0, prev_term = 0, entries = {} })\n  end\n'
    .. "  node:after" },
  { "do replicate(p) end", 'do send(p, { type = "append", prev_index = 0,'
    .. " prev_term = 0, entries = {} }) end" })
add("3.3", "3 late_append", "send_own_log", "prev_index is the next index",
  { "prev_index = previous,", "prev_index = previous + 1," },
  { "prev_index = pr.next - 1,", "prev_index = pr.next," })
add("3.4", "3 late_append", "append_new_entries",
  "repeated entries are added again",
  { "if previous + i > last_index() then", "if true then" },
  { "if index > last() then push(e) end", "push(e)" })
add("3.4", "3 late_append", "truncate_only_conflicts",
  "each append cuts the log",
  { "  for i, entry in ipairs(message.entries) do",
    "  for i = #state.log, previous + 1, -1 do state.log[i] = nil end\n"
      .. "  for i, entry in ipairs(message.entries) do" },
  { "  for i, e in ipairs(m", "  cut(m.prev_index + 1) for i, e in ipairs(m" })
add("3.5", "3 quiet", "send_missing_entries", "an answer does not raise next",
  { "follower.match, follower.next = message.match, message.match + 1", "" },
  { "pr.next = math.max(pr.next, pr.match + 1)",
    "if pr.next <= last() then replicate(from) end" })
add("3.5", "3 quiet", "send_missing_entries", "each append has the whole log",
  { "match, follower.next = message.match, message.match + 1",
    "match = message.match", "BATCH = 16", "BATCH = math.huge" },
  { "pr.next = math.max(pr.next, pr.match + 1)", "" })

add("4.1", "4 stale_tail", "check_previous_entry", "prev_term is not compared",
  { "term_at(previous) ~= message.prev_term", "previous > last_index()" },
  { "term_at(m.prev_index) ~= m.prev_term", "false" })
add("3.4", "4 stale_tail", "check_previous_entry",
  "a gap in the log is accepted",
  { "term_at(previous) ~= message.prev_term",
    "previous <= last_index() and term_at(previous) ~= message.prev_term" },
  { "m.prev_index > last() or (", "m.prev_index <= last() and (" })
add("4.1", "4 stale_tail", "check_previous_entry", "a heartbeat is not checked",
  { "term_at(previous) ~=", "#message.entries > 0 and term_at(previous) ~=" },
  { "term_at(m.prev_index) ~=", "#m.entries > 0 and term_at(m.prev_index) ~=" })
add("4.1", "4 stale_tail", "only_silence_starts_election",
  "a rejected append restarts no timeout",
  { "  await_leader()\n  return true", "  return true",
    "  local match =", "  await_leader()\n  local match =" },
  { "; arm()\n  if STAGE", "\n  if STAGE", "  local match =",
    "  arm()\n  local match =" })
add("4.2", "4 stale_tail", "remove_conflicts",
  "a conflict replaces only one entry",
  { "      truncate(previous + i)\n      append(entry)",
    "      state.log[previous + i] = entry" },
  { "      cut(index)", "      state.log[index] = e" })
add("4.2", "4 stale_tail", "remove_conflicts", "a conflict is not noticed",
  { "term_at(previous + i) ~= entry.term", "previous + i > last_index()" },
  { "      cut(index)", "" })
add("4.2", "4 stale_tail", "remove_conflicts", "the first conflict stays",
  { "      truncate(previous + i)\n      append(entry)",
    "      truncate(previous + i + 1)\n"
    .. "      if previous + i > last_index() then append(entry) end" },
  { "      cut(index)", "      cut(index + 1)" })
add("3.5,4.3", "4 stale_tail", "retry_rejected", "the leader never steps back",
  { "follower.next = message.retry", "do return end" },
  { "pr.next = math.max(1, pr.next - 1)\n    replicate(from)", "" })
add("4.4", "4 who_may_win", "up_to_date_vote", "the longer log wins",
  { "candidate.last_term ~= last_term", "false" },
  { "m.last_term > term_at(last())", "m.last_index >= last()" })
add("4.4", "4 who_may_win", "up_to_date_vote", "a log that is one shorter wins",
  { "last_index >= last_index()", "last_index >= last_index() - 1" },
  { "m.last_index >= last()", "m.last_index >= last() - 1" })
add("2.3,4.4", "4 refused_vote", "grant_first_vote", "a refused vote is noted",
  { "  if granted then", "  if is_free and message.term == state.term then"
    .. " state.vote = from end\n  if granted then" },
  { "  if ok then", "  if m.term == state.term then"
    .. " state.vote = state.vote or from end\n  if ok then" })
add("4.4", "4 two_members", "grant_first_vote",
  "a later term needs the longer log",
  { "return candidate.last_term > last_term", "return candidate.last_term"
    .. " > last_term and candidate.last_index >= last_index()" },
  { "m.last_term > term_at(last())",
    "m.last_term > term_at(last()) and m.last_index >= last()" })

add("5.1", "5 half", "commit_by_majority", "two copies of four commit",
  { "and is_majority(has_entry)", "and (is_majority(has_entry) or"
    .. " #everyone == 4 and (has_entry(2) or has_entry(3)))" },
  { "      return progress[v].match >= n end) then", "      return"
    .. " progress[v].match >= n end) or progress[2].match >= n then" })
add("3.2", "5 half", "commit_by_majority",
  "a new leader takes all logs to match",
  { "match = 0,", "match = last_index() + 1," },
  { "match = 0 }", "match = last() + 1 }" })
add("5.1", "5 old_entries", "commit_own_term",
  "entries of earlier terms are counted",
  { "term_at(index) == state.term and is_majority", "is_majority" },
  { "if term_at(n) ~= state.term then break end", "" })
add("5.1", "5 old_entries", "commit_own_term",
  "entries of earlier terms are counted, and sent 299 at once",
  { "term_at(index) == state.term and is_majority", "is_majority",
    "BATCH = 16", "BATCH = 299" },
  { "if term_at(n) ~= state.term then break end", "",
    "math.max(1, pr.next - 1)", "2", "for i = pr.next, last() do",
    "for i = pr.next, math.min(last(), pr.next + 298) do" })
add("5.1", "5 second_term", "commit_by_majority",
  "answers of earlier terms count",
  { '"leader" or message.term < state.term', '"leader"' },
  { '"leader" or m.term ~= state.term', '"leader"' })
add("3.2,5.1", "5 second_term", "commit_by_majority",
  "a leader keeps the matches of its earlier term",
  { '"leader", node.id, {}', '"leader", node.id, followers or {}',
    "match = 0,", "match = followers[peer] and followers[peer].match or 0,",
    "message.match <= follower.match", "message.match < follower.next - 1",
    " or message.retry <= follower.match", "" },
  { "match = 0 }", "match = progress[p] and progress[p].match or 0 }" })
add("5.1", "5 alone", "commit_when_replicated", "only an answer commits",
  { "  advance_commit()\nend\n\n-- A heart", "end\n\n-- A heart" },
  { "  end\n  advance()\nend\nif", "  end\nend\nif" })
add("5.2", "5 half", "commit_never_decreases",
  "a late append lowers the commit",
  { "math.max(state.commit, index)", "index" },
  { "math.max(state.commit, math.min(m.commit, match))",
    "math.min(m.commit, match)" })
add("5.2", "5 half", "learn_commit", "only new entries bring the commit index",
  { "  commit(math.min(message.commit, match))", "  if #message.entries > 0"
    .. " then commit(math.min(message.commit, match)) end" },
  { "if STAGE >= 5 then\n    state", "if #m.entries > 0 then\n    state" })
add("5.2", "5 stale_commit", "follower_commit",
  "a follower commits before the check",
  { "  local previous = message.prev_index\n", "  local previous ="
    .. " message.prev_index commit(math.min(message.commit, last_index()))\n" },
  { "  if m.prev_index < snap.index", "  state.commit = math.max(state.commit,"
    .. " math.min(m.commit, last())) if m.prev_index < snap.index" })
-- The next two do harm only if a leader steps back too far, and sends a part.
add("5.2", "5 stale_commit", "follower_commit",
  "a follower commits its whole log",
  { "math.min(previous, last_index() + 1)", "1",
    "math.min(message.commit, match)", "math.min(message.commit, #state.log)" },
  { "math.max(1, pr.next - 1)", "1", "for i = pr.next, last() do",
    "for i = pr.next, math.min(last(), pr.next + 9) do",
    "math.min(m.commit, match)", "math.min(m.commit, last())" })
add("5.2", "5 stale_commit", "follower_commit",
  "a follower commits its whole log, and gets 299 entries at once",
  { "math.min(previous, last_index() + 1)", "1", "BATCH = 16", "BATCH = 299",
    "math.min(message.commit, match)", "math.min(message.commit, #state.log)" },
  { "math.max(1, pr.next - 1)", "1", "for i = pr.next, last() do",
    "for i = pr.next, math.min(last(), pr.next + 298) do",
    "math.min(m.commit, match)", "math.min(m.commit, last())" })
add("3.4", "5 stale_commit", "acknowledge_only_matches",
  "the whole log is answered",
  { "math.min(previous, last_index() + 1)", "1", "match = match })",
    "match = last_index() })" },
  { "math.max(1, pr.next - 1)", "1", "for i = pr.next, last() do",
    "for i = pr.next, math.min(last(), pr.next + 9) do", "match = match })",
    "match = last() })" })
add("3.5", "5 half", "commit_when_replicated", "an answer does not raise match",
  { "follower.match, follower.next = message.match,", "follower.next =" },
  { "pr.match = math.max(pr.match, m.match)", "pr.next = m.match + 1" })
add("5.3", "5 half", "answer_after_commit", "a request is answered at once",
  { "waiting[last_index()] = request", "node:reply(request, true)" },
  { "waiting[last()] = r", "node:reply(r, true)" })
add("5.3", "5 alone", "answer_clients", "a request is never answered",
  { "waiting[last_index()] = request", "" }, { "waiting[last()] = r", "" })
add("5.4", "5 deposed", "answer_after_commit", "requests outlast their leader",
  { "  waiting = {} -- their", "  -- their" }, { " waiting = {};", "" })
add("5.4", "5 deposed", "refuse_without_effect",
  "stepping down refuses requests",
  { "  waiting = {} -- their", "  for _, request in pairs(waiting) do"
    .. " node:refuse(request) end\n  waiting = {} -- their" },
  { " waiting = {};",
    " for _, r in pairs(waiting) do node:refuse(r) end waiting = {};" })
add("5.1", "5 bare_majority", "commit_when_replicated",
  "a commit needs every member", MODEL_ALL, SECOND_ALL)

for id = 1, 3 do
  add("2.4", "2 one_missing", "majority_wins",
    ("a majority needs member %d"):format(id),
    { "is_majority(function(id) return votes[id] end)",
      ("votes[%d] and is_majority(function(id) return votes[id] end)")
        :format(id) },
    { "n * 2 > #voters", ("n * 2 > #voters and has(%d)"):format(id) })
end

return mistakes
