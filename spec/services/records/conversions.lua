-- SPDX-License-Identifier: MIT
--
-- conversions.lua - seeded stories in which compact maps pass through upgrades
-- and restarts. All versions run the library of 1.2.0 under semantics 6, so
-- each build must tell the same stories.

local Rig = require "spec.services.rig"
local core = require "raft.core"
local first_library = require "spec.services.first_library"
local log_replay = require "raft.internal.member.log_replay"
local random = require "raft.internal.support.random"
local version = require "raft.internal.member.upgrade.version"

local conversions = {}

local SOURCE = [[%s
function S:init() self.m, self.deep = %s, { inner = service.compact() } end
function S.command:fill(first, count)
  local text = ("x"):rep(1000)
  for i = first, first + count - 1 do
    self.m["k" .. i], self.m[-i] = { i, 2.5, text }, i * 2 ^ 33 + 0.5
    self.deep.inner[i], self.m["k" .. i * 3] = text .. i, nil
    if self.c then self.c:put { a = i, text = text } end
  end
end
function S.command:alias() self.again = self.m end
function S.question:types()
  return type(self.m) .. " " .. type(self.deep.inner) .. " " .. type(self.again)
end]]
local FIELDS = { "service.compact()", "service.compact()", "{}",
  "{ k3 = service.compact() }" }
local RECORDS = [[require("raft.records").define(S, "c",
  { indexes = { a = { "a" } } }) ]]
local MIGRATE = "function S:migrate(image) self:restore(image) %s end"
local WRITES = "self.m.k1, self.m.k2 = type(image.m), nil"
local TOPS = { "", "", MIGRATE:format "", MIGRATE:format(WRITES),
  'require "raft.compact_migrate" ' .. MIGRATE:format(WRITES),
  'require "raft.compact_migrate" ' .. MIGRATE:format(WRITES .. ' error "no"') }
local WAYS = { "switch", "switch", "discard", "close first", "trial" }

local library -- the decoded code of a service of 1.2.0

local function open(code)
  return assert(core.machine_open({ machine = "raft.services" }, code, 1))
end

--- Returns a line for each step of a story, with the hashes of the state.
---@param seed integer
---@return string
function conversions.tell(seed)
  local source, lines = random.new(seed), {}
  local function pick(list)
    return list[source:number(#list)]
  end
  library = library or first_library.read_code("1.2.0", "depot")
  local function new_code(has_records)
    library.sources[""] = Rig.file_of(SOURCE:format(
      (has_records and RECORDS or "") .. pick(TOPS), pick(FIELDS)))
    library.semantics, library.atomic, library.options = 6, nil, nil
    return version.encode(library)
  end
  local records_from = pick { 1, 1, 3, 9 } -- the first version that has them
  local machine = open(new_code(records_from == 1))
  local rig = Rig.of(machine)
  local function note(step)
    lines[#lines + 1] = ("%s: %s %s %s"):format(step, machine:digest(),
      core.machine_hash(table.concat(log_replay.save(machine))),
      (rig:ask "types"))
  end
  local function run(...)
    local _, failure = rig:run(...)
    assert(not failure, failure)
  end

  run("fill", 1, pick { 0, 40, 400, 400, 400 })
  for number = 2, 4 do
    if source:number(4) == 1 then
      run "alias"
    end
    local way = pick(WAYS)
    rig.index = rig.index + 1
    local result = machine:prepare { code = new_code(number >= records_from),
      number = number, index = rig.index, time = rig.time,
      closes_first = way == "close first", trial = way == "trial" }
    lines[#lines + 1] = way .. ": " .. tostring(result)
    if not result and way == "close first" then
      break -- the old state is gone
    elseif result and way == "discard" then
      machine:discard()
    elseif result then
      assert(machine:switch())
    end
    run("fill", source:number(500), 5)
    note "written"
    if source:number(3) == 1 then
      local pieces, code = log_replay.save(machine), machine:code()
      machine:close()
      machine = open(code)
      rig.machine = machine
      assert(machine:restore(pieces))
      note "restarted"
    end
  end
  machine:close()
  return table.concat(lines, "\n")
end

return conversions
