-- SPDX-License-Identifier: MIT
--
-- Runs the command lines of docs/deploy on three simulated hosts. Each host is
-- a network namespace, and a bridge in a fourth namespace connects them.
--
-- The spec creates nothing in its own namespace. Everything that it creates has
-- a common name prefix and is removed at the end.

local Cluster = require "spec.real.cluster"
local json = require "raft.internal.support.json"
local whole_file = require "spec.support.whole_file"

local LUA = rawget(_G, "jit") and "luajit" or "lua" .. _VERSION:match "%d.%d"

local read = whole_file.read

local UNIT = "\nExecStart=/usr/local/bin/luaraft ([^\n]+)\n"
local SERVE = "\nluaraft (serve [^\n]+)\n"
local COMPOSE = "\n  command: %[(.-)%]\n"

-- For each member: a deployment file, and a pattern that extracts the arguments
-- of luaraft from it.
local WITH_PEERS = {
  { "docs/deploy/luaraft.service", UNIT },
  { "docs/deploy.md", SERVE },
  { "docs/deploy/compose/compose.yaml", COMPOSE },
}
local BY_HAND = {
  { "docs/deploy/luaraft@.service", UNIT },
  { "docs/reference/by-hand.md", SERVE },
  { "docs/deploy/Containerfile", "\nCMD %[(.-)%]\n" },
}

-- Returns those arguments, with the default of each ${VARIABLE:-default}.
local function arguments_of(command)
  local words = read(command[1]):match(command[2])
  return (words:gsub("%${[%u_]+:%-(.-)}", "%1"))
end

local function words_of(commands, id, dir)
  return (arguments_of(commands[id]):gsub('",?%s*', " ")
    :gsub("${PEERS}", read "docs/deploy.md":match "echo PEERS=(%S+)")
    :gsub("member(%d):", "10.0.0.%1:")
    :gsub("/etc/luaraft/machine.lua", "lua/raft/kv.lua")
    :gsub("%-%-dir +%S+", ("--dir %s/%d"):format(dir, id))
    :gsub("/etc/luaraft/tls", dir .. "/tls" .. id))
end

-- Returns the nth shell block of a page, adapted to member 'id'.
local function block(page, nth, id, dir)
  for text in read(page):gmatch "\n```sh\n(.-\n)```" do
    nth = nth - 1
    if nth == 0 then
      return (text:gsub("^id=1", "id=" .. id):gsub("~/tls", dir .. "/tls")
        :gsub("/var/lib/luaraft/%$id", dir .. "/" .. id))
    end
  end
end

