-- SPDX-License-Identifier: MIT
--
-- Serves every machine that the manual prints or names, word for word, on a new
-- cluster. spec/real/snapshot/sqlite_spec.lua does so for
-- scripts/machines/sqlite.lua.

local Cluster = require "spec.real.cluster"
local raft = require "raft"
local whole_file = require "spec.support.whole_file"
local workshop = require "spec.support.workshop"

-- By the name of the machine's table: commands, of which it must accept one.
local COMMANDS = {
  Lease = { { "acquire", "ann", 1000 } },
  Counter = { 1, { "apples", 3 } }, Tally = { 10 }, Visits = { "ann" },
  KV = { { "set", "k", 1 } }, Bank = { { "transfer", 1, 2, 1 } },
  Queue = { { "enqueue", "q", 1 } }, Set = { { "add", "s", 1 } },
  Lists = { { "txn", { { "append", "x", 1 } } } },
  Rooms = { { "set", { "add", "s", 1 } } },
}

local read = whole_file.read

-- Lists the machines, each with its 'place', the 'name' of its table and its
-- 'source'.
local function machines()
  local found = {}
  local function add(place, source)
    source = source:match "file:write %[%[\n(.-)%]%]" or source
    local name = source:match "function (%w+):apply"
    found[#found + 1] = name and { place = place, name = name, source = source }
  end
  local _, paths = Cluster.sh("ls README.md docs/*.md docs/*/*.md"
    .. " docs/examples/*.lua lua/raft/kv.lua lua/raft/machines/*.lua")
  for path in paths:gmatch "[^\n]+" do
    if path:find "%.lua$" then
      add(path, read(path))
    else
      for block in read(path):gmatch "```lua\n(.-)```" do
        add(path, block)
      end
    end
  end
  return found
end

describe("a machine of the manual #once", function ()
  local cluster, visits

  local function serve(source, count)
    cluster = Cluster.new { count = count, member = { heartbeat = "5ms",
      election_timeout = "50ms", election_spread = "20ms" } }
    return { machine = workshop.write(source, cluster.dir .. "/machine.lua") }
  end

  local function propose(command)
    local client = cluster:client { timeout = "30s" }
    local ok, answer = client:propose(command)
    client:close()
    return ok, answer
  end

  local function restart(id, options)
    cluster:kill(id)
    cluster:wait_end(id)
    cluster:start(id, nil, options)
  end

  after_each(function ()
    cluster:close()
  end)

  for _, one in ipairs(machines()) do
    visits = one.name == "Visits" and one.source or visits
    it(("starts a new cluster: %s in %s"):format(one.name, one.place),
      function ()
        local options = serve(one.source, 1)
        options.machine = one.place:match "^lua/.*" or options.machine
        cluster:start(1, nil, options)
        local ok, answer
        for _, command in ipairs(assert(COMMANDS[one.name], one.name)) do
          if not ok then
            ok, answer = propose(command)
          end
        end
        assert(ok, answer)
      end)
  end

  it("keeps a compact map of which a member has missed the start", function ()
    local options = serve(visits, 3)
    cluster:start(1, nil, options)
    cluster:start(2, nil, options)
    assert.same({ true, 1 }, { propose "ann" })
    assert.equal(1, select(2, cluster:leader()).machine_version)
    restart(1, options)
    cluster:start(3, nil, options)
    cluster:ready()
    assert.same({ true, 2 }, { propose "ann" })
    cluster:wait("a snapshot after the one of version 1", function ()
      return raft.admin(cluster:dir_of(2)):snapshot()
    end)
    restart(2, options)
    restart(3, {})
    assert.same({ true, 3 }, { propose "ann" })
    local rows = cluster:settle()
    assert.equal(rows[1].state_hash, rows[2].state_hash)
    assert.equal(rows[1].state_hash, rows[3].state_hash)
  end)
end)
