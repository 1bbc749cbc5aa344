-- SPDX-License-Identifier: MIT
--
-- Tests a machine whose code loops in the child process of a snapshot.

local Cluster = require "spec.real.cluster"

-- The state says which method loops. It is large, so that the member forks.
local MACHINE = [[
local M = {}
M.__index = M
local function run(state, method)
  while state.loops == method do end
end
function M.new()
  return setmetatable({ state = { fill = ("x"):rep(2000000) } }, M)
end
function M:apply(method) self.state.loops = method end
function M:query() return self.state.loops end
function M:snapshot() run(self.state, "snapshot") return self.state end
function M:restore(state) run(state, "restore") self.state = state end
%s
return M
]]
local DIGEST = 'function M:digest() run(self.state, "digest") return 1 end'

describe("real: a snapshot that stalls #slow", function ()
  for _, method in ipairs { "snapshot", "digest", "restore" } do
    it("in " .. method .. " is a warning until it is fixed", function ()
      local cluster = Cluster.new { count = 2 }
      local client = cluster:client()
      finally(function ()
        client:close()
        cluster:close()
      end)
      local path = cluster.dir .. "/loops.lua"
      local file = assert(io.open(path, "w"))
      file:write(MACHINE:format(method == "digest" and DIGEST or ""))
      file:close()
      local function start(id)
        cluster:start(id, nil, { machine = path,
          limits = { apply_stall = "500ms", snapshot_bytes = "4KiB" } })
      end
      local function stall_of(status)
        for _, trouble in ipairs(status and status.troubles or {}) do
          if trouble.name == "snapshot_stalled" then
            return trouble
          end
        end
      end
      start(1)
      start(2)
      cluster:ready()
      local trouble = cluster:wait("the trouble", function ()
        assert(client:propose(method))
        return stall_of(cluster:status(1))
      end)
      assert.same({ "warning" }, { trouble.severity, trouble.code })

      assert(client:propose "none")
      cluster:wait("the fix to be applied", function ()
        local status = cluster:status(1)
        return status and status.applied == status.last
      end)
      cluster:kill(1, "TERM")
      cluster:wait_end(1)
      start(1)
      local after = cluster:wait("a snapshot", function ()
        cluster:luaraft("snapshot --dir %s", cluster:dir_of(1))
        local status = cluster:status(1)
        return status and status.snapshot_index > 0 and status
      end)
      assert.is_nil(stall_of(after))
    end)
  end
end)
