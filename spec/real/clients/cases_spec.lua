-- SPDX-License-Identifier: MIT
--
-- Runs each case of cases/list.lua with all four clients at once.
-- Some specs get the tag #full. scripts/test looks for that word in this file.

local Cluster = require "spec.real.cluster"
local Drivers = require "spec.real.clients.cases.drivers"
local Servers = require "spec.real.clients.cases.servers"
local certificates = require "spec.real.clients.cases.certificates"
local list = require "spec.real.clients.cases.list"
local rig = require "spec.real.clients.rig"
local web = require "spec.real.http.web"

-- A correct client gives these codes if the computer stalls. The case then
-- begins again, with new clients.
local AFTER_STALL = { session_expired = true, timeout = true, unknown = true,
  unreachable = true }
local ROUNDS_MAX = 3

describe("each client #once", function ()
  local dir, drivers, servers, member_folder
  local round = 0

  lazy_setup(function ()
    dir = Cluster.folder()
    servers, drivers = Servers.new(dir), Drivers.new(dir)
    certificates.make(dir)
  end)

  lazy_teardown(function ()
    servers:close()
    drivers:close()
    rig.sh("rm -r %s", dir)
  end)

  local function install(client, member)
    if client then
      certificates.install(dir, client, dir .. "/client")
    end
    if member then
      servers:restart_secure(dir .. "/member", function ()
        certificates.install(dir, member, dir .. "/member")
      end)
      member_folder = member
    end
  end

  local function begin(case)
    round = round + 1
    servers:reset()
    install(case.client, case.member ~= member_folder and case.member)
    if case.front then
      certificates.install(dir, case.front, dir .. "/front")
    end
    local to = {}
    for i, name in ipairs(case.to or case.name or { "secure" }) do
      to[i] = servers:address(name)
    end
    if case.name then
      web.write(dir .. "/addresses", (table.concat(to, " "):gsub(":7101", "")))
      to = { "raft.test:7101" }
    end
    drivers:ask({ to = to, tls = case.client and dir .. "/client",
      timeout = case.timeout or Cluster.WAIT }, round)
  end

  local function act(step)
    if type(step) == "string" then
      servers[step](servers)
    elseif step.at then
      servers:propose(step.at, step.command)
    else
      install(step.client, step.member)
    end
  end

  local function call(step, number, wrong)
    local answers = drivers:ask(step, round, function ()
      for _, action in ipairs(step.meanwhile or {}) do
        act(action)
      end
    end)
    for name, answer in pairs(answers) do
      local expected, difference = step.gives, (step.but or {})[name]
      if difference then
        assert.is_string(difference[2])
        expected = difference[1]
      end
      if answer[1] ~= expected and not wrong[name] then
        wrong[name] = { step = number, expected = expected, got = answer[1],
          message = answer[2] }
      end
    end
  end

  -- Returns the first wrong answer of each client.
  local function run(case)
    local wrong = {}
    begin(case)
    for i = 2, #case do
      local step = case[i]
      if type(step) == "table" and step.gives ~= nil then
        call(step, i - 1, wrong)
      else
        act(step)
      end
    end
    return wrong
  end

  local function may_have_stalled(wrong)
    for _, one in pairs(wrong) do
      if not AFTER_STALL[one.got] then
        return false
      end
    end
    return next(wrong) ~= nil
  end

  for _, case in ipairs(list) do
    it(case[1], function ()
      local last = round + ROUNDS_MAX
      local wrong = run(case)
      while round < last and may_have_stalled(wrong) do
        wrong = run(case)
      end
      assert(not next(wrong), Cluster.source(wrong))
    end)
  end

  -- The two servers have states of their own, so an answer names its server.
  for _, read in ipairs { "follower", "stale" } do
    it(("picks a random member for %s reads"):format(read), function ()
      for _, server in ipairs { "single", "leader" } do
        begin { to = { server } }
        drivers:ask({ propose = { "set", "server", server } }, round)
      end
      local seen = { single = {}, leader = {} }
      for _ = 1, 30 do
        begin { to = { "single", "leader" } }
        local order = { query = { "get", "server" }, read = read }
        for name, answer in pairs(drivers:ask(order, round)) do
          seen[answer[1]][name] = true
        end
      end
      assert.same(seen.single, seen.leader)
    end)
  end

  it("leaves a slow member #full", function ()
    for _, server in ipairs { "single", "trio" } do
      servers:propose(server, { "set", "server", server })
    end
    local throttle, has_left = servers:throttle(), {}
    finally(function () throttle:close() end)
    local function all_have_left()
      servers:propose("trio", { "set", "busy", true })
      local order, all = { query = { "get", "server" }, read = "stale" }, true
      for name, answer in pairs(drivers:ask(order, round)) do
        if answer[1] ~= "single" then
          assert.equal("trio", answer[1])
          has_left[name], all = true, false
        end
      end
      return all
    end
    repeat -- until each client has once picked the slow member
      begin { to = { "trio", "single" } }
      servers.clusters.trio:wait("the clients to leave", all_have_left)
    until has_left.C and has_left.plain and has_left.Python
      and has_left.JavaScript
  end)

  it("returns to a leader that comes into reach #full", function ()
    begin { to = { "hidden's follower" } }
    local cluster, count = servers.clusters.hidden, 0
    local function commands_at_follower()
      local metrics = web.get(cluster.addresses[2] .. "/metrics").body
      return assert(metrics:match "\nraft_forwarded_total{[^}]*} (%d+)")
    end
    local function is_forwarded()
      local before, wrong = commands_at_follower(), {}
      count = count + 1
      call({ propose = { "add", "$own", 1 }, gives = count }, count, wrong)
      assert.same({}, wrong)
      return commands_at_follower() ~= before
    end
    assert.is_true(is_forwarded())
    servers:named_is_leader()
    cluster:wait_slowly("the return", function () return not is_forwarded() end)
  end)

  -- It is sent only once, and the clients over HTTP have no such call.
  it("in C asks for a status past a name's closed address", function ()
    begin { name = { "closed", "leader" } }
    assert.equal(0, (Cluster.sh(drivers.environment .. Cluster.COMMAND
      .. " status --to raft.test:7101 --timeout 60s")))
  end)
end)
