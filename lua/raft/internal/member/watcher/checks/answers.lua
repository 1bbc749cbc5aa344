-- SPDX-License-Identifier: MIT
--
-- answers.lua - warns of an answer that lacks its declared type (args.answer).
--
-- arguments/check.lua would be too lenient: it fills in defaults, drops nulls
-- and converts durations, but a client gets the answer as it is.

local answers = {}

local find, format = string.find, string.format

local function is_within(schema, number)
  return type(number) == "number" and number >= schema.min
    and number <= schema.max
end

local function is_whole(schema, value)
  return is_within(schema, value) and value % 1 == 0
end

-- Each returns whether a value fits, apart from the values within it.
local FITS = { number = is_within, whole = is_whole, duration = is_whole }

function FITS.any()
  return true
end

function FITS.boolean(_, value)
  return type(value) == "boolean"
end

function FITS.text(schema, value)
  return type(value) == "string" and is_within(schema, #value)
    and (not schema.pattern or find(value, schema.pattern))
end

function FITS.choice(schema, value)
  for _, choice in ipairs(schema.choices) do
    if choice == value then
      return true
    end
  end
  return false
end

function FITS.list(schema, _, keys)
  return keys and is_within(schema, #keys)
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

local function mismatch(watcher, schema, value)
  return format(": expected %s%s, got %s", schema.expected,
    schema.kind == "duration" and " in microseconds" or "",
    value == watcher.host.null and "null" or watcher.show(value))
end

-- Returns the first problem. It begins with its path: "[2].id: expected …".
local function problem_of(watcher, schema, value)
  local keys
  if value == nil and schema.is_optional
     or value == watcher.host.null and schema.is_nullable then
    return nil
  elseif type(value) == "table" and (schema.item or schema.fields) then
    keys = keys_of(watcher, value, schema.kind == "list")
  end
  if value == nil or not FITS[schema.kind](schema, value, keys) then
    return mismatch(watcher, schema, value)
  end
  for _, key in ipairs(keys or {}) do
    if schema.fields and not schema.fields[key] then
      return step_to(watcher, key) .. ": expected one of the fields "
        .. table.concat(schema.names, ", ")
    elseif schema.key and problem_of(watcher, schema.key, key) then
      return step_to(watcher, key) .. ": expected a key that is "
        .. schema.key.expected
    end
  end
  for _, key in ipairs(schema.names or keys or {}) do
    local inner = schema.item or schema.fields[key]
    local problem = problem_of(watcher, inner, value[key])
    if problem then
      return step_to(watcher, key) .. problem
    end
  end
end

local function check(watcher, call, schema)
  local answer = call.result
  if call.value[1] ~= call.name then -- inside "line.try"
    if answer.ticket then
      return
    end
    answer = answer.result
  end
  -- As the whole answer, nil and null are the same to a client.
  if (answer == nil or answer == watcher.host.null)
     and (schema.is_optional or schema.is_nullable) then
    return
  end
  local problem = problem_of(watcher, schema, answer)
  if problem then
    watcher:warn { kind = "answer", subject = call.name, text = format(
      "the %s %s breaks its declaration: answer%s", call.kind, call.name,
      problem) }
  end
end

---@param watcher raft.watcher.Watcher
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
