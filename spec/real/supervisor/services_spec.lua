-- SPDX-License-Identifier: MIT
--
-- Cuts the power of real services, as an ordinary user. Those that sync must
-- pass, and those that do not must fail.

local Cluster = require "spec.real.cluster"
local Runs = require "spec.real.chaos_runs"
local input = require "raft.internal.support.input"
local user = require "spec.real.supervisor.user"

local TINY = [[{ name = "tiny",
  start = function(place)
    local words = { %q, %q, place.id, place.host, place.port, place.dir, %q }
    for id = 1, place.nodes do
      words[#words + 1] = place.host_of(id) .. ":" .. place.port_of(id)
    end
    return words
  end,
  encode = function(command) return table.concat(command, " ") .. "\n" end,
  decode = function(bytes)
    local line, rest = bytes:match "^(.-)\n(.*)$"
    if not line then return "more" end
    if line:find "^error" then return "failed", line end
    return "ok", tonumber(line), rest
  end }]]

local function tiny(mode)
  return TINY:format(user.PYTHON, user.ROOT .. "/spec/real/supervisor/tiny.py",
    mode)
end

local STORE = [[{ name = "store", faults = { disk = "strict" },
  start = function(place)
    return { %q, %q, place.host, place.port, place.dir, %q }
  end,
  call = function(conn, command)
    conn:send(table.concat(command, " ") .. "\n")
    return tonumber(conn:line())
  end }]]

local function store(name)
  return STORE:format(user.PYTHON,
    user.ROOT .. "/spec/real/supervisor/stores.py", name)
end

-- The first start syncs. Otherwise etcd would forget its members too, and fail
-- only by never answering again.
local UNSAFE_ETCD = [[setmetatable({ start = function(place)
    local words = require("raft.chaos.driver.etcd").start(place)
    words[#words + 1] = require("raft.core").file_look(place.dir .. "/etcd")
      and "--unsafe-no-fsync" or nil
    return words
  end }, { __index = require "raft.chaos.driver.etcd" })]]

-- The power of all members fails while three clients write. Each client must
-- then read its last acknowledged value, or a later one.
local SCENARIO = [[
require("raft.internal.chaos.external.cluster").SETTLE_US = 0
return raft.scenario { driver = %s, members = %d, timeout = "30min",
  run = function(cluster)
  local function until_done(client, command)
    while true do
      local ok, result = client:try(
        command[1] == "get" and "query" or "propose", command)
      if ok then return result end
      cluster:sleep "20ms"
    end
  end
  local acknowledged, reader = { 0, 0, 0 }, cluster:client()
  until_done(reader, { "set", "first", 1 })
  cluster:kill(1)
  cluster:restart(1)
  for round = 1, %d do
    local writers = {}
    for key = 1, 3 do
      writers[key] = cluster:spawn(function()
        local client = cluster:client()
        for value = round * 1e6, math.huge do
          until_done(client, { "set", round .. "k" .. key, math.floor(value) })
          acknowledged[key] = value
        end
      end)
    end
    local goal = round * 1e6 + 5 + cluster:random(20)
    assert(cluster:wait_until(function()
      return math.min(acknowledged[1], acknowledged[2], acknowledged[3]) > goal
    end, "60s"), "no progress")
    cluster:sleep(cluster:random(30) .. "ms")
    for _, writer in ipairs(writers) do writer:stop() end
    for _, id in ipairs(cluster:members()) do cluster:crash(id) end
    for _, id in ipairs(cluster:members()) do cluster:restart(id) end
    if %s then -- a service changes most names while it recovers
      cluster:sleep(cluster:random(round * 100) .. "ms")
      cluster:crash(1) cluster:restart(1)
    end
    for key = 1, 3 do
      -- A writer's last call may still succeed, at the same time as the read.
      local least = acknowledged[key]
      assert((until_done(reader, { "get", round .. "k" .. key }) or 0) >= least,
        "an acknowledged write is lost")
    end
  end
end }
]]

-- The power fails just after a write has been acknowledged.
local IDLE = [[
return raft.scenario { driver = %s, members = 1, run = function(cluster)
  local client = cluster:client()
  for value = 1, 20 do
    client:propose { "set", "k", value }
    cluster:crash(1) cluster:restart(1)
    assert(client:query { "get", "k" } == value, "the write is lost")
  end
end }
]]

describe("power losses of other services #once", function()
  local runs

  before_each(function()
    runs = Runs.new()
  end)

  after_each(function()
    runs:close()
  end)

  local function run(driver, members, losses, in_recovery)
    return user.run(runs, runs:scenario("power",
      SCENARIO:format(driver, members, losses, tostring(in_recovery))))
  end

  local function passes(driver, members, losses)
    local code, said = run(driver, members, losses)
    assert.equal(0, code, said)
    assert.matches("crashes " .. members * losses, said)
  end

  local function passes_strictly(driver)
    local code, said = run(driver, 1, 20, true)
    assert.equal(0, code, said)
    assert.matches("crashes 40", said)
    assert.matches("bytes dropped by each crash: [0, ]*[1-9]", said)
  end

  -- One loss of power may happen to lose nothing. The run ends at the first
  -- lost write.
  local function fails(driver, members)
    local code, said = run(driver, members, 10)
    assert.equal(1, code, said)
    assert.matches("an acknowledged write is lost", said)
  end

  local function it_on(binary)
    return Cluster.sh("command -v " .. binary) == 0 and it or pending
  end

  it("fail a service that never syncs, and pass it if it does", function()
    fails(tiny "nofsync", 3)
    passes(tiny "fsync", 3, 1)
  end)

  it_on "etcd" ("fail etcd --unsafe-no-fsync, and pass etcd #all", function()
    fails(UNSAFE_ETCD, 1)
    passes('"etcd"', 1, 1)
  end)

  it_on "redis-server" ("pass Redis with appendfsync always #all", function()
    passes('"redis"', 1, 3)
  end)

  it_on "redis-server" ("pass Redis on the manual's strict disk #all",
  function()
    local text = assert(input.read "docs/reference/injection.md")
      :match "## A strict disk.-```\n(.-)```"
    local code, said = user.run(runs, runs:scenario("manual", text))
    assert.equal(0, code, said)
  end)

  it_on "etcd" ("#search pass etcd 20 times", function()
    passes('"etcd"', 3, 20)
  end)

  it_on "redis-server" ("#search pass Redis 20 times", function()
    passes('"redis"', 1, 20)
  end)

  local function it_with(name)
    return pcall(require("raft.chaos.driver").load, name) and it or pending
  end

  it_with "zookeeper" ("#search pass ZooKeeper 20 times", function()
    passes('{ "zookeeper", faults = { disk = true } }', 3, 20)
  end)

  it_with "postgres" ("#search pass PostgreSQL 20 times", function()
    passes('{ "postgres", faults = { disk = true } }', 2, 20)
  end)

  -- With FULL, SQLite does not sync the removal of its journal.
  it("#full fail SQLite with FULL on a strict disk, and pass EXTRA", function()
    local code, said = user.run(runs, runs:scenario("idle",
      IDLE:format(store "sqlite-delete-full")))
    assert.equal(1, code, said)
    assert.matches("write is lost.*undone names", said)
    code, said = user.run(runs, runs:scenario("idle",
      IDLE:format(store "sqlite-delete-extra")))
    assert.equal(0, code, said)
  end)

  for _, name in ipairs { "sqlite-delete-extra", "sqlite-wal-full", "lmdb",
                          "rocksdb" } do
    it("#search pass " .. name .. " 20 times on a strict disk", function()
      passes_strictly(store(name))
    end)
  end

  for _, name in ipairs { "etcd", "zookeeper", "postgres" } do
    it_with(name)("#search pass " .. name .. " 20 times on a strict disk",
    function()
      passes_strictly(('{ %q, faults = { disk = "strict" } }'):format(name))
    end)
  end

  it_with "postgres" ("#full fail PostgreSQL without synchronous commits",
  function()
    fails('{ "postgres", faults = { disk = true }, settings = {'
      .. ' synchronous_commit = "off", wal_writer_delay = "10s" } }', 1)
  end)
end)
