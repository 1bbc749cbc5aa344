-- SPDX-License-Identifier: MIT
--
-- mirror.lua - client:mirror: a copy of the store's keys with a prefix, or of a
-- collection. The other sides are services/store/mirror.lua and
-- records/mirror.lua. raft.plain runs this code too.
--
-- Rule: what arrives is kept apart until the answers add up to the
--       present state. Only then does the program's view change, all at once.

local messages = require("raft.internal.support.messages")
local options = require("raft.internal.support.options")
local printable = require("raft.internal.support.printable")
local records = require("raft.internal.client.common.records")
local shield = require("raft.internal.client.common.shield")
local steps = require("raft.internal.client.common.steps")
local tables = require("raft.internal.support.tables")

local mirror = {}

---@class raft.client.MirrorOptions
---@field timeout string? the timeout of each request, on top of its wait;
--- default: the client's
---@field on_contact fun(has_contact: boolean, message: string?, code: string?)?
--- is called when the mirror loses the cluster, and when it finds it again.
--- See docs/reference/reads.md#outages
---@field read string? with "stale", the first copy of a collection needs no
--- leader, and may be old; default "follower"
---@field refresh string? an idle mirror asks again after this time, so its age
--- reaches twice as much; default: at most 30 s

---@class raft.client.MirrorItem
---@field value any the key's value
---@field revision integer the revision of its last change
---@field lease string? the id of the lease with which the key ends

--- Gets all items by key, and the changed ones; false stands for a deletion.
---@alias raft.client.OnMirror fun(items: table<string, raft.client.MirrorItem>,
--- changes: table<string, raft.client.MirrorItem|false>)

local MIRROR = {
  on_contact = { "function" },
  read = { "one_of", words = { "follower", "stale" } },
  refresh = { "duration", min = 1000 },
  timeout = { "duration", min = 1 },
}
local SOURCE = { collection = { "string", required = true } }

local SCALE_MAX = 8 -- then an answer has about 1 MB
-- A warning needs both, since neither an outage nor a burst deserves one.
local WARNING_US, WARNING_SETBACKS = 10 * 1000 * 1000, 8

---@class raft.client.Mirror
---@field query_of fun(cursor: table?, scale: integer?): table
---@field unsupported string the message for a machine without that query
---@field view table<string, table> items by key, or records by row
---@field tree raft.client.Tree? of a collection
---@field changes table<string, table|false> not yet in view
---@field removals table[] the same
---@field cursor table?
---@field is_behind boolean more answers must come before the view may change
---@field as_of number the view has all commands that were answered before then
---@field shown { cursor: table, as_of: number }? what the program has seen
---@field lag { since: number, setbacks: integer }? since it last caught up
---@field has_warned boolean?

-- Forgets all but a shown view, whose keys are deleted unless they come again.
local function start_over(self)
  self.cursor, self.is_behind, self.changes, self.removals = nil, true, {}, {}
  if self.tree and not self.shown then
    self.view, self.tree = {}, records.new()
  end
  for key in pairs(self.view) do
    self.changes[key] = false
  end
end

-- Items are compared whole, since a revision can come again after a restore.
local function put(self, key, item)
  if tables.equal(item, self.view[key] or false) then
    self.changes[key] = nil
  else
    self.changes[key] = item
  end
end

local function note(self, list)
  for _, one in ipairs(list) do
    put(self, one.key, one.value ~= nil
      and { value = one.value, revision = one.revision, lease = one.lease })
  end
end

