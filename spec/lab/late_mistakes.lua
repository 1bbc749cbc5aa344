-- SPDX-License-Identifier: MIT
--
-- late_mistakes.lua - mistakes of stages 6 to 10, each with the numbered step
-- that it omits, the scenario that finds it whatever the seed, and the rules
-- that may explain it.
--
-- 'model' and 'second' plant it in the two Rafts: each lists texts, followed by
-- their replacements.

local mistakes = {}

local function add(found, rule, name, model, second)
  local stage, step, scenario = found:match "^(%d+)%.(%d) (%S+)$"
  mistakes[#mistakes + 1] = { stage = tonumber(stage), step = tonumber(step),
    scenario = scenario, rule = rule, name = name, model = model,
    second = second }
end

add("6.1 promises", "vote_survives_restart", "the vote is not stored",
  { "{ term = term, vote = vote }", "{ term = term }" },
  { "term = state.term, vote = state.vote }", "term = state.term }" })
add("6.1 promises", "term_survives_restart",
  "a term is stored only with a vote",
  { '  node:store("term",',
    '  if not vote then return end node:store("term",' },
  { "save_meta(); step_down()", "step_down()" })
add("6.1 known_term", "vote_survives_restart",
  "a vote is stored only with a new term",
  { "    set_term(state.term, from)\n",
    "    state.vote = from if is_new then set_term(state.term, from) end\n",
    "local campaign --", "local is_new\nlocal campaign --",
    "    if message.term > state.term then",
    "    is_new = message.term > state.term\n    if is_new then" },
  { "from; save_meta();", "from; if m.is_new then save_meta() end",
    "    if m.term > state.term then",
    "    m.is_new = m.term > state.term\n    if m.is_new then" })
add("6.3 promises", "term_survives_restart", "a vote leaves before the sync",
  { "  node:sync()\n  node:send(peer, message)", "  if not message.granted then"
    .. " node:sync() end node:send(peer, message) node:sync()" },
  { "flush(); m.term", "if not m.granted then flush() end m.term" })
add("6.4 own_copy", "log_survives_restart", "a leader counts an unsynced copy",
  { "  node:sync() -- the leader's", "  -- the leader's" },
  { "return end\n  flush()\n", "return end\n  durable = last()\n" })
add("6.1 torn_writes", "vote_survives_restart", "term and vote have two keys",
  { 'node:store("term", { term = term, vote = vote })',
    'node:store("vote", vote) node:store("term", { term = term })',
    "stored.term.vote", "stored.vote" },
  { 'put("meta", { term = state.term, vote = state.vote })',
    'put("vote", state.vote) put("meta", { term = state.term })',
    "disk.meta.vote", "disk.vote" })
add("6.2 torn_writes", "log_survives_restart",
  "the first entry is removed first",
  { "    node:store(last_index(), nil)\n", "", "  while last_index() >= index",
    "  for i = index, last_index() do node:store(i, nil) end\n"
      .. "  while last_index() >= index" },
  { "for i = last(), from, -1 do", "for i = from, last() do put(i, nil) end"
    .. " for i = last(), from, -1 do" })
add("6.3 promises", "log_survives_restart term_survives_restart",
  "an acknowledgement leaves before the sync",
  { "  node:sync()\n  node:send(peer, message)", "  if not message.match then"
    .. " node:sync() end node:send(peer, message) node:sync()" },
  { "flush(); m.term", "if not m.match then flush() end m.term" })
add("6.2 torn_writes", "log_survives_restart", "removed entries stay stored",
  { "    node:store(last_index(), nil)\n", "" },
  { "-1 do put(i, nil);", "-1 do" })
add("6.5 promises", "log_survives_restart", "the log is not loaded",
  { "while stored[last_index() + 1] do", "while false do" },
  { "while disk[last() + 1] do", "while false do" })

add("7.1 commands", "apply_in_order", "only the leader applies commands",
  { "apply(entry_at(applied))",
    'state.role == "leader" and apply(entry_at(applied)) or false' },
  { "= execute(at(applied))",
    '= state.role == "leader" and execute(at(applied)) or false' })
add("7.3 asked_again", "apply_once", "repeated commands are applied again",
  { "not last or entry.sequence > last.sequence", "true" },
  { "s and e.sequence <= s.sequence", "false" })
