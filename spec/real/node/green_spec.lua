-- SPDX-License-Identifier: MIT
--
-- Tests situations in which a member cannot do its job although its process
-- runs: it must say so, and the way out that it names must work.

local Cluster = require "spec.real.cluster"
local raft = require "raft"
local web = require "spec.real.http.web"

describe("a member in trouble #once", function ()
  local cluster, strays

  -- Runs luaraft serve in the background, and returns its process id.
  local function serve(words, stderr)
    local _, pid = Cluster.sh(("%s serve %s > /dev/null 2> %s & echo $!")
      :format(Cluster.COMMAND, words, stderr or cluster.dir .. "/serve.log"))
    strays[#strays + 1] = pid:match "%d+"
    return strays[#strays]
  end

  local function stop(pid)
    Cluster.sh("kill " .. pid)
    cluster:wait("the end of serve", function ()
      return Cluster.has_ended(pid)
    end)
  end

  local function call(method, value)
    local client = cluster:client()
    local ok, result = client[method](client, value)
    client:close()
    if not ok then
      error(result .. "\n" .. select(2, Cluster.sh("tail " .. cluster.dir
        .. "/serve.log")))
    end
    return result
  end

  before_each(function ()
    strays = {}
  end)

  after_each(function ()
    for _, pid in ipairs(strays) do
      if not Cluster.has_ended(pid) then
        Cluster.sh("kill -KILL " .. pid)
      end
    end
    cluster:close()
  end)

  it("keeps committed entries that the leader lacks", function ()
    cluster = Cluster.new { steady = true, member = { machine = "raft.kv" } }
    local function halt(id)
      cluster:kill(id)
      cluster:wait_end(id)
    end
    cluster:start_all()
    call("propose", { "set", "k", "old" })
    cluster:ready()
    halt(3)
    cluster:kill(2, "STOP")
    Cluster.sh(("cp -r %s %s/copy"):format(cluster:dir_of(2), cluster.dir))
    cluster:kill(2, "CONT")
    call("propose", { "set", "k", "new" })
    cluster:kill(1, "STOP")
    halt(2)
    Cluster.sh(("cd %s && rm -r 2 && mv copy 2"):format(cluster.dir))
    cluster:start(2, nil, { election_timeout = "100ms",
      election_spread = "1h" })
    cluster:start(3, nil, { election_timeout = "100ms", check_quorum = "1h" })
    cluster:wait("member 3 to lead", function ()
      return (cluster:status(3) or {}).role == "leader"
    end)
    cluster:kill(1, "CONT")
    cluster:await_log(1, "up to %d+, that leader 3 lacks.*lost_commits")
    cluster:wait_end(1)
    cluster:wait("the leader to report it", function ()
      return cluster:status(3).members[1].differs == "lost_commits"
    end)
    halt(2)
    halt(3)

    local code, _, hint = cluster:luaraft("serve --dir %s", cluster:dir_of(1))
    assert.equal(8, code, hint)
    assert.matches("luaraft members --dir LEADER --voters 2,3\n", hint, 1, true)
    local values = {}
    for line in hint:gmatch "\n  luaraft (recover [^\n]+)" do
      local command = line:gsub("LEADER", cluster:dir_of(3))
      local exit_code, _, why = cluster:luaraft("%s", command)
      assert.equal(0, exit_code, why)
      local pid = serve("--dir " .. command:match "%-%-into (%S+)")
      values[#values + 1] = call("query", { "get", "k" })
      stop(pid)
    end
    assert.same({ "new", "old" }, values)
  end)

  it("shows a state that blocks snapshots, and can be repaired", function ()
    local source = [[
      require "raft.no_rollback"
      local Set = {}
      Set.__index = Set
      function Set.new() return setmetatable({ keys = {} }, Set) end
      function Set:apply(key) self.keys[key] = true end
      function Set:query(key) return self.keys[key] end
      function Set:snapshot() %s end
      function Set:restore(image) %s end
      return Set]]
    cluster = Cluster.new { count = 1 }
    local dir, at = cluster:dir_of(1), cluster.addresses[1]
    local pid = serve(web.write(cluster.dir .. "/set.lua", source:format(
      "return self.keys", "self.keys = image")) .. " --dir " .. dir)
    local fixed = web.write(cluster.dir .. "/fixed.lua", source:format([[
      local list = {}
      for key in pairs(self.keys) do list[#list + 1] = key end
      return list]], "for _, k in ipairs(image) do self.keys[k] = true end"))
    call("propose", 1.5)
    local way_out = "cannot be a key.*; .* serve FILE %-%-repair 1"
    local _, _, refusal = cluster:luaraft("snapshot --dir %s", dir)
    assert.matches(way_out, refusal)
    _, _, refusal = cluster:luaraft("upgrade %s --dir %s", fixed, dir)
    assert.matches(way_out, refusal)
    assert.matches("trouble on member 1: snapshot failed: .*" .. way_out,
      select(3, cluster:luaraft("status --to %s", at)))
    assert.matches('\nraft_trouble{[^}]*"snapshot_failed"[^}]*} 1',
      web.get(at .. "/metrics").body)
    for _, path in ipairs { "/health", "/health?linear" } do
      assert.matches('^{"healthy":true,"troubles":%["snapshot_failed"',
        web.get(at .. path).body)
    end

    stop(pid)
    serve(("%s --dir %s --repair 1"):format(fixed, dir))
    assert.is_true(call("query", 1.5))
    -- The trial would replay the log with the broken code.
    local code, _, why
      = cluster:luaraft("upgrade %s --dir %s --force", fixed, dir)
    assert.equal(0, code, why)
    assert.equal(0, (cluster:luaraft("backup --to %s %s/b", at, cluster.dir)))
    assert.not_matches("snapshot_failed", web.get(at .. "/health").body)
    assert.is_true(call("query", 1.5))
  end)

  it("warns of certificates and keys that will run out", function ()
    cluster = Cluster.new { count = 1, member = { machine = "raft.kv" } }
    local tls, at = cluster.dir .. "/tls", cluster.addresses[1]
    -- They begin an hour ago, so less than a quarter of their life is left.
    assert(raft.cert.authority { tls = tls, name = "spec", valid = "19min" })
    assert(raft.cert.member { tls = tls, id = 1, hosts = cluster.host,
      valid = "18min" })
    cluster:start(1, nil, { tls = tls, tls_allow_plain = true,
      limits = { key_bytes = "1KiB" } })
    web.wait_for(cluster, at .. "/health?linear")
    local key = 0
    local body = cluster:wait("the keys to fill up", function ()
      key = key + 1
      web.post(at .. "/propose", '["get","k"]', "-H",
        "Idempotency-Key: " .. key)
      return web.get(at .. "/health").body:match ".*keys_almost_full.*"
    end)
    assert.matches('"certificate_expiring","authority_expiring"', body)
  end)

  it("fails /health once its certificate has expired", function ()
    cluster = Cluster.new { count = 1, member = { machine = "raft.kv" } }
    local tls, at = cluster.dir .. "/tls", cluster.addresses[1]
    assert(raft.cert.authority { tls = tls, name = "spec" })
    assert(raft.cert.member { tls = tls, id = 1, hosts = cluster.host })
    cluster:start(1, nil, { tls = tls, tls_allow_plain = true })
    web.wait_for(cluster, at .. "/health")
    local function renew(valid)
      assert(raft.cert.member { tls = tls, id = 1, hosts = cluster.host,
        valid = valid, renew = true })
    end
    -- On a slow computer, a certificate may expire before the member loads it.
    local ends, seconds = 0, 1
    local answer = cluster:wait_slowly("the certificate to expire", function ()
      local got = web.get(at .. "/health")
      if got.status == 200 and Cluster.now() > ends then
        seconds = seconds * 2
        renew(seconds .. "s")
        ends = Cluster.now() + seconds + 2
      end
      return got.status ~= 200 and got
    end)
    assert.equal(503, answer.status)
    assert.matches("the certificate has expired", answer.body)
    renew "90d"
    web.wait_for(cluster, at .. "/health")
  end)

  it("warns when less than a tenth of its disk is free", function ()
    cluster = Cluster.new { count = 1 }
    if Cluster.sh("unshare -m mount -t tmpfs tmpfs " .. cluster.dir) ~= 0 then
      return pending "mounting needs root"
    end
    local at = cluster.addresses[1]
    local script = web.write(cluster.dir .. "/serve.sh", ([[
      set -e; mkdir $1; mount -t tmpfs -o size=400m tmpfs $1
      %s init --id 1 --dir $1/d --members 1=%s
      exec %s serve raft.kv --dir $1/d]]):format(Cluster.COMMAND, at,
      Cluster.COMMAND))
    local small = cluster.dir .. "/small"
    strays[1] = select(2, Cluster.sh(("unshare -m sh %s %s > /dev/null 2>&1 &"
      .. " echo $!"):format(script, small))):match "%d+"
    web.wait_for(cluster, at .. "/health")
    assert.not_matches("disk_", web.get(at .. "/health").body)
    assert.equal(0, (Cluster.sh(("nsenter -t %s -m sh -c 'mount -o remount,"
      .. "size=$(($(du -sk %s | cut -f1) * 105 / 100))k %s'"):format(strays[1],
      small, small))))
    local body = cluster:wait_slowly("the warning", function ()
      return web.get(at .. "/health").body:match ".*disk_almost_full.*"
    end)
    assert.matches('^{"healthy":true', body)
  end)

  it("ends on SIGTERM although nobody reads its log", function ()
    cluster = Cluster.new { count = 1 }
    local fifo = cluster.dir .. "/fifo"
    Cluster.sh("mkfifo " .. fifo)
    local reader = assert(io.open(fifo, "r+"))
    finally(function () reader:close() end)
    local pid = serve("raft.kv --dir " .. cluster:dir_of(1), fifo)
    repeat until reader:read "*l":find "raft.role" -- it handles signals now
    call("propose", { "set", "k", 1 })
    Cluster.sh("dd if=/dev/zero bs=1 oflag=nonblock of=" .. fifo)
    assert.equal(0, (cluster:luaraft("step-down --dir %s", cluster:dir_of(1))))
    stop(pid)
  end)
end)