local function note_answer(self, answer)
  if self.tree and not self.shown then
    records.add_first(self.tree, self.view, answer)
  elseif self.tree then
    for i, row in ipairs(answer.rows) do
      put(self, row, answer.records[i])
    end
  else
    note(self, answer.events)
    note(self, answer.items)
    for _, removal in ipairs(answer.removals) do
      self.removals[#self.removals + 1] = removal
    end
  end
  self.cursor, self.is_behind = answer.cursor, answer.more
end

-- Deletes the keys that have ended in the store, although their events are
-- still to come.
local function apply_removals(self)
  local leases, prefixes = {}, {}
  for _, removal in ipairs(self.removals) do
    if removal.lease then
      leases[removal.lease] = true
    else
      prefixes[#prefixes + 1] = removal
    end
  end
  local function has_ended(key, item)
    for _, removal in ipairs(prefixes) do
      if item.revision < removal.revision
         and key:sub(1, #removal.prefix) == removal.prefix then
        return true
      end
    end
    return leases[item.lease or false]
  end
  for key, item in pairs(self.changes) do
    if item and has_ended(key, item) then
      put(self, key, false)
    end
  end
  for key, item in pairs(self.view) do
    if self.changes[key] == nil and has_ended(key, item) then
      self.changes[key] = false
    end
  end
end

-- Returns the changes for the program. No other coroutine sees half of them.
local change_view = shield.wrap(function(self, fields)
  local changes = self.changes
  local list = self.tree
    and records.apply(self.tree, self.view, changes, fields)
  for key, item in pairs(changes) do
    self.view[key] = item or nil
  end
  return list or changes
end)

local function show(self, answer, as_of, fn)
  if self.removals[1] then
    apply_removals(self)
  end
  local changes
  if self.tree and not self.shown then
    changes = records.end_first(self.tree, self.view)
  else
    changes = change_view(self, answer.key)
  end
  self.changes, self.removals, self.lag = {}, {}, nil
  self.as_of = math.max(self.as_of, as_of)
  if next(changes) ~= nil or not self.shown then
    fn(self.tree and self.tree.all or self.view, changes)
  end
  self.shown = { cursor = answer.cursor, as_of = as_of }
end

-- Returns whether changes have filled an answer, so that no listing advanced.
local function is_full(answer, old)
  local new = answer.cursor
  return answer.more and old ~= nil and new.is_listed == old.is_listed
    and new.row == old.row and new.key == old.key and new.removal == old.removal
end

-- A setback is a full answer, or a lost position.
local function note_setback(self, now, subject)
  local lag = self.lag or { since = now, setbacks = 0 }
  self.lag, lag.setbacks = lag, lag.setbacks + 1
  if lag.setbacks >= WARNING_SETBACKS and now - lag.since >= WARNING_US
     and not self.has_warned then
    self.has_warned = true
    io.stderr:write(('luaraft: the mirror of "%s" cannot keep up with the'
      .. " writes; mirror:age() says how old its copy can be\n")
      :format(printable.line(subject)))
  end
end

-- Only the first copy may come from stale reads. Later ones could go back to an
-- earlier state, and could not wait for a change.
--
-- Answers double while they are full and quick. A failure resets their scale,
-- since their size may be its cause. A scale that the machine has rejected is
-- not tried again. The library of 1.4.0 ignores the scale.
local function follow(self, task, o, fn)
  local ask, scale, sent = steps.new_asker(task, o), nil, 0
  local scale_max = SCALE_MAX
  local function query(has_failed)
    if has_failed then
      scale = nil
    end
    sent = task:now()
    return self.query_of(self.cursor, self.cursor and scale)
  end
  start_over(self)
  while true do
    local ok, answer, code, detail = ask(query, not self.is_behind)
    if code == "position_lost" then
      note_setback(self, task:now(), o.subject)
      start_over(self)
    elseif not ok and scale and not task:is_over() then
      scale, scale_max = nil, math.floor(scale / 2)
    elseif not ok and o.read == "stale" then
      o.read = nil -- the member may lack the upgrade that allows this mirror
    elseif code == "apply_failed"
       or ok and not (type(answer) == "table" and answer.cursor) then
      return nil, self.unsupported, "unsupported"
    elseif not ok then
      return nil, answer, code, detail
    else
      if is_full(answer, self.cursor) then
        note_setback(self, task:now(), o.subject)
        if scale_max > 1
           and task:now() - sent
             < (o.timeout or task.client.timeout_us) / 2 then
          scale = math.min((scale or 1) * 2, scale_max)
        end
      end
      note_answer(self, answer)
      if not (answer.more or task:is_over()) then
        show(self, answer, o.read == "stale" and -math.huge or sent, fn)
        o.read = nil
      end
    end
  end
end

---@return table
local function new(prefix)
  if type(prefix) == "string" then
    return { view = {}, as_of = -math.huge,
      query_of = function(...) return { "mirror", prefix, ... } end,
      unsupported = "expected a store that can be mirrored; luaraft upgrade"
        .. " gives a service the installed library" }
  end
  local name = options.check("client:mirror", prefix, SOURCE, 3).collection
  return { view = {}, as_of = -math.huge, tree = records.new(),
    query_of = function(...) return { name .. ".mirror", ... } end,
    unsupported = "expected a service whose collection " .. name
      .. " has mirror = true" }
end

--- Checks the arguments of client:mirror, and returns the steps of that call.
---@param prefix string|{ collection: string }
---@param opts raft.client.MirrorOptions|raft.client.OnMirror|nil
---@param fn function?
---@return fun(task: raft.client.Steps): nil, string, string, table?
---@return raft.client.Report
---@return raft.client.Mirror
function mirror.steps(prefix, opts, fn)
  if fn == nil and type(opts) == "function" then
    opts, fn = nil, opts
  end
  if type(prefix) ~= "string" and type(prefix) ~= "table" then
    error("client:mirror: " .. select(2, messages.expected("a prefix", prefix)),
      3)
  elseif type(fn) ~= "function" then
    error("client:mirror: " .. select(2, messages.expected("a function", fn)),
      3)
  end
  local o = options.check("client:mirror", opts --[[@as table?]], MIRROR, 2)
  local self = new(prefix)
  o.subject = type(prefix) == "table" and prefix.collection or prefix
  if o.read == "stale" and not self.tree then
    error('client:mirror: read = "stale": expected a collection, got a prefix',
      3)
  end
  return function(task)
    return follow(self, task, o, fn)
  end, steps.new_report("client:mirror", o), self
end

return mirror
