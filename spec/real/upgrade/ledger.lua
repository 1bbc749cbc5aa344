-- SPDX-License-Identifier: MIT
--
-- ledger.lua - versions of a machine that stores each answer that it gives,
-- and clients that keep it busy. A command that is lost, applied twice or
-- replayed with other code makes the stored answers differ from the answers
-- that the clients received.

local assert = require "luassert"
local raft = require "raft"
local workshop = require "spec.support.workshop"

local ledger = {}

-- Each version keeps its state in a differently named field, so it cannot use
-- another version's state without a migration.
local SOURCE = [[
local M = { version = %d }
M.__index = M
local FIELD = "answers " .. M.version
function M.new() return setmetatable({ [FIELD] = {} }, M) end
function M:apply(id, entry)
  local list = self[FIELD]
  list[#list + 1] = { id, M.version, entry.index, #list + 1 }
  return list[#list]
end
function M:query(first)
  return { table.unpack(self[FIELD], first, math.min(first + 999,
    #self[FIELD])) }
end
function M:snapshot() return { [FIELD] = self[FIELD] } end
function M:restore(image) self[FIELD] = assert(image[FIELD]) end
function M:migrate(image, from)
  %s
  self[FIELD] = assert(image["answers " .. from.version])
end
return M
]]

--- Writes version 'number' of the machine, always to the same file.
-- @param more Lua code to run at the start of the machine's function migrate
-- @param top Lua code for the start of the file
-- @return the path of the file
function ledger.write(cluster, number, more, top)
  return workshop.write((top or "") .. SOURCE:format(number, more or ""),
    cluster.dir .. "/ledger.lua")
end

--- Starts or restarts the only member of a cluster.
function ledger.restart_single(cluster, options)
  cluster:kill(1)
  cluster:wait_end(1)
  cluster:start(1, nil, options)
end

--- Requests an upgrade from member 'id' or the leader, and retries after a
-- temporary refusal or an unknown outcome.
-- @return the results of admin:upgrade
function ledger.upgrade(cluster, given, id)
  local ok, result, code
  cluster:wait("the outcome of an upgrade", function ()
    ok, result, code = raft.admin(cluster:dir_of(id or cluster:leader()))
      :upgrade(given)
    return ok or not ({ busy = 1, not_leader = 1, no_leader = 1, unknown = 1,
      unreachable = 1 })[code]
  end)
  return ok, result, code
end

--- Waits until all running members have applied machine version 'number'.
function ledger.await(cluster, number)
  for id in pairs(cluster.pids) do
    cluster:wait(("version %d on member %d"):format(number, id), function ()
      return (cluster:status(id) or {}).machine_version == number
    end)
  end
end

-- So many commands after an 'advance', the clients slow down. Otherwise a slow
-- computer would get a larger state, and so become slower still.
local BURST = 300

local Load = {}
Load.__index = Load

--- Starts four coroutines that propose commands through one client. They run
-- only during cluster:wait.
-- @param answers those that earlier clients have received
function ledger.load(cluster, answers)
  answers = answers or {}
  local self = setmetatable({ cluster = cluster, answers = answers,
    sent = #answers, slow_from = #answers + BURST,
    client = cluster:client { timeout = "60s" } }, Load)
  function cluster.wait(_, what, fn)
    return getmetatable(cluster).wait(cluster, what, fn, self.client)
  end
  for _ = 1, 4 do
    self.client:go(function ()
      while not self.is_over do
        self.sent = self.sent + 1
        local ok, answer = self.client:propose(self.sent)
        self.answers[#self.answers + 1] = ok and answer or nil
        self.failure = self.failure or not ok and answer or nil
        if self.sent > self.slow_from then
          self.client:sleep "100ms"
        end
      end
    end)
  end
  return self
end

--- Waits until the clients have received 'count' more answers.
function Load:advance(count)
  local wanted = #self.answers + count
  self.slow_from = self.sent + count + BURST
  self.cluster:wait("answers", function ()
    return #self.answers >= wanted
  end)
end

--- Stops the clients, and compares the answers that they received with those
-- that the machine has stored.
-- @param starts for each machine version, the log index at which it begins
function Load:check(starts)
  local stored = {}
  self.is_over = true
  self.client:run()
  self.cluster.wait = nil
  assert.is_nil(self.failure)
  repeat
    local _, part = assert(self.client:query(#stored + 1))
    for _, answer in ipairs(part) do
      stored[#stored + 1] = answer
    end
  until #part == 0
  self.client:close()
  assert.equal(self.sent, #stored)
  for _, answer in ipairs(self.answers) do
    local number, index = answer[2], answer[3]
    assert(table.concat(answer, " ") == table.concat(stored[answer[4]], " ")
      and index > starts[number] and index < (starts[number + 1] or math.huge),
      "answer " .. table.concat(answer, " "))
  end
  local rows = self.cluster:settle()
  for _, row in ipairs(rows) do
    assert.same({ #starts, rows[1].state_hash },
      { row.machine_version, row.state_hash })
  end
end

return ledger
