-- SPDX-License-Identifier: MIT
--
-- The clients of services, on real processes with TLS. Member 3 is a learner.

local Cluster = require "spec.real.cluster"
local Runs = require "spec.real.chaos_runs"
local raft = require "raft"
local shell = require "raft.internal.support.shell"
local web = require "spec.real.http.web"
local workshop = require "spec.support.workshop"

describe("real services", function ()
  local cluster, client, to

  local function start()
    cluster.steady_count = 3
    cluster:start_all()
    cluster:ready()
    cluster:wait("a learner", function ()
      return raft.admin(cluster:dir_of(1)):set { voters = { 1, 2 },
        learners = { 3 } }
    end)
  end

  local function stop(id)
    cluster:kill(id)
    cluster:wait_end(id)
  end

  lazy_setup(function ()
    cluster = Cluster.new { tls = true, member = { machine = "raft.services" } }
    local tls = cluster.member.tls
    assert(raft.cert.client { tls = tls, name = "reader", role = "read" })
    cluster.own = tls .. "/client-spec.crt"
    start()
    client = assert(raft.client { tls = cluster.own, timeout = "60s",
      cluster.addresses[1], cluster.addresses[2], cluster.addresses[3] })
    to = ("--to %s --tls %s --timeout 60s"):format(
      table.concat(cluster.addresses, ","), cluster.own)
  end)

  lazy_teardown(function ()
    client:close()
    cluster:close()
  end)

  local function read(name)
    local file = io.open(cluster.dir .. "/" .. name)
    local text = file and file:read "*a"
    return file and file:close() and text:match "^(.*)\n$"
  end

  local function spawn(words)
    return assert(raft.core.process_start { "/bin/sh", "-c",
      "exec " .. Cluster.COMMAND .. " " .. words, log = cluster.dir .. "/out" })
  end

  local function holder(name)
    return select(2, assert(client:query { "holder", name }))
  end

  it("return refusals as values, and count them apart", function ()
    assert.same({ nil, "take would have to wait", "not_ready",
      { refused = true } }, { client:propose { "take", "none", "1s" } })
    local status = select(2, assert(client:status(1)))
    assert.same({ 1, 0, 0 }, { status.commands.refused,
      status.commands.apply_failed, status.recent_commands.failed })
  end)

  it("say when to ask for a permit again", function ()
    local permit = { "permit", "hourly", 1, "1h" }
    assert(client:propose(permit))
    local _, message, code, detail = client:propose(permit)
    assert.same({ "permit would have to wait", "not_ready", true },
      { message, code, detail.refused })
    assert.near(3500 * 1000, detail.retry_ms, 110 * 1000)
    local response = web.post("https://" .. cluster.addresses[1] .. "/propose",
      '["permit", "hourly", 1, "1h"]', "-L", "--cacert",
      cluster.member.tls .. "/ca.crt", "--cert", cluster.own, "--key",
      (cluster.own:gsub("crt$", "key")))
    local ms = response.json.detail.retry_ms
    assert.same({ 422, { error = "apply_failed", refused = "not_ready",
      message = "refused(not_ready): permit would have to wait",
      detail = { retry_ms = ms } } }, { response.status, response.json })
    assert.equal(math.ceil(ms / 1000),
      tonumber(response.headers["retry-after"]))
  end)

  it("apply a command with a key once, and tell an index", function ()
    local put, take = { "put", "keyed", 1 }, { "take", "keyed", "1h" }
    local waiting = client:send_propose(take, { key = "t", wait = "1min" })
    local first = { client:propose(put, { key = "p" }) }
    assert.equal(2, #first)
    assert.equal("conflict", (select(3, client:propose(take, { key = "p" }))))
    local _, job, more = assert(waiting:wait())
    assert.is_true(more.age_us > 0)
    assert.same(job,
      (select(2, client:propose(take, { key = "t", wait = "1min" }))))
    assert.equal("conflict", (select(3, client:propose(take, { key = "t" }))))
    assert.equal("conflict",
      (select(3, client:propose(put, { key = "p", wait = "1min" }))))
    local code, out = cluster:luaraft(
      [[propose %s --key p --index '["put", "keyed", 1]']], to)
    assert.same({ 0, first[2] }, { code, tonumber(out:match '"result":(%d+)') })
    assert.same({ true, { queue = "keyed", value = 1, attempt = 1 } },
      { client:query({ "job", job.id }, { read = "stale", wait = "1min",
        index = tonumber(out:match '"index":(%d+)') }) })
  end)

  it("renew a lock, and leave the line on cancel", function ()
    local lock = assert(client:lock("a", { ttl = "1500ms", owner = "me" }))
    local waiting = client:send_propose({ "acquire", "a", "", "1h" },
      { wait = "1h" })
    assert.equal("not_ready",
      (select(3, client:lock("a", { wait = "1600ms" }))))
    assert.is_true(lock:held())
    assert.same({ owner = "me", token = lock.token }, holder "a")
    assert.is_true(waiting:cancel())
    assert.equal("cancelled", (select(3, waiting:wait())))
    assert.same({ true, true }, { lock:release() })
    assert.is_false(lock:held())
    assert(client:propose { "acquire", "a", "", "1ms" })
    client:run()
  end)

  it("run a command under luaraft lock", function ()
    local code, out = Cluster.sh(("echo in | %s lock %s b -- sh -c %s"):format(
      Cluster.COMMAND, to, "'cat; echo $LUARAFT_LOCK_TOKEN; exit 7'"))
    assert.equal(7, code)
    assert.matches("^in\n%d+\n$", out)
    assert.equal(127, (cluster:luaraft("lock %s b -- /no/such", to)))
    assert.equal(0, holder "b".token)
  end)

  it("say why lock and watch wait if no member answers #once", function ()
    stop(3)
    finally(function () cluster:start(3) end)
    for _, words in ipairs { "watch changes %s", "lock %s a -- true" } do
      local child = spawn(words:format(("--to %s --tls %s --timeout 50ms")
        :format(cluster.addresses[3], cluster.own)))
      cluster:wait("the warning", function ()
        return (read "out" or ""):find(words:match "^%a+"
          .. ": [^\n]*; still trying")
      end)
      assert.is_nil(child:ended())
      child:close()
    end
  end)

  it("let a reader watch a learner across its restart", function ()
    local reader = assert(raft.client { cluster.addresses[3],
      tls = cluster.member.tls .. "/client-reader.crt" })
    local child
    finally(function ()
      reader:close()
      return child and child:close()
    end)
    local keys = {}
    local call = reader:watch("changes", { after = "0-0", prefix = "w" },
      function (event) keys[#keys + 1] = event.value.key end)
    for i = 1, 2 do
      assert(client:propose { "set", "other", i })
      assert(client:propose { "set", "w" .. i, i })
      cluster:wait("an event", function () return keys[i] end, reader)
      if i == 1 then
        stop(3)
        cluster:start(3)
      end
    end
    assert.same({ "w1", "w2" }, keys)
    call:cancel()
    assert.equal("cancelled", (select(3, call:wait())))
    assert.equal("denied", (select(3, reader:lock "c")))
    child = spawn("watch changes --after 0-0 --prefix w2 " .. to)
    cluster:wait("a line", function ()
      return (read "out" or ""):find '"key":"w2"'
    end)
  end)

  it("keep a lock, its line and a watcher across an upgrade", function ()
    local lock, events = assert(client:lock("u", { ttl = "1min" })), {}
    local waiting = client:send_propose({ "acquire", "u", "next", "1h" },
      { wait = "1h" })
    local watch = client:watch("changes", { after = "0-0", prefix = "up" },
      function (event) events[#events + 1] = event.value.value end)
    assert(client:propose { "set", "up", 1 })
    local path = workshop.write [[
      local S = require("raft.service").new((require "raft.services"))
      function S.query:whoami()
        if not self.items.named then self:wait "changes" end
        return self:caller()
      end
      return S]]
    finally(function () os.remove(path) end)
    assert(raft.admin(cluster:dir_of(1)):upgrade { machine = path,
      backup = false })
    assert(client:propose { "set", "up", 2 })
    assert.same({ true, true }, { lock:release() })
    assert.is_true(select(2, assert(waiting:wait())) > lock.token)
    cluster:wait("the events", function () return events[2] end, client)
    assert.same({ 1, 2 }, events)
    watch:cancel()
  end)

  it("share no answer between clients with different names", function ()
    local own, calls = {}, {}
    finally(function ()
      for _, one in ipairs(own) do
        one:close()
      end
    end)
    for i, name in ipairs { "spec", "reader" } do
      own[i] = assert(raft.client { cluster.addresses[3], timeout = "60s",
        tls = ("%s/client-%s.crt"):format(cluster.member.tls, name) })
      for _ = 1, 50 do
        calls[own[i]:send_query({ "whoami" },
          { read = "follower", wait = "1min" })] = name
      end
      cluster:wait("the queries to wait", function ()
        return (cluster:status(3).waiting_reads or 0) >= 50 * i
      end, own[i])
    end
    assert(client:propose { "set", "named", true })
    for call, name in pairs(calls) do
      assert.same({ true, name }, { call:wait() })
    end
  end)

  -- A restore and a recovery both return to an earlier state.
  local function go_back(name, save, revert)
    assert(client:propose { "acquire", name, "kept", "1h" })
    save()
    local _, token = assert(client:propose { "acquire", name .. 2, "", "1h" })
    assert(client:propose { "set", "lost", 1 })
    local _, before = assert(client:query { "events", "changes" })
    revert()
    local fresh = assert(raft.client { cluster.addresses[3],
      cluster.addresses[1], tls = cluster.own, timeout = "60s" })
    client:close()
    client = fresh
    assert.equal("kept", holder(name).owner)
    assert.is_true(token
      < select(2, assert(client:propose { "acquire", name .. 2, "", "1h" })))
    assert(client:propose { "set", "same number", 1 })
    assert.equal("position_lost", (select(3,
      client:watch("changes", { after = before.position }, error):wait())))
  end

  it("keep tokens growing after a restore, and lose positions", function ()
    local file = cluster.dir .. "/backup"
    go_back("restore", function ()
      assert(raft.backup.save { to = cluster.addresses, tls = cluster.own,
        file = file })
    end, function ()
      for id = 1, 3 do
        stop(id)
        shell.run("rm -r %s", cluster:dir_of(id))
        assert(raft.backup.restore { file = file, id = id,
          dir = cluster:dir_of(id), members = cluster.addresses })
      end
      local tls = cluster.member.tls
      shell.run("rm -r %s", tls)
      assert(raft.cert.authority { tls = tls, name = "spec-restored" })
      assert(raft.cert.client { tls = tls, name = "spec", role = "admin" })
      for id = 1, 3 do
        assert(raft.cert.member { tls = tls, id = id, hosts = cluster.host })
      end
      start()
    end)
  end)

  it("do the same after a recovery from a learner", function ()
    go_back("recover", function ()
      cluster:ready()
      stop(3)
    end, function ()
      stop(1)
      stop(2)
      shell.run("cd %s && mv 3 old", cluster.dir)
      assert(raft.recover { dir = cluster.dir .. "/old", lost = { 1, 2 },
        into = cluster:dir_of(3), accept_loss = true,
        tls = cluster.member.tls })
      cluster:start(3)
    end)
  end)
end)

describe("10,000 commands that wait #once", function ()
  it("write nothing, and the next ones are refused", function ()
    local cluster = Cluster.new { count = 1, member = {
      machine = "raft.services.queue", -- no roll call begins within the spec
      machine_options = { waiters = 10000, claim = "1h" },
      limits = { waits = 10000, wait = "1h" } } }
    local clients, calls, take = {}, {}, { "take", "q", "1h" }
    finally(function ()
      for _, client in ipairs(clients) do
        client:close()
      end
      cluster:close()
    end)
    cluster:start(1)
    cluster:leader()
    for i = 1, 10 do
      clients[i] = cluster:client()
      for _ = 1, 1000 do
        calls[#calls + 1] = clients[i]:send_propose(take, { wait = "1h" })
      end
      cluster:wait("the waiters", function ()
        return cluster:status(1).waiting_reads == #calls
      end, clients[i])
    end
    local function entries() -- but for the ticks, which save the time
      local status = cluster:status(1)
      return status.applied - status.ticks
    end
    local client, before = clients[1], entries()
    assert.equal("too_many_waiters",
      (select(3, client:propose(take, { wait = "1h" }))))
    local refused = web.post(cluster.addresses[1] .. "/query?wait=1min",
      '["ready", ["take", "q", "1h"]]')
    assert.equal("503 overloaded", web.outcome(refused))
    assert.matches("the limit waits", refused.json.message)
    assert.equal(before + 1, entries())
    assert(client:propose { "put", "q", "job" })
    assert.equal("job", select(2, assert(calls[1]:wait())).value)
    assert.equal(9999, cluster:status(1).waiting_reads)
  end)
end)

describe("the workloads of services under SIGKILL", function ()
  for _, name in ipairs { "lock", "jobs #full", "watch #full" } do
    it("pass: " .. name, function ()
      local runs = Runs.new()
      finally(function () runs:close() end)
      local wanted = { faults = { crash = 2 }, calls = 10 }
      local path = runs:until_enough(wanted, "kills", ([[
        local workload = raft.workload.%s { ttl = "500ms" }
        return raft.scenario { machine = workload.machine, workload = workload,
          machine_options = { claim = "200ms" },
          nemesis = raft.nemesis.limit(9, raft.nemesis.crash { every = "1s",
            target = "leader", lasts = "300ms" }) }]]):format(name:match "%a+"))
      local code, out = runs:run(path)
      assert.equal(0, code, out)
    end)
  end
end)
