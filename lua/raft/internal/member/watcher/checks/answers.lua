-- SPDX-License-Identifier: MIT
--
-- answers.lua - warns of an answer that lacks its declared type (args.answer).
--
-- arguments/check.lua would be too lenient: it fills in defaults, drops nulls
-- and converts durations, but a client gets the answer as it is.

local answers = {}

local find, format = string.find, string.format

local function is_within(wanted, number)
  return type(number) == "number" and number >= wanted.min
    and number <= wanted.max
end

local function is_whole(wanted, value)
  return is_within(wanted, value) and value % 1 == 0
end

-- Each returns whether a value fits, apart from the values within it.
local FITS = { number = is_within, whole = is_whole, duration = is_whole }

function FITS.any()
  return true
end

function FITS.boolean(_, value)
  return type(value) == "boolean"
end

function FITS.text(wanted, value)
  return type(value) == "string" and is_within(wanted, #value)
    and (not wanted.pattern or find(value, wanted.pattern))
end

function FITS.choice(wanted, value)
  for _, choice in ipairs(wanted.choices) do
    if choice == value then
      return true
    end
  end
  return false
end

function FITS.list(wanted, _, keys)
  return keys and is_within(wanted, #keys)
end

FITS.map = FITS.list

function FITS.object(_, _, keys)
  return keys ~= nil
end

-- Returns the keys of a table in order, so that equal runs warn alike. Returns
-- nil if they are not those of a list, or of an object.
local function keys_of(watcher, value, is_list)
  local keys = {}
  for key in watcher.host.next, value do
    if is_list and value[#keys + 1] ~= nil then
      keys[#keys + 1] = #keys + 1
    elseif not is_list and type(key) == "string" then
      keys[#keys + 1] = key
    else
      return nil
    end
  end
  table.sort(keys)
  return keys
end

local function step_to(watcher, key)
  if type(key) == "string" and find(key, "^[%w_]+$") then
    return "." .. key
  end
  return "[" .. watcher.show(key) .. "]"
end

local function mismatch(watcher, wanted, value)
  return format(": expected %s%s, got %s", wanted.expected,
    wanted.kind == "duration" and " in microseconds" or "",
    value == watcher.host.null and "null" or watcher.show(value))
end

-- Returns the first problem. It begins with its path: "[2].id: expected …".
local function problem_of(watcher, wanted, value)
  local keys
  if value == nil and wanted.is_optional
     or value == watcher.host.null and wanted.is_nullable then
    return nil
  elseif type(value) == "table" and (wanted.item or wanted.fields) then
    keys = keys_of(watcher, value, wanted.kind == "list")
  end
  if value == nil or not FITS[wanted.kind](wanted, value, keys) then
    return mismatch(watcher, wanted, value)
  end
  for _, key in ipairs(keys or {}) do
    if wanted.fields and not wanted.fields[key] then
      return step_to(watcher, key) .. ": expected one of the fields "
        .. table.concat(wanted.names, ", ")
    elseif wanted.key and problem_of(watcher, wanted.key, key) then
      return step_to(watcher, key) .. ": expected a key that is "
        .. wanted.key.expected
    end
  end
  for _, key in ipairs(wanted.names or keys or {}) do
    local inner = wanted.item or wanted.fields[key]
    local problem = problem_of(watcher, inner, value[key])
    if problem then
      return step_to(watcher, key) .. problem
    end
  end
end

local function check(watcher, call, wanted)
  local answer = call.result
  if call.value[1] ~= call.name then -- inside "line.try"
    if answer.ticket then
      return
    end
    answer = answer.result
  end
  -- As the whole answer, nil and null are the same to a client.
  if (answer == nil or answer == watcher.host.null)
     and (wanted.is_optional or wanted.is_nullable) then
    return
  end
  local problem = problem_of(watcher, wanted, answer)
  if problem then
    watcher:warn { kind = "answer", subject = call.name, text = format(
      "the %s %s breaks its declaration: answer%s", call.kind, call.name,
      problem) }
  end
end

---@param watcher raft.watch.Watcher
---@return table check
function answers.new(watcher)
  local declared = watcher.library and watcher.library.running.declared
  if not (declared and declared.has_answers) then
    return {}
  end
  local all = declared.of(watcher.class)
  local function after(_, call)
    local list = call.ok and call.name and all[call.kind][call.name]
    if list and list.answer then
      check(watcher, call, list.answer)
    end
  end
  return { after = after }
end

return answers
