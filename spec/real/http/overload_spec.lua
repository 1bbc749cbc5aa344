-- SPDX-License-Identifier: MIT
--
-- Tests HTTP with callers that give up, and with clients that do not read.

local Cluster = require "spec.real.cluster"
local web = require "spec.real.http.web"

-- The command "stop" waits until the writer of a named pipe has closed it.
local MACHINE = [[
local GATE = %q
local Machine, runs, order = {}, 0, {}
Machine.__index = Machine
function Machine.new()
  return setmetatable({ applied = { stop = 0 } }, Machine)
end
function Machine:apply(command)
  local name = command[2]
  if name == "stop" then
    local gate = assert(io.open(GATE))
    gate:read "*a"
    gate:close()
  elseif name == nil then
    return self:query(command)
  end
  self.applied[name] = (self.applied[name] or 0) + 1
  order[#order + 1] = name
end
function Machine:query(query)
  if query[1] == "huge" then
    return ("\1"):rep(900000) -- six times as much in JSON
  elseif query[1] == "stop" then
    return io.lines(GATE)()
  elseif query[1] == "order" then
    return order
  elseif query[1] == "runs" then
    return runs
  end
  runs = runs + 1
  return query[1] == "large" and ("x"):rep(900000) or self.applied
end
function Machine:snapshot() return self.applied end
function Machine:restore(applied) self.applied = applied end
return Machine
]]

local RULE_OF_STORY = { leave = "keep" }

-- The last two arguments are those of Cluster:preload.
local function play(story, has_tls, limits, library, variables)
  local cluster = Cluster.new { count = 1, tls = has_tls,
    member = { sandbox = false, limits = limits,
      abandoned = RULE_OF_STORY[story] } }
  finally(function ()
    cluster:close()
  end)
  local gate = cluster.dir .. "/gate"
  assert(web.run { "mkfifo", gate })
  cluster.member.machine = cluster.dir .. "/machine.lua"
  web.write(cluster.member.machine, MACHINE:format(gate))
  if library then
    cluster:preload(library, variables .. " SPEC_DIR=" .. cluster.dir)
  end
  if story == "flood" then
    cluster.environment = "ulimit -n 128; " .. cluster.environment
  end
  cluster:start_all()
  web.write(cluster.dir .. "/pid", cluster.pids[1])
  cluster:ready()
  return web.python("overload", story, cluster.addresses[1], cluster.dir)
end

for _, protocol in ipairs { "HTTP", "HTTPS" } do
  local has_tls = protocol == "HTTPS"

  describe(protocol .. " #slow", function ()
    it("with keep, drops only timed-out commands in an overload", function ()
      assert.same({
        before = "504 timeout", dropped = "503 overloaded, overloaded",
        logged = "504 timeout", retry = "504 unknown, overloaded",
        health = "200", patient = { "200" }, ["half-closed is open"] = true,
        applied = { stop = 1, logged = 1, patient = 24, half = 1, left = 20,
          last = 1 },
      }, play("leave", has_tls, { connections = 64 }))
    end)

    it("learns of an overload from cancelled keys", function ()
      assert.same({ "504 unknown, overloaded" }, play("cancel", has_tls))
    end)

    it("drops a passed command whose caller has left #all", function ()
      assert.same({ stop = 1, patient = 24, later = 1, last = 1 },
        play("passed", has_tls, nil, "held_http", "SPEC_MIB=2000"))
    end)

    it("applies no abandoned command late without overload", function ()
      assert.same({ "last" }, play("orderly", has_tls))
    end)

    it("limits unread answers, and fails no client that reads", function ()
      assert.same({
        held = 2, small = "200", newest = "200", ["passed over"] = true,
        ["not read"] = true, ["command not read"] = "closed",
        readers = { "200", "200", "200", "200", "200", "200", "200", "200" },
        ["slow is complete"] = true, ["late readers"] = { "200", "200", "200" },
      }, play("unread", has_tls, { http_unread_bytes = 1700000 }))
    end)

    it("defers large queries if the host lacks memory #all", function ()
      assert.same({ next = "200", ["has closed"] = true },
        play("queries", has_tls, nil, "small_host", "SPEC_MIB=0"))
    end)

    it("evicts the oldest answer if the host lacks memory #all", function ()
      assert.same({ "closed", "200" },
        play("commands", has_tls, nil, "small_host", "SPEC_MIB=0"))
    end)

    it("by default lets a client read large answers in any order", function ()
      assert.same({ "200" }, play("reverse", has_tls, { http_bytes = 1700000 }))
    end)
  end)
end

describe("HTTP #all", function ()
  it("drops the calls of a batch at its timeout, under overload", function ()
    assert.same({ stop = 1, patient = 24, last = 1 }, play("batch", false))
  end)

  it("counts its descriptors until its thread has closed them", function ()
    assert.is_true(play("flood", true, nil, "held_http", "SPEC_MIB=2000"))
  end)

  it("gives a batch no answer of one that has timed out", function ()
    assert.same({ 0, 0, 0 }, play("late", false))
  end)

  it("evicts a batch that grows while the host lacks memory", function ()
    assert.same({ "closed" },
      play("huge_batch", false, nil, "small_host", "SPEC_MIB=0"))
  end)

  it("closes no late reader of commands while memory is left", function ()
    assert.same({ "200", "200" },
      play("commands", false, nil, "small_host", "SPEC_MIB=2000"))
  end)

  it("closes no late reader of queries while memory is left", function ()
    assert.same({ next = "200", ["has closed"] = false },
      play("queries", false, nil, "small_host", "SPEC_MIB=2000"))
  end)

  for mib, later in pairs { [0] = "closed", [2000] = "200" } do
    it(("answers a burst in short batches with %d MiB"):format(mib), function ()
      assert.same({ "200", later }, play("burst", false, { backlog = "1min" },
        "held_http", "SPEC_MIB=" .. mib))
    end)

    it(("answers a burst of queries with %d MiB"):format(mib), function ()
      assert.same({ outcomes = { "200" }, repeats = mib == 0 },
        play("query_burst", false, nil, "held_http", "SPEC_MIB=" .. mib))
    end)
  end

  it("suspends no connection when it repeats a query", function ()
    assert.same({ "200", "200" },
      play("crowd", false, { http_unread_bytes = 1 }, "suspensions", ""))
  end)
end)
