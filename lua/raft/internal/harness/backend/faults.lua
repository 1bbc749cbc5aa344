-- SPDX-License-Identifier: MIT
--
-- faults.lua - the table of faults: one row for each fault or request that a
-- test can aim at a cluster.
--
-- A row may describe three things of the same name: an action of back ends,
-- which is also a row of the simulator's schedules; a method of a scenario's
-- cluster; and a nemesis. Times in actions are microseconds. A side is a member
-- or a list of members, in which 0 means all clients.

---@class FaultRow
---@field name string
---@field kind string? set in the rows of 'kinds'
---@field on table<BackendKind, true> the back ends that have it; default: all
---@field refusal string? what the others say, instead of their usual message
---@field action string? the action's arguments, see schedule/rows.lua
---@field call string? the arguments of the cluster's method
---@field effect StepEffect? how to tell that the cluster's method has done
--- something; the cluster refuses to have a fault method without it
---@field switch string[]? a method of the cluster, and its boolean option that
--- calls the action with "on" or "off". cluster:heal_all switches it off
---@field is_off (fun(value: any): boolean)? whether the action ends the fault
---@field is_harmless true? it is no fault, or only ends one
---@field sentence string? for reports; takes the member, or the two sides
---@field nemesis true? raft.nemesis has a function of this name
---@field like string? the nemesis that needs the same as the cluster's method
---@field kinds table<string, FaultRow>? what differs for the nemesis's kinds
---@field members integer? the smallest cluster in which the nemesis cuts off a
--- member, and leaves a majority intact
---@field voters integer? the same, without spares
---@field spares integer?
---@field needs FaultNeed|false|nil what another service needs for it
---@field needs_packets true? members of luaraft need namespaces for it too

--- scenario/steps.lua names each line of a script that has had no effect.
---@class StepEffect
---@field process string? it starts, stops or resumes a process; what to say if
--- it has not
---@field link string? it begins this lasting fault on links, or ends it
---@field has_value true? its third argument says which of the two it does
---@field options table<string, string>? the lasting fault of each option
---@field ends table<string, true>? it ends the lasting faults of these verbs
---@field result true? it returns nil and a message if it has done nothing
---@field label string? as for a lasting fault

---@class LastingFault
---@field missed string? what to say if the back end has counted no hit of it
--- (core/base/hit.h); nil: it takes effect by itself
---@field ended_by string? the first of heal and heal_all that ends it
---@field label string? its name in summaries, if results have no counter for it
---@field counter string? the counter that only some back ends have

--- "network" needs namespaces of the host; "cuts" and "resets" need those, or a
--- proxy. "disk", "damage" and "clock" need a supervisor. "appoint",
--- "add_member" and "actions" are fields of the driver.
--- See chaos/external/support.lua.
---@alias FaultNeed "network"|"cuts"|"resets"|"disk"|"damage"|"clock"|"appoint"
---| "add_member"|"actions"

local ALL = { simulator = true, program = true, processes = true,
              service = true }
local SIMULATED = { simulator = true, program = true }
local SIMULATOR = { simulator = true }
local REAL = { processes = true, service = true }
local LUARAFT = { simulator = true, processes = true }
local NO_PROGRAM = { simulator = true, processes = true, service = true }
local NO_SERVICE = { simulator = true, program = true, processes = true }

local NO_MESSAGE = "no message has used the link"

local function rate(done, counter, label)
  return { missed = "no message was " .. done, ended_by = "heal_all",
    counter = counter, label = label }
end

---@type table<string, LastingFault>
local LASTING = {
  cut = { missed = NO_MESSAGE, ended_by = "heal" },
  slow_link = { missed = NO_MESSAGE, ended_by = "heal" },
  reset = { missed = "no connection was open" },
  loss = rate("lost", "lost", "lossy_networks"),
  duplicate = rate("duplicated", "duplicated", "duplicating_networks"),
  reorder = rate("held back", "reordered", "reordering_networks"),
  corrupt = rate("corrupted", "corrupted", "corrupting_networks"),
  tail = rate("delayed", "tails", "networks_with_tails"),
  reorder_by = { ended_by = "heal_all" }, tail_by = { ended_by = "heal_all" },
  delay = { ended_by = "heal_all", label = "network_delays" },
  bandwidth = { ended_by = "heal_all", label = "bandwidth_limits" },
  slow = { missed = "the member has synced nothing", ended_by = "heal_all" },
  full = { missed = "the disk has refused no write", ended_by = "heal_all" },
  fail = { missed = "no write or sync has failed", ended_by = "heal_all" },
  lies = { missed = "the member has synced nothing", ended_by = "heal_all",
    label = "lying_disks" },
  machine = { missed = "no call into the machine has failed",
    ended_by = "heal_all" },
  stalls = { missed = "the machine was not called", ended_by = "heal_all",
    label = "stalled_machines" },
  memory = { ended_by = "heal_all" },
  jump = {}, skew = {}, drift = { ended_by = "heal_all" },
}

