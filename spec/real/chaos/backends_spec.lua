-- SPDX-License-Identifier: MIT
--
-- Runs the same checks against each back end of scenarios: it has what
-- harness/backend/interface.lua declares, and agrees with the table of faults.

local Cluster = require "spec.real.cluster"
local chaos = require "raft.chaos"
local faults = require "raft.internal.harness.backend.faults"
local kinds = require "raft.internal.harness.nemesis.kinds"
local process = require "spec.real.process"
local raft = require "raft"
local service_cluster = require "raft.internal.chaos.external.cluster"
local user_line = require "raft.internal.support.user_code.user_line"

local BACKENDS = {
  { kind = "simulator", options = { machine = "raft.kv" } },
  { kind = "program", options = { program = function() end } },
  { kind = "processes", is_real = true, options = { machine = "raft.kv" } },
  { kind = "service", is_real = true, options = {
    driver = require "raft.chaos.driver.command" { name = "mute",
      start = "exec sleep 1000", get = "true", set = "true" } } },
}

local LUA_TYPES = { fun = "function", BackendKind = "string", string = "string",
                    integer = "number", Journal = "table" }

-- Returns the Lua type of each field that a back end must have.
local function declared(is_real)
  local types, class = {}, ""
  for line in io.lines "lua/raft/internal/harness/backend/interface.lua" do
    class = line:match "^%-%-%-@class (%w+)" or class
    local name, written = line:match "^%-%-%-@field ([%w_]+) (%a+)"
    local is_optional = line:find "^%S+ %S+ %a+%?"
    if name and not is_optional
       and (class:find "^Backend" or is_real and class == "RealBackend") then
      types[name] = assert(LUA_TYPES[written], line)
    end
  end
  return types
end

local REQUIRED = { action = { name = "compact" },
                   custom = { name = "own", act = error } }

-- Calls fn(row, options) for each nemesis, and for each of its kinds.
local function each_nemesis(fn)
  for _, row in ipairs(faults.rows) do
    local option = row.nemesis and kinds[row.name].schema.kind
    if option then
      for _, kind in ipairs(option.words) do
        fn(faults.row(row.name, kind), { kind = kind })
      end
    elseif row.nemesis then
      fn(row, REQUIRED[row.name] or {})
    end
  end
end

for _, backend in ipairs(BACKENDS) do
  describe("the back end " .. backend.kind .. " #once", function()
    local dir, settle

    before_each(function()
      dir, settle = Cluster.folder(), service_cluster.SETTLE_US
      service_cluster.SETTLE_US = 0
    end)

    after_each(function()
      service_cluster.SETTLE_US = settle
      Cluster.sh("rm -rf " .. dir)
    end)

    -- Runs fn(cluster, handle) as a scenario with one member.
    local function run(fn)
      local options = { members = 1, settle = false,
        accept = { "idle_step" }, -- faults are switched on without any load
        run = function(cluster)
          fn(cluster, user_line.unwrap(cluster).handle)
        end }
      for name, value in pairs(backend.options) do
        options[name] = value
      end
      local scenario = raft.scenario(options)
      local result = backend.is_real and chaos.run(scenario, { dir = dir })
        or scenario:run()
      assert.is_true(result.ok, tostring(result))
      return result
    end

    it("has all that the interface declares", function()
      local types = declared(backend.is_real)
      assert.equal("function", types.slow_link)
      run(function(_, handle)
        assert.equal(backend.kind, handle.kind)
        for name, expected in pairs(types) do
          assert.equal(expected, type(handle[name]), name)
        end
      end)
    end)

    it("stops, starts, pauses and resumes a member", function()
      run(function(cluster, handle)
        local began = handle:now()
        handle:kill(1)
        assert.equal("down", handle:status(1).state)
        handle:start(1)
        assert.is_true(cluster:wait_until(function()
          return handle:status(1).state == "up"
        end))
        handle:pause(1)
        assert.is_true(handle:status(1).paused)
        cluster:sleep "2ms"
        handle:resume(1)
        assert.is_falsy(handle:status(1).paused)
        assert.is_true(handle:now() >= began + 2000)
        assert.equal(1, handle:result().kills)
      end)
    end)

    it("freezes a member until it is killed", function()
      run(function(cluster, handle)
        handle:freeze { 1 }
        if backend.is_real then
          local owner = handle.parts and handle.parts.processes or handle
          assert.is_true(cluster:wait_until(function()
            return process.is_stopped(owner.members[1].process:pid())
          end))
        end
        handle:kill(1)
        assert.equal("down", handle:status(1).state)
      end)
    end)

    it("shows the state of a machine in Lua, or says why not", function()
      run(function(cluster, handle)
        if not backend.options.machine then
          assert.equal("unsupported", select(3, handle:state(1)))
          return
        end
        local client = cluster:client { timeout = "60s" }
        for x = 1, 2 do
          client:propose { "set", "x", x }
          assert.same({ x = x }, cluster:state(1))
        end
        handle:kill(1)
        assert.equal("unreachable", select(3, cluster:state(1)))
      end)
    end)

    it("takes a note", function()
      local result = run(function(cluster) cluster:note "here" end)
      assert.equal("here", result.notes[1].text)
    end)

    it("has watches only with members of luaraft", function()
      run(function(cluster)
        local client = cluster:client()
        local ok, problem = pcall(client.watch, client, "changes", error)
        if faults.row("upgrade").on[backend.kind] then
          assert.is_true(ok)
        else
          assert.matches("needs members of luaraft", problem.not_applicable)
        end
      end)
    end)

    it("has the switches of its rows, and refuses other actions", function()
      run(function(cluster, handle)
        for _, row in ipairs(faults.rows) do
          if row.action and not row.on[backend.kind] then
            local ok, problem = pcall(handle[row.name], handle, 1, 1)
            assert.is_false(ok, row.name)
            assert.is_string(problem.not_applicable, row.name)
          elseif row.switch then
            cluster[row.switch[1]](cluster, 1, { [row.switch[2]] = true })
          end
        end
        cluster:heal_all()
      end)
    end)

    it("lacks the nemeses that the table denies it, and says why", function()
      run(function(_, handle)
        each_nemesis(function(row, o)
          local lack = handle:lacks(row, o)
          local has_needs = backend.kind == "service" and row.needs
            or row.needs_packets
          if lack then
            assert.is_string(lack.need)
            assert.is_true(lack.text == row.refusal
              or lack.text:find(lack.need, 1, true) ~= nil, lack.text)
          end
          if not row.on[backend.kind] or not has_needs then
            assert.equal(not row.on[backend.kind], lack ~= nil, row.name)
          end
        end)
      end)
    end)

    it("changes nothing when it is asked", function()
      run(function(cluster, handle)
        local function files_after_restart()
          handle:kill(1)
          handle:start(1)
          return select(2, Cluster.sh("ls " .. dir))
        end
        local files = files_after_restart()
        each_nemesis(function(row, o)
          raft.nemesis[row.name](o).lack(cluster)
        end)
        assert.equal(files, files_after_restart()) -- a supervisor adds 1.disk
      end)
    end)
  end)
end

describe("the table of faults #once", function()
  it("has the nemeses and their kinds, and no others", function()
    for name, kind in pairs(kinds) do
      if type(kind) == "table" then
        assert.is_true(faults.row(name).nemesis, name)
      end
    end
    local is_known = {}
    each_nemesis(function(row) is_known[row] = true end)
    for _, row in ipairs(faults.rows) do
      for kind, variant in pairs(row.kinds or {}) do
        assert.is_true(is_known[variant], kind)
      end
    end
  end)
end)
