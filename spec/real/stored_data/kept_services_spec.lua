-- SPDX-License-Identifier: MIT
--
-- Opens the services that commit c24d013f stored, with running timers, waiters
-- and events. Never change the archive; spec/fixture/services/make.lua says
-- what it holds.
--
-- A real member opens and upgrades each state. The timers run for hours, so
-- that member's snapshot then goes on in a rig, which has a clock of its own.

local Cluster = require "spec.real.cluster"
local kept = require "spec.services.kept"
local probe = require "raft.probe"
local raft = require "raft"
local stories = require "spec.services.kept_stories"

local FOLDER, LIMITS = "spec/fixture/services/", kept.LIMITS
local MACHINES = { services = "raft.services", mail = FOLDER .. "mail.lua",
  seats = FOLDER .. "seats.lua" }

-- Another thread may hold a lock of AddressSanitizer's malloc during a fork. A
-- member gives up such a child after 20 s; a child that crashes ends at once.
local function has_hung(message, began)
  return probe.is_sanitized() and Cluster.now() - began > 20
    and message:find "the process that encodes the snapshot"
end

describe("a service of commit c24d013f", function()
  local dir, node, rig

  before_each(function()
    dir, node, rig = Cluster.folder(), nil, nil
    assert.same({ 0, "" }, { Cluster.sh(("tar xzmf %sc24d013f.tar.gz -C %s")
      :format(FOLDER, dir)) })
  end)

  after_each(function()
    if node then
      node:close()
    end
    if rig then
      rig.machine:close()
    end
    Cluster.sh("rm -rf " .. dir)
  end)

  -- Serves a directory, upgrades it to 'machine' if given, and saves it.
  local function serve(data, machine)
    local began = Cluster.now()
    node = assert(raft.node { dir = data, limits = LIMITS,
      listen = Cluster.host() .. ":7101" })
    local client = assert(raft.client { node:address(), timeout = "60s" })
    assert(client:propose { "line.leave", "no ticket" })
    client:close()
    local admin = assert(raft.admin(data))
    if machine then
      assert(admin:upgrade { machine = machine, backup = false,
        add_rollback = true })
    end
    local status = select(2, assert(node:status()))
    local applied, ends = status.applied, Cluster.now() + Cluster.WAIT
    repeat -- an upgrade starts a snapshot of its own
      local ok, message = admin:snapshot()
      assert(ok or Cluster.now() < ends, message)
      node:step "5ms"
      status = select(2, assert(node:status()))
    until status.snapshot_index >= applied
    assert.equal(0, status.tick_failures)
    local last = status.last_error -- these warnings come after a while
    if last and not last:find "bytes is left to the service's own init"
       and not has_hung(last, began) then
      assert.matches("an older library and has no limit", last)
    end
    node:close()
  end

  for _, name in ipairs { "services", "mail", "seats" } do
    for _, source in ipairs { "directory", "backup" } do
      for _, how in ipairs { "as it is", "after an upgrade" } do
        it(("goes on from its %s %s: %s"):format(source, how, name), function()
          local data = kept.data(dir .. "/" .. name, source)
          serve(data, how ~= "as it is" and MACHINES[name])
          rig = kept.rig(data)
          stories[name](rig, kept.known(dir .. "/" .. name))
        end)
      end
    end
  end
end)