add("7.3 asked_again", "apply_once", "a kept result of false becomes true",
  { "  return last.result", "  last.n = (last.n or 0) + 1\n"
    .. "  return last.result or last.n > 1" },
  { "return s.result end", "return s.result or true end" })
add("7.2 asked_again", "answer_after_commit", "an entry lacks its client",
  { "client = request.client, sequence = request.sequence", "" },
  { "e.client, e.sequence = r.client, r.sequence", "" })
add("7.3 appended_twice", "apply_once", "repeats are looked for on arrival",
  { "not last or entry.sequence > last.sequence", "true",
    "  append({ term = state.term, command = request.command,", [[
  local last = request.client and clients[request.client]
  if last and request.sequence <= last.sequence then
    return node:reply(request, last.result)
  end
  append({ term = state.term, command = request.command,]] },
  { "s and e.sequence <= s.sequence", "false",
    "    push(e); refresh()\n", [[
    local s = r.client and seen[r.client]
    if s and r.sequence <= s.sequence then return node:reply(r, s.result) end
    push(e); refresh()
]] })
add("7.3 late_request", "apply_once", "only the latest command is a repeat",
  { "entry.sequence > last.sequence", "entry.sequence ~= last.sequence" },
  { "e.sequence <= s.sequence", "e.sequence == s.sequence" })

local MODEL_READ, SECOND_READ = "  waiting[last_index()] = request\n",
  "    push(e); refresh()\n"
local function read_index(name, is_confirmed, found)
  add(found, "read_latest", name,
    { "local function on_request(request)\n", [[
local function on_request(request)
  if request.is_query and state.role == "leader" then
    reads[#reads + 1] = request
    return
  end
]], "local applied = 0", "local reads = {}\nlocal applied = 0",
      "  local follower = followers[from]\n", [[
  local follower = followers[from]
  while reads[1] and ]] .. is_confirmed .. [[ do
    node:reply(table.remove(reads), data.x)
  end
]] },
    { SECOND_READ, "if r.is_query then reads[#reads + 1] = r return end\n"
      .. SECOND_READ, "local durable,", "local reads = {}\nlocal durable,",
      "  local pr = progress[from]\n", [[
  local pr = progress[from]
  while reads[1] and ]] .. is_confirmed .. [[ do
    node:reply(table.remove(reads), kv.x)
  end
]] })
end
add("7.4 stale_read", "read_latest", "the leader reads its own state",
  { MODEL_READ, "  if request.is_query then return node:reply(request, data.x)"
    .. " end\n" .. MODEL_READ },
  { SECOND_READ, "if r.is_query then return node:reply(r, kv.x) end\n"
    .. SECOND_READ })
read_index("acknowledgements that are older than a read confirm it",
  "term_at(state.commit) == state.term", "7.4 stale_read")
read_index("a new leader reads before it has committed an entry", "true",
  "7.4 early_read")

add("8.1 handed_on", "snapshot_holds_state", "a snapshot shares the values",
  { "data = copy(data)", "data = data" }, { "kv = copy(kv)", "kv = kv" })
add("8.1 handed_on", "snapshot_holds_state", "a snapshot shares the clients",
  { "clients = copy(clients)", "clients = clients" },
  { "seen = copy(seen)", "seen = seen" })
add("8.5 handed_on", "snapshot_holds_state",
  "an installed snapshot is the store",
  { "copy(snapshot.data)", "snapshot.data" },
  { "state.commit = copy(snap.kv)", "state.commit = snap.kv" })
add("8.1 clients_kept", "apply_once", "a snapshot lacks the table of clients",
  { "clients = copy(clients)", "clients = {}" },
  { "seen = copy(seen)", "seen = {}" })
add("8.1 snapshot_term", "describe_snapshot describe_own_log",
  "a snapshot has the current term",
  { "term = term_at(applied)", "term = state.term" },
  { "term = term_at(applied)", "term = state.term" })
add("8.5 stale_suffix", "remove_conflicts", "a conflicting suffix is kept",
  { "term_at(message.last_index) ~= message.last_term", "false" },
  { "term_at(m.last_index) ~= m.last_term", "false" })
add("8.5 stale_suffix", "log_survives_restart", "the suffix stays on the disk",
  { "truncate(message.last_index)", "state.log = {}" },
  { "cut(m.last_index + 1)", "state.log = {}" })
add("8.5 kept_suffix", "truncate_only_conflicts",
  "a matching suffix is removed",
  { "term_at(message.last_index) ~= message.last_term", "true" },
  { "term_at(m.last_index) ~= m.last_term", "true" })
add("8.5 kept_suffix", nil, "a late snapshot is installed",
  { "message.last_index > state.commit", "true" },
  { "m.last_index > state.commit", "true" })
add("8.5 late_snapshot", "commit_never_decreases",
  "any snapshot beyond the own one is installed",
  { "message.last_index > state.commit", "message.last_index > state.base" },
  { "m.last_index > state.commit", "m.last_index > state.base" })
add("8.5 old_snapshot", "reject_stale_term", "an old leader's snapshot counts",
  { "on_snapshot(message, from)\n  if not follow(message, from) then",
    "on_snapshot(message, from)\n  if false then" },
  { 'on("snapshot", function(m, from)\n',
    'on("snapshot", function(m, from)\n  m.term = state.term\n' })
-- This does harm only if a leader steps back for each rejection, which is
-- correct. So the model is made to do that.
add("8.5 short_snapshot", "acknowledge_only_matches",
  "a snapshot is answered with the own last index",
  { "match = message.last_index", "match = last_index()",
    "message.retry >= follower.next or message.retry <= follower.match",
    "follower.next == follower.match + 1",
    "follower.next = message.retry", "follower.next = follower.next - 1" },
  { "match = m.last_index", "match = last()" })
add("8.2 own_snapshot", "log_survives_restart",
  "entries go before the snapshot",
  { '  node:store("snapshot", new)\n', "",
    "  snapshot, state.base, state.log =",
    '  node:store("snapshot", new)\n  snapshot, state.base, state.log =' },
  { '  put("snap", s)\n', "", "  snap, state.log,",
    '  put("snap", s)\n  snap, state.log,' })
add("8.2 own_snapshot", "discard_log", "replaced entries stay on the disk",
  { "      node:store(index, nil)\n", "" },
  { "math.min(s.index, last()) do", "0 do" })
add("8.1 own_snapshot", "discard_log", "no snapshot is taken",
  { "if every and applied", "if false and applied" },
  { "if every and applied", "if false and applied" })
add("8.3 handed_on", "snapshot_holds_state", "a start does not load the values",
  { "\nrestore_snapshot()\n", "\nrestore_snapshot() data = {}\n" },
  { "state.base = copy(snap.kv)", "state.base = {}" })
add("8.4 handed_on", "send_snapshot", "the leader sends no snapshot",
  { "  if previous < state.base then\n    send(peer",
    "  previous = math.max(previous, state.base) if false then send(peer" },
  { "  if pr.next <= snap.index then",
    "  pr.next = math.max(pr.next, snap.index + 1) if false then",
    "pr.next - 1)\n    replicate(from)", "pr.next - 1)" })
add("8.6 below_base", "send_missing_entries", "an early append is rejected",
  { "if previous < state.base then --", "if false then --" },
  { "if m.prev_index < snap.index then", "if false then" })
add("8.6 below_base", "append_new_entries",
  "an early append is acknowledged, but not appended",
  { "match = state.base", "match = previous + #message.entries" },
  { "match = snap.index", "match = m.prev_index + #m.entries" })

add("9.2 too_soon", "commit_before_change", "a new leader changes at once",
  { "term_at(state.commit) == state.term", "true" },
  { " or term_at(state.commit) ~= state.term", "" })
add("9.2 too_soon", "one_change_at_a_time", "changes overlap",
  { "for index = state.commit + 1, last_index() do", "for index = 1, 0 do" },
  { "config_index > state.commit or ", "" })
add("9.2 lost_change", "answer_clients", "an overwritten change stays pending",
  { "local applied = 0", "local changing\nlocal applied = 0",
    "  for index = state.commit + 1, last_index() do",
    "  if changing then return false end\n"
      .. "  for index = state.commit + 1, last_index() do",
    "  waiting[last_index()] = request",
    "  changing = changing or voters\n  waiting[last_index()] = request",
    "    if waiting[applied] then",
    "    if entry_at(applied).voters then changing = false end\n"
      .. "    if waiting[applied] then" },
  { "local durable,", "local pending\nlocal durable,",
    "config_index > state.commit or ",
    "config_index > state.commit or pending and config_index < pending or ",
    "      e.voters = {}", "      e.voters, pending = {}, last() + 1" })
add("9.1 too_soon", "change_one_voter", "a voter is added twice",
  { "if voter ~= id then", 'if voter ~= id or verb == "add_voter" then' },
  { "if v ~= r.command[2] then",
    'if v ~= r.command[2] or op == "add_voter" then' })
add("9.4 who_counts", "commit_by_majority majority_elects", "all members count",
  { "  for _, id in ipairs(state.voters) do",
    "  for _, id in ipairs(everyone) do" },
  { "ipairs(voters) do if has(v)", "ipairs(everyone) do if has(v)" })
add("9.5 leader_leaves", "leave_when_removed", "a removal counts too early",
  { "  if not may_lead() then\n    return",
    "  if not contains(state.voters, node.id) then\n    return" },
  { " and state.commit >= config_index then return end", " then return end" })
add("9.5 leader_leaves", "leave_when_removed", "a removed leader stays",
  { "  if not may_lead() then\n    become_follower()",
    "  if false then\n    become_follower()" },
  { "config_index then step_down() end", "config_index then return end" })
add("9.5 leader_leaves", "leave_when_removed", "a removed member campaigns",
  { "  if not may_lead() then\n    return", "  if false then\n    return" },
  { "config_index then return end", "math.huge then return end" })
add("9.3 snapshot_voters", "latest_configuration",
  "a snapshot has the latest voters",
  { "voters = voters_at(applied)", "voters = state.voters" },
  { "(voters_at(applied))", "voters" })
add("9.3 too_soon", "latest_configuration", "a removed change stays in force",
  { "  state.voters = voters_at(last_index()) -- a change", "  -- a change" },
  { "  refresh()\n  local match", "  if select(2, voters_at(last())) >="
    .. " config_index then refresh() end\n  local match" })
add("9.3 snapshot_voters", "latest_configuration",
  "an installed snapshot does not set the voters",
  { "    restore_snapshot()\n",
    "    local old = state.voters restore_snapshot() state.voters = old\n" },
  { "snap.index\n    refresh()", "snap.index" })
add("9.5 who_counts", "grant_first_vote", "only a voter votes",
  { " and is_free", " and is_free and may_lead()" },
  { "    and fresh", "    and fresh and is_voter(node.id)" })

add("10.2 deposed", "only_leader_appends", "a deposed leader sends its batch",
  { '    if state.role == "leader" then\n      replicate()',
    "    if true then\n      replicate()" },
  { '  if state.role ~= "leader" then return end\n  flush()', "  flush()" })
add("10.2 own_copy", "log_survives_restart", "a batch counts before its sync",
  { "  node:sync() -- the leader's", "  -- the leader's" },
  { "return end\n  flush()\n", "return end\n  durable = last()\n" })
-- With a few seeds, its small batches exceed the bound on syncs too.
add("10.4 crowd", "send_entries_once share_syncs",
  "any answer frees a follower",
  { "message.match <= follower.match", "message.match < follower.match",
    "BATCH = 16", "BATCH = 1000", "  follower.is_busy = false\n",
    "  follower.is_busy = false\n"
      .. "  if follower.next <= last_index() then send_entries(from) end\n" },
  { "m.match <= pr.match", "false" })
add("10.1 crowd", "share_syncs", "each request is synced",
  { "= request\n", "= request node:sync()\n" },
  { "    push(e); refresh()", "    push(e); refresh(); flush()" })
add("10.3 crowd", "share_syncs send_entries_once", "no follower is busy",
  { " and not followers[peer].is_busy", "" },
  { "not progress[p].busy", "true" })
add("10.5 crowd", "share_syncs", "a follower syncs each entry",
  { "      append(entry)\n", "      append(entry) node:sync()\n" },
  { "then push(e) end", "then push(e); flush() end" })

return mistakes