-- Returns the effect of a method whose options have their faults' names.
local function options(names)
  local kinds = {}
  for name in names:gmatch "%S+" do
    kinds[name] = name
  end
  return { options = kinds }
end

local ENDS_PROCESS = { process = "met nothing: the process was not running" }
local CUTS, RESULT = { link = "cut" }, { result = true }

-- `luaraft chaos --faults` lists the nemeses in this order.
local ROWS = {
  -- ---- processes ------------------------------------------------------------
  { name = "start", action = "member", call = "member", is_harmless = true,
    sentence = "%d starts and reads its disk",
    effect = { process = "has started nothing" } },
  { name = "restart", call = "member",
    effect = { process = "restarted nothing, since it leaves a running member"
      .. " alone; call cluster:kill or cluster:crash first" } },
  { name = "kill", action = "member", call = "member", nemesis = true,
    sentence = "The process of %d is killed; its disk loses nothing",
    effect = ENDS_PROCESS },
  { name = "pause", action = "member", call = "member", nemesis = true,
    sentence = "%d is paused: its messages wait, and it notices nothing",
    effect = { process = "met nothing: the process was stopped or paused" } },
  { name = "resume", action = "member", call = "member", is_harmless = true,
    sentence = "%d continues where it was paused",
    effect = { process = "found no paused process" } },

  -- ---- network --------------------------------------------------------------
  { name = "cut", action = "side side", call = "side side", like = "partition",
    sentence = "Messages from %s to %s are lost from now on", effect = CUTS },
  { name = "mend", action = "side side", call = "side side", is_harmless = true,
    sentence = "Messages from %s reach %s again", effect = CUTS },
  { name = "partition", action = "side side", call = "...", nemesis = true,
    members = 2, needs = "cuts",
    kinds = { majority = { members = 3 }, bridge = { members = 3 },
              ring = { members = 4 } },
    sentence = "The network separates %s from %s", effect = CUTS },
  { name = "join", action = "side side", call = "...", is_harmless = true,
    sentence = "The network connects %s with %s again", effect = CUTS },
  { name = "heal", action = "", call = "", is_harmless = true,
    sentence = "All links work again", effect = { ends = { heal = true } } },
  { name = "reset", action = "side side", call = "side side", nemesis = true,
    needs = "resets",
    kinds = { member = { members = 2, on = NO_PROGRAM },
              clients = { needs = false } },
    sentence = "The connection from %s to %s is closed",
    effect = { link = "reset" } },
  -- Delays each message; 0 ends the delay.
  { name = "slow_link", action = "side side ?number", call = "side side by",
    nemesis = true, members = 2, needs = "network",
    sentence = "The delay of messages from %s to %s changes",
    effect = { link = "slow_link", has_value = true } },
  { name = "network", call = "options", nemesis = true, needs = "network",
    kinds = { bandwidth = { on = REAL, needs_packets = true, refusal =
      "a limit of the bandwidth needs luaraft chaos --namespaces" } },
    effect = options("loss duplicate reorder reorder_by corrupt delay tail"
      .. " tail_by bandwidth") },
  -- These lose or delay the Nth message of the run, if it is in flight.
  { name = "drop_message", action = "number", on = SIMULATED },
  { name = "delay_message", action = "number number", on = SIMULATED },
  -- These make it, or a copy of it, arrive now.
  { name = "deliver_message", action = "number", on = SIMULATED },
  { name = "copy_message", action = "number", on = SIMULATED },

  -- ---- disks ----------------------------------------------------------------
  -- Cuts the power. Of the unsynced data there survives "nothing",
  -- "everything", or "contents" (all but file names). By default, the
  -- schedule's "keep" rows decide.
  { name = "crash", action = "member ?keep", call = "member", nemesis = true,
    needs = "disk",
    sentence = "%d loses power: only what it has synced is sure to survive",
    effect = ENDS_PROCESS },
  { name = "crash_all", nemesis = true, needs = "disk" },
  { name = "disk", call = "member options", nemesis = true, needs = "disk",
    kinds = { rot = { voters = 3, needs = "damage", on = NO_PROGRAM } },
    effect = options "slow full fail lies" },
  -- Delays each sync.
  { name = "slow", action = "member ?number",
    is_off = function(us) return (us or 0) == 0 end,
    sentence = "The disk of %d changes its speed" },
  -- Leaves that many bytes free; without a number, removes the limit.
  { name = "fill", action = "member ?number",
    is_off = function(bytes) return not bytes end,
    sentence = "The free space on the disk of %d changes" },
  -- The Nth request to the "disk" or the "machine" fails; 0: none.
  { name = "fail", action = "member part ?number" },
  -- The disk acknowledges syncs without performing them.
  { name = "lie", action = "member ?switch" },
  { name = "wipe", action = "member", call = "member", nemesis = true,
    voters = 3, needs = "damage", on = NO_PROGRAM,
    sentence = "The disk of %d is erased", effect = RESULT },
  -- Corrupts ("flip"), truncates ("short") or removes ("gone") a file.
  { name = "rot", action = "member rot file=?number place=?number",
    call = "member options", like = "wipe", on = NO_PROGRAM,
    sentence = "A file of %d is damaged", effect = RESULT },
  -- The options of cluster:rot.
  { name = "aimed_rot", on = { service = true },
    refusal = "the options files and truncate of rot need another service" },

  -- ---- clocks ---------------------------------------------------------------
  { name = "clock", call = "member options", nemesis = true, needs = "clock",
    kinds = { drift = { on = NO_SERVICE } },
    effect = options "jump skew drift" },
  { name = "jump", action = "member signed",
    sentence = "The wall clock of %d jumps" },
  { name = "leap", action = "number", on = SIMULATOR, is_harmless = true,
    sentence = "Time passes, and nothing happens" },
  -- Speeds up the monotonic clock by parts per million, or slows it.
  { name = "drift", action = "member signed", on = NO_SERVICE,
    sentence = "The clock of %d changes its speed" },
  -- A program's timers of 5 ms or more wait until this is switched off.
  { name = "hold_timers", action = "member ?switch", on = SIMULATED },

  -- ---- machines and memory --------------------------------------------------
  { name = "machine", call = "member options",
    effect = { options = { fail = "machine", stalls = "stalls",
      full = "memory" } } },
  -- Holds up the machine's requests.
  { name = "stall", action = "member ?switch", switch = { "machine", "stalls" },
    on = SIMULATOR,
    refusal = "only the machine of a simulated member can stall",
    sentence = "The machine of %d stalls, or goes on" },
  -- The Nth allocation fails, or that many from the Nth on.
  { name = "fail_memory", action = "member number ?number", on = SIMULATOR },
  -- Which state conversions of an upgrade run out of memory: "off", "any", or
  -- "copy": those that keep the old state too.
  { name = "short_memory", action = "member ?shortage", on = SIMULATOR },
  { name = "fill_memory", action = "member ?switch",
    switch = { "machine", "full" }, on = SIMULATOR,
    refusal = "only the memory of a simulated member can be declared full",
    sentence = "The memory of %d is full, or has room again" },

  -- ---- what knows the requests or files of luaraft --------------------------
  { name = "transfer", action = "leader ?other", call = "member options",
    nemesis = true, members = 2, needs = "appoint", on = NO_PROGRAM,
    effect = { result = true, label = "transfers" } },
  { name = "lose_names", call = "member", nemesis = true, on = NO_SERVICE,
    effect = ENDS_PROCESS },
  -- The disk becomes its Nth older copy; needs the simulator's option set_back.
  { name = "set_back", action = "member number", call = "member",
    nemesis = true, voters = 3, on = LUARAFT,
    sentence = "The disk of %d is replaced by an older copy", effect = RESULT },
  { name = "undo_set_back", call = "member", is_harmless = true,
    effect = RESULT },
  { name = "membership", nemesis = true, needs = "add_member", on = NO_PROGRAM,
    kinds = { vote = { voters = 3, on = LUARAFT }, replace = { spares = 1 } } },
  -- Takes the voters and the learners.
  { name = "set_members", action = "leader voters ?voters",
    call = "side side options", like = "membership", on = NO_PROGRAM,
    effect = { result = true, label = "membership_changes" } },
  -- A member asks to join, to vote or to move. Needs replace_after_us.
  { name = "set_self", action = "leader member wish", on = SIMULATOR },
  { name = "snapshot", action = "member", call = "member options",
    nemesis = true, on = LUARAFT, sentence = "%d is asked to take a snapshot",
    effect = { result = true, label = "snapshots" } },
  -- Appends one entry of the erasure with this id; members need about four.
  { name = "erase_history", action = "leader number", on = SIMULATOR },
  -- Takes the code, "beside" or "close_first", and a timeout.
  { name = "upgrade", action = "leader code ?way ?number", on = LUARAFT,
    effect = RESULT },

  -- ---- what users define ----------------------------------------------------
  { name = "action", call = "member name", nemesis = true, needs = "actions",
    on = { service = true }, refusal = "an action needs a driver",
    effect = RESULT },
  -- Only nemesis.schedule has this call.
  { name = "custom", call = "member name options", nemesis = true },

  -- ---- the run --------------------------------------------------------------
  -- A client's "write", "read", "stale", "lease", "follower" or "bounded" (a
  -- stale read limited by max_age). Reads take 'wait', stale ones 'index'.
  -- Writes take 'key', 'age', 'lane' and 'patience': see core/client/call.h.
  -- 'caller' is the client's name, which must not change during a session.
  { name = "invoke", is_harmless = true,
    action = "client call ?command deadline=?number max_age=?number"
      .. " wait=?number index=?number key=?key lane=?lane patience=?number"
      .. " age=?number caller=?caller" },
  -- Cancels the client's Nth latest call.
  { name = "cancel", action = "client number", is_harmless = true,
    on = NO_SERVICE, refusal = "a call to another service cannot be cancelled",
    sentence = "A client cancels a call" },
  -- Sets the members that get no requests of one client, and those whose
  -- replies it does not get.
  { name = "cut_client", action = "client voters voters", on = SIMULATOR,
    sentence = "The links of a worker change" },
  -- Changes an option of the simulator.
  { name = "set", action = "option number" },
  { name = "heal_all", call = "",
    effect = { ends = { heal = true, heal_all = true }, process = "" } },
  { name = "settle", action = "", is_harmless = true,
    sentence = "All faults end: the links work, and all members run" },
}

