-- SPDX-License-Identifier: MIT
--
-- explain.lua - describes an anomaly of transactions in sentences.

local collect = require "raft.internal.checker.transactions.collect"
local json = require "raft.internal.support.json"
local schedule = require "raft.internal.checker.transactions.schedule"

---@class AnomalyExample
---@field name string such as "G-single"
---@field meaning string
---@field transactions { name: string, number: integer, steps: string[],
--- about: string }[] 'number' is that of the operation in the history
---@field cycle { kind: string, key: string? }[]? edge N leads from transaction
--- N to the next one
---@field sentences string[]
---@field premises string[]? for registers: the orders that were inferred
---@field others table[]? further transactions, which the premises name

local explain = {}

local ELEMENTS = 8 -- how many elements at the end of a list are shown
local STEPS = 20 -- how many steps of a transaction are shown
local EDGES = 20 -- how many edges of a cycle are shown as text

-- The meaning of each anomaly, and the sentence for one that is no cycle.
local TEXTS = {
  ["lost-append"] = { "an acknowledged append is lost",
    "$other appended $element to key $key, and was acknowledged. The final read"
    .. " $txn lacks it. Lost appends in all: $count." },
  ["unwritten-element"] = { "a read has an element that nobody appended",
    "$txn read $element in key $key, which no transaction appended there." },
  ["duplicate-elements"] = { "an append was applied twice",
    "$other appended $element to key $key once, but $txn read it twice." },
  internal = { "a transaction does not see its own appends",
    "A read of key $key in $txn does not end with exactly the elements that"
    .. " $txn had appended by then." },
  ["torn-appends"] = { "the appends of one transaction are out of order",
    "$txn read $element in key $key, but not before it the element that $other"
    .. " had appended first." },
  G1a = { "aborted read",
    "$txn read $element in key $key, but $other, which appended it, failed." },
  G1b = { "intermediate read",
    "$txn read key $key up to $element, which is not the last element that"
    .. " $other appended there." },
  ["incompatible-order"] = { "two reads disagree on the order of a list",
    "In key $key, $txn read $element where $other read $other_element." },
  ["lost-update"] = { "two transactions changed the same version",
    "$other and $txn read the same version of key $key, and both appended to"
    .. " it. So one of them missed the other's append." },
  ["fuzzy-read"] = { "non-repeatable read",
    "$txn read key $key twice, and saw different appends of others." },
  G0 = { "a cycle of writes" },
  G1c = { "a cycle of writes and of reads that saw them" },
  ["G-single"] = { "a cycle in which one read misses a write, as in read skew"
    .. " or a stale read" },
  ["G-nonadjacent"] = { "a cycle in which several reads miss writes, as in a"
    .. " long fork" },
  ["G2-item"] = { "a cycle in which two reads in a row miss writes, as in write"
    .. " skew" },
}

local REASONS = {
  ww = "$to appended $next to key $key after $from appended $last",
  wr = "$to read key $key up to $last, which $from appended",
  rw = "$from read key $key without $next, which $to appended",
  realtime = "$from ended before $to began",
  process = "one process ran $from and then $to",
}

local REGISTER_TEXTS = {
  ["lost-write"] = { "an acknowledged write is lost",
    "$other wrote $element to key $key, and was acknowledged. The final read"
    .. " $txn shows an older value." },
  ["unwritten-element"] = { "a read has a value that nobody wrote",
    "$txn read $element in key $key, which no transaction wrote there. A key"
    .. " must read as null until it is written. For another initial value in"
    .. " luaraft check, give --model rw-register --initial $element." },
  internal = { "a transaction does not see its own writes",
    "A read of key $key in $txn does not fit what $txn had written by then." },
  G1a = { TEXTS.G1a[1],
    "$txn read $element in key $key, but $other, which wrote it, failed." },
  G1b = { TEXTS.G1b[1],
    "$txn read $element in key $key, which $other wrote and then replaced." },
  ["lost-update"] = { TEXTS["lost-update"][1],
    "$other and $txn read the same value of key $key, and both replaced it." },
  ["fuzzy-read"] = { TEXTS["fuzzy-read"][1],
    "$txn read key $key twice, and saw different values." },
}

local REGISTER_REASONS = {
  ww = "$to wrote $next to key $key after $from wrote $last",
  wr = "$to read $last in key $key, which $from wrote",
  rw = "$from read $last in key $key, which is older than $to's $next",
}