describe("docs/deploy.md #once", function ()
  local dir, tag

  local function ip(format, ...)
    local code, out = Cluster.sh("ip " .. format:format(...))
    assert.equal(0, code, out)
  end

  -- Returns the reason why network namespaces are unavailable, or nil.
  local function obstacle()
    if Cluster.sh "test $(id -u) = 0" ~= 0 then
      return "network namespaces need root"
    elseif Cluster.sh "command -v ip" ~= 0 then
      return "ip is not installed"
    end
    local code, out = Cluster.sh(("ip netns add %s-hub"):format(tag))
    return code ~= 0 and "no network namespaces here: " .. out or nil
  end

  local function build()
    ip("-n %s-hub link add br0 type bridge", tag)
    ip("-n %s-hub link set br0 up", tag)
    for id = 1, 3 do
      ip("netns add %s-%d", tag, id)
      ip("link add p%d netns %s-hub type veth peer name eth0 netns %s-%d", id,
        tag, tag, id)
      ip("-n %s-hub link set p%d master br0 up", tag, id)
      ip("-n %s-%d addr add 10.0.0.%d/24 dev eth0", tag, id, id)
      ip("-n %s-%d link set eth0 up", tag, id)
      ip("-n %s-%d link set lo up", tag, id)
    end
  end

  -- Runs commands on a host, using the luaraft of this checkout.
  local function on(id, commands)
    local path = ("%s/%d.sh"):format(dir, id)
    local file = assert(io.open(path, "w"))
    file:write(("luaraft() { %s scripts/luaraft \"$@\"; }\n"):format(LUA),
      "tls=", dir, "/tls\n", commands)
    file:close()
    return Cluster.sh(("ip netns exec %s-%d sh -e %s"):format(tag, id, path))
  end

  local function serve(id, words)
    local code, out = Cluster.sh(("ip netns exec %s-%d %s scripts/luaraft %s"
      .. " > %s/%d.log 2>&1 < /dev/null & echo $! >> %s/pids"):format(tag, id,
      LUA, words, dir, id, dir))
    assert.equal(0, code, out)
  end

  -- Runs luaraft status on one host, and returns the statuses by member id.
  local function status(id)
    local _, out = on(id, "luaraft status --json --timeout 2s --tls $tls"
      .. " --to 10.0.0.1:7101,10.0.0.2:7101,10.0.0.3:7101")
    local rows = {}
    for line in out:gmatch "{[^\n]+}" do
      local ok, row = json.decode(line)
      if ok then
        rows[row.id] = row
      end
    end
    return rows
  end

  local function await(what, fn)
    local ends = Cluster.now() + Cluster.WAIT
    while true do
      local result = fn()
      if result then
        return result
      end
      assert(Cluster.now() < ends, what)
    end
  end

  before_each(function ()
    dir = Cluster.folder()
    tag = "lr" .. dir:match "%w+$"
  end)

  after_each(function ()
    Cluster.sh(([[
      for pid in $(cat %s/pids); do kill -9 $pid; done
      for name in $(ip netns list | grep -o '^%s-[^ ]*'); do
        ip netns del $name
      done
      rm -rf %s]]):format(dir, tag, dir))
  end)

  local function start_by_hand()
    local page = "docs/reference/by-hand.md"
    assert.equal(0, (on(1, block(page, 2, 1, dir))))
    for id = 1, 3 do
      local code, out = on(id, block(page, 3, id, dir)
        .. "install -D -t $tls$id $tls/ca.crt $tls/member-$id.*")
      assert.equal(0, code, out)
      local words = words_of(BY_HAND, id, dir)
      if id == 1 then
        code, out = on(1, "luaraft " .. words:gsub(" %-%-tls %S+", ""))
        assert.equal(1, code)
        assert.matches("insecure", out)
      end
      serve(id, words)
    end
  end

  local function start_with_peers()
    assert.equal(0, (on(1, block("docs/deploy.md", 2, 1, dir))))
    for id = 1, 3 do
      assert.equal(0, (on(id,
        ("install -D -t ${tls}%d $tls/ca.crt $tls/member-1.*"):format(id))))
      serve(id, words_of(WITH_PEERS, id, dir))
    end
  end

  local function survives_isolation(start)
    local why = obstacle()
    if why then
      pending(why)
      return
    end
    build()
    start()
    local commands = block("docs/deploy.md", 4, 1, dir)
    if start == start_by_hand then
      commands = commands:gsub("luaraft bootstrap[^\n]*\n", "")
    end
    local code, out = on(1, commands)
    assert.equal(0, code, out)
    local leader = await("a leader", function ()
      for id, row in pairs(status(1)) do
        if row.role == "leader" then
          return id
        end
      end
    end)
    local other = leader % 3 + 1
    ip("-n %s-hub link set p%d down", tag, leader)
    assert.equal(0, (on(other, [[
      luaraft propose --tls $tls --timeout 30s '["set", "x", 2]' \
        --to 10.0.0.1:7101,10.0.0.2:7101,10.0.0.3:7101]])))
    assert.equal(1, (on(leader, ([[
      luaraft query --tls $tls --timeout 2s '["get", "x"]' \
        --to 10.0.0.%d:7101]]):format(leader))))
    ip("-n %s-hub link set p%d up", tag, leader)
    await("the one that was cut off to have it", function ()
      local _, seen = on(leader, ([[
        luaraft query --tls $tls --read stale '["get", "x"]' \
          --to 10.0.0.%d:7101]]):format(leader))
      return seen == "2\n"
    end)
  end

  it("runs on three hosts, and survives the isolation of one", function ()
    survives_isolation(start_with_peers)
  end)

  it("does the same with members that were set up by hand", function ()
    survives_isolation(start_by_hand)
  end)

  it("starts a container as the compose file does", function ()
    -- Users of the bare image may rely on redirects.
    local arguments = arguments_of(WITH_PEERS[3])
      :gsub('%s+"%-%-peers".*"%-%-forward",', "")
    assert.matches("\nCMD [" .. arguments .. "]\n",
      read "docs/deploy/Containerfile", 1, true)
    assert.matches('\nENTRYPOINT ["lua5.4", "/usr/local/bin/luaraft"]\n',
      read "docs/deploy/Containerfile", 1, true)
  end)

  it("has valid systemd units", function ()
    if Cluster.sh "command -v systemd-analyze" ~= 0 then
      pending "systemd-analyze is not installed"
      return
    end
    local unit = read "docs/deploy/luaraft@.service"
    local function judged(text)
      local path = dir .. "/luaraft@1.service"
      whole_file.write(path, (text:gsub("/usr/local/bin/luaraft", "/bin/true")))
      local code, out = Cluster.sh("systemd-analyze verify --man=no " .. path)
      return code == 0 and out or "exit code " .. code .. ": " .. out
    end
    assert.equal("", judged(unit))
    assert.equal("", judged(read "docs/deploy/luaraft.service"))
    assert.matches("Unknown key", judged((unit:gsub("Restart=", "Restat="))))
  end)
end)
