-- SPDX-License-Identifier: MIT
--
-- copies.lua - warns of a change to a copy from a compact map that goes nowhere
-- (bindings/machine/compact/copies.h). From semantics 10 on, rollback fails
-- most such calls (call/lost_changes.h), and a call that has failed is skipped.
--
-- A change is lost if the map still has the field's old value, and no table
-- around the field is in the answer, in the plain state, or among the values
-- written to compact maps, which include the events. Tables are known
-- by their contents, because most of these are copies again.
--
-- No hook sees whether the call has read its change, as in a sorted scratch
-- copy. So a loss is a guess unless the source shows that nothing reads it.

local Survey = require "raft.internal.member.watcher.checks.survey"
local loading = require "raft.machine.loading"

local copies = {}

local STEPS = 1000000 -- for a fingerprint; more than any listed copy has

local function decode(host, bytes)
  return (select(2, host.decode(bytes)))
end

local function is_same(host, a, b)
  return rawequal(a, b)
    or host.fingerprint(a, STEPS) == host.fingerprint(b, STEPS)
end

-- Adds all tables within a value, and their fingerprints, to the set 'used'.
-- Most states have an empty table, which proves nothing.
local function add_tables(host, used, value, is_state)
  local open = { { value } }
  while open[1] do
    for _, t in host.next, table.remove(open) do
      if type(t) == "table" and not used[t] then
        open[#open + 1], used[t] = t, true
        if not is_state or host.next(t) ~= nil then
          used[host.fingerprint(t, STEPS) or t] = true
        end
      end
    end
  end
end

local function is_used(host, used, t)
  local fingerprint = host.fingerprint(t, STEPS)
  if not fingerprint or used[t] or used[fingerprint] then
    return true
  end
  local is_value, bytes = host.encode(t) -- which makes 1 of 1.0
  return is_value and used[host.fingerprint(decode(host, bytes), STEPS)]
end

-- Returns the least path of a field whose change is lost. 'old' is what was
-- read, and 'stored' is what the map has now.
local function lost_field(watcher, used, copy, old, stored)
  local host, least = watcher.host, nil
  if type(stored) ~= "table" or is_same(host, copy, old)
     or is_same(host, copy, stored) or is_used(host, used, copy) then
    return nil
  end
  for _, fields in ipairs { copy, old } do
    for key in host.next, fields do
      local new, path = rawget(copy, key), nil
      if type(new) == "userdata" and old[key] == nil then
        new = nil -- raft.records does not store a null
      end
      if type(new) == "table" and type(old[key]) == "table" then
        if rawequal(fields, copy) then -- both loops meet this key
          path = lost_field(watcher, used, new, old[key], stored[key])
        end
      elseif not is_same(host, new, old[key])
         and is_same(host, stored[key], old[key]) then
        path = ""
      end
      if path and type(key) == "string" then
        path = "." .. key .. path
      elseif path then
        path = "[" .. watcher.show(key) .. "]" .. path
      end
      if path and (not least or path < least) then
        least = path
      end
    end
  end
  return least
end

-- Returns the items whose copy has a lost change, and sets their 'path'.
local function with_losses(watcher, used, items)
  local matches = {}
  for _, item in ipairs(items) do
    item.path = item.copy and lost_field(watcher, used, item.copy,
      decode(watcher.host, item.bytes), item.map[item.key])
    if item.path then
      matches[#matches + 1] = item
    end
  end
  return matches
end

local CULPRITS = { command = "a command", tick = "a timer",
  upgrade = "migrate" }

-- Returns the unread stores of the user's files, each with its 'place'.
local function find_stores()
  local matches, links = {}, debug.getregistry()["raft.links"]
  local stores = require "raft.machine.syntax.stores"
  for name, source in next, links and links.loader.sources or {} do
    local syntax = not string.find(name, "^raft%.")
      and require("raft.machine.syntax.parser").read(source)
    local file = string.sub(loading.chunk_of(links.loader, name), 2)
    for _, store in ipairs(syntax and stores.unread(syntax) or {}) do
      matches[#matches + 1] = { name = store.name,
        place = string.format(" %s:%d,", file, store.line) }
    end
  end
  return matches
end

-- Returns whether an unread store has changed this field of this copy.
local function is_certain(unread, item)
  local places = item.traceback .. ","
  for _, store in ipairs(unread) do
    if string.find(places, store.place, 1, true) and (not store.name
       or string.find(item.path .. ".", "%." .. store.name .. "[.[]")) then
      return true
    end
  end
  return false
end

local function warn(watcher, call, items, unread)
  local is_told = {}
  for _, item in ipairs(items) do
    if not is_told[item.traceback] then
      is_told[item.traceback] = true
      watcher:warn { kind = "lost_write", file = item.file, line = item.line,
        traceback = item.traceback, subject = item.traceback,
        is_once = call.kind == "upgrade",
        is_guess = not is_certain(unread, item),
        text = string.format("%s got a copy of a stored value here, changed"
          .. " copy%s, and never stored the copy",
          call.name and "the command " .. call.name or CULPRITS[call.kind],
          item.path) }
    end
  end
end

---@param watcher raft.watcher.Watcher
---@return table check
function copies.new(watcher)
  local host, survey, unread = watcher.host, Survey.new(watcher), nil
  local function after(instance, call)
    local items, has_raised = host.take_copies()
    -- Whoever refuses, also by the answer false, means to drop the changes.
    if not items or has_raised or call.result == false then
      return
    end
    local used = {}
    add_tables(host, used, call.result)
    for _, item in ipairs(items) do
      if not item.copy then
        local written = decode(host, item.bytes)
        add_tables(host, used, written)
        written.id = nil -- raft.records numbers a copy that has no id
        used[host.fingerprint(written, STEPS) or written] = true
      end
    end
    items = with_losses(watcher, used, items)
    if items[1] and survey:take(call.handler or call.kind, instance) then
      add_tables(host, used, instance, true)
      items = with_losses(watcher, used, items)
      if items[1] then
        unread = unread or find_stores()
        warn(watcher, call, items, unread)
      end
    end
  end
  return { after = after, replaced = after }
end

return copies