local faults = { rows = ROWS --[=[@as FaultRow[]]=], LASTING = LASTING }

local by_name = {} ---@type table<string, FaultRow>

for _, row in ipairs(faults.rows) do
  by_name[row.name], row.on = row, row.on or ALL
  for kind, variant in pairs(row.kinds or {}) do
    variant.kind = kind
    setmetatable(variant, { __index = row })
  end
end

--- Returns the row of a fault, with what differs for one of its kinds.
---@param name any
---@param kind string? the option 'kind' of a nemesis
---@return FaultRow row nil if there is no such fault
function faults.row(name, kind)
  local row = by_name[name]
  return row and row.kinds and row.kinds[kind] or row
end

--- Returns what an action is aimed at.
---@param row FaultRow
---@return "member"|"link"|nil subject "member": its first argument is a member;
--- "link": its first two are sides
function faults.subject(row)
  local first = row.action:match "^%a*"
  if first == "member" or first == "leader" then
    return "member"
  end
  return first == "side" and "link" or nil
end

--- Counts the arguments of a method of the cluster.
---@param row FaultRow
---@return number all math.huge: any number of sides
---@return number ids how many of them, at the front, are members or sides
function faults.count_arguments(row)
  if row.call == "..." then
    return math.huge, math.huge
  end
  local all, ids = 0, 0
  for word in row.call:gmatch "%a+" do
    all = all + 1
    if word == "member" or word == "side" then
      ids = ids + 1
    end
  end
  return all, ids
end

--- Returns whether an action only ends its fault, as cluster:heal_all does.
---@param row FaultRow
---@param value any the argument after the member
---@return boolean
function faults.is_off(row, value)
  if row.switch then
    return value ~= "on"
  end
  return row.is_off ~= nil and row.is_off(value)
end

return faults