local OUTCOMES = { ok = "committed", fail = "failed", info = "outcome unknown" }

local function name_of(id)
  return ("T%d"):format(id)
end

local function list_text(list)
  local parts = {}
  if #list > ELEMENTS then
    parts[1] = "…"
  end
  for i = math.max(1, #list - ELEMENTS + 1), #list do
    parts[#parts + 1] = json.encode(list[i])
  end
  return "[" .. table.concat(parts, " ") .. "]"
end

local function step_text(txn, step, is_register)
  local key = json.encode(step[2])
  if step[1] == "append" then
    return ("append %s to key %s"):format(json.encode(step[3]), key)
  elseif step[1] == "w" then
    return ("write %s to key %s"):format(json.encode(step[3]), key)
  elseif txn.outcome == "ok" and is_register then
    return ("read key %s: %s"):format(key, json.encode(step[3]))
  elseif txn.outcome == "ok" then
    return ("read key %s: %s"):format(key, list_text(collect.list_of(step)))
  end
  return "read key " .. key
end

-- Of a long transaction, only steps on the anomaly's keys (a set) are shown.
local function describe(all, txn, keys)
  local steps = {}
  for _, step in ipairs(txn.steps) do
    if #txn.steps <= STEPS or keys[step[2]] and #steps < STEPS then
      steps[#steps + 1] = step_text(txn, step, all.has_registers)
    end
  end
  if #steps < #txn.steps then
    steps[#steps + 1] = ("… %d other steps"):format(#txn.steps - #steps)
  end
  local operation = all.history:operation(txn.id)
  local about = ("process %s, %s"):format(json.encode(txn.process),
    OUTCOMES[txn.outcome])
  if operation.line then
    about = ("%s, line %d"):format(about, operation.line)
  elseif operation.call_time then
    about = ("%s, began at %.3f s"):format(about, operation.call_time / 1e6)
  end
  return { name = name_of(txn.id), number = txn.id, steps = steps,
    about = about }
end

---@param all Collected
---@param name string
---@param finding AnomalyFinding
---@return AnomalyExample
function explain.finding(all, name, finding)
  local txn, other = finding.txn, finding.other or finding.txn
  local text = (all.has_registers and REGISTER_TEXTS or TEXTS)[name]
  local sentence = text[2]:gsub("%$([%l_]+)", { txn = name_of(txn.id),
    other = name_of(other.id), key = json.encode(finding.key.name),
    element = json.encode(finding.element), count = finding.count,
    other_element = json.encode(finding.other_element) })
  local keys = { [finding.key.name] = true }
  local transactions = { describe(all, other, keys) }
  if other ~= txn then
    transactions[2] = describe(all, txn, keys)
  end
  return { name = name, meaning = text[1], transactions = transactions,
    sentences = { sentence } }
end

-- Returns the element of the transaction edge.to that follows the first
-- edge.count elements of the key.
local function next_element(edge)
  local order = edge.order
  if edge.count < #order.elements then
    return order.elements[edge.count + 1]
  end
  for _, element in ipairs(order.key.appends) do
    if order.key.writer[element].id == edge.to and not order.seen[element] then
      return element
    end
  end
end

-- Returns the two values that an edge is about.
local function values_of(all, edge)
  if not all.has_registers then
    return edge.order.elements[edge.count], next_element(edge)
  end
  local written
  for _, step in ipairs(all.txns[edge.to].steps) do
    if step[1] == "w" and step[2] == edge.order.key.name then
      written = step[3]
    end
  end
  return edge.order.value, written
end

-- Says why two writes to a register must have this order.
local function choice_text(choice)
  local first, second, path = choice.first, choice.second, choice.path
  local claim = ("In key %s, %s's %s is older than %s's %s, because "):format(
    json.encode(first.key.name), name_of(first.writer),
    json.encode(first.value), name_of(second.writer), json.encode(second.value))
  if choice.cases then
    return claim .. "otherwise each order of the other writes here has a cycle."
  end
  local names, ending = {}, "."
  for i = 2, #path do
    names[i - 1] = name_of(path[i])
  end
  if path[#path] ~= second.writer then
    ending = (", which read %s."):format(json.encode(second.value))
  end
  return ("%s%s comes before %s%s"):format(claim, name_of(path[1]),
    table.concat(names, ", and so before "), ending)
end

-- Returns what a cycle takes for granted, as sentences, and the ids of all
-- transactions of the proof, those of the cycle first. Adds to the set 'keys'.
local function premises_of(all, cycle, keys)
  local choices, sentences, ids, is_listed = {}, {}, {}, {}
  local function add(id)
    if not is_listed[id] then
      ids[#ids + 1], is_listed[id] = id, true
    end
  end
  for _, edge in ipairs(cycle) do
    add(edge.from)
    if edge.order then
      keys[edge.order.key.name], choices[#choices + 1] = true, edge.order.choice
    end
  end
  for i, choice in ipairs(schedule.closure(choices, "needs")) do
    sentences[i] = choice_text(choice)
  end
  for _, choice in ipairs(schedule.closure(choices, "needs", "cases")) do
    keys[choice.first.key.name] = true
    add(choice.first.writer)
    add(choice.second.writer)
    for _, id in ipairs(choice.path or {}) do
      add(id)
    end
  end
  for _, id in ipairs(ids) do
    local seen_by = all.txns[id].seen_by
    if seen_by then
      add(seen_by)
      table.insert(sentences, ("%s committed, because %s read a value of it.")
        :format(name_of(id), name_of(seen_by)))
    end
  end
  return sentences, ids
end

---@param all Collected
---@param name string
---@param cycle CycleEdge[]
---@return AnomalyExample
function explain.cycle(all, name, cycle)
  local stem = name:gsub("%-realtime$", ""):gsub("%-process$", "")
  local example = { name = name, meaning = TEXTS[stem][1], transactions = {},
    cycle = {}, sentences = {} }
  local keys = {}
  local premises, ids = premises_of(all, cycle, keys)
  if premises[1] then
    example.premises, example.others = premises, {}
    for i = #cycle + 1, #ids do
      example.others[i - #cycle] = describe(all, all.txns[ids[i]], keys)
    end
  end
  for i, edge in ipairs(cycle) do
    local words = { from = name_of(edge.from), to = name_of(edge.to) }
    if edge.order then
      words.key = json.encode(edge.order.key.name)
      local last, following = values_of(all, edge)
      words.last, words.next = json.encode(last), json.encode(following)
    end
    example.transactions[i] = describe(all, all.txns[edge.from], keys)
    example.cycle[i] = { kind = edge.kind, key = words.key }
    example.sentences[i] = ("$from comes before $to, because "
      .. (all.has_registers and REGISTER_REASONS[edge.kind]
        or REASONS[edge.kind]) .. "."):gsub("%$(%l+)", words)
  end
  table.insert(example.sentences, ("So %s comes before itself, which is"
    .. " impossible."):format(name_of(cycle[1].from)))
  return example
end

local function txn_text(txn)
  return ("%s (%s): %s"):format(txn.name, txn.about,
    table.concat(txn.steps, "; "))
end

local function add_paragraph(lines, items, text_of)
  for i = 1, math.min(#items, EDGES) do
    lines[#lines + 1] = (i == 1 and "\n  " or "  ") .. text_of(items[i])
  end
  if #items > EDGES then
    lines[#lines + 1] = ("  … %d more"):format(#items - EDGES)
  end
end

local function example_text(example)
  local lines = { ("%s: %s\n"):format(example.name, example.meaning) }
  for i = 1, math.min(#example.transactions, EDGES) do
    lines[#lines + 1] = "  " .. txn_text(example.transactions[i])
  end
  lines[#lines + 1] = ""
  for i, sentence in ipairs(example.sentences) do
    if i <= EDGES or i == #example.sentences then
      lines[#lines + 1] = "  " .. sentence
    elseif i == EDGES + 1 then
      lines[#lines + 1] = ("  … %d more"):format(#example.sentences - i)
    end
  end
  if example.premises then
    lines[#lines + 1] = "\n  The cycle rests on what this level implies:"
    add_paragraph(lines, example.premises, tostring)
    add_paragraph(lines, example.others, txn_text)
  end
  return table.concat(lines, "\n")
end

--- Shows examples as text, without a newline at the end.
---@param examples AnomalyExample[]
---@return string
function explain.text(examples)
  local parts = {}
  for i, example in ipairs(examples) do
    parts[i] = example_text(example)
  end
  return table.concat(parts, "\n\n")
end

return explain
