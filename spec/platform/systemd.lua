-- SPDX-License-Identifier: MIT
--
-- Runs docs/deploy/luaraft@.service with systemd. It changes /etc and calls the
-- OOM killer, so it runs only in the virtual machine of
-- scripts/platforms/arm64.

local Cluster = require "spec.real.cluster"
local raft = require "raft"

assert(Cluster.sh "grep -qw luaraft.spec /proc/cmdline" == 0,
  "expected the virtual machine of scripts/platforms/arm64")

local ADDRESS, TLS = "127.0.0.1:7101", "/etc/luaraft/tls"
local MACHINE = [[
local M = {}
M.__index = M
-- With a state of 1 MiB or more, a child process takes the snapshot.
function M.new() return setmetatable({ pad = ("x"):rep(3e6) }, M) end
function M:apply(rounds) self.rounds = rounds return rounds end
function M:query() return self.rounds end
function M:snapshot()
  for _ = 1, self.rounds or 0 do end
  return { rounds = self.rounds, pad = self.pad }
end
function M:digest() return { self.rounds } end
function M:restore(image) self.rounds, self.pad = image.rounds, image.pad end
return M
]]

local function sh(command)
  local code, text = Cluster.sh(command)
  assert.equal(0, code, command .. ": " .. text)
  return text
end

local function await(command)
  sh(("timeout 200 sh -c 'until %s; do sleep 0.5; done'"):format(command))
end

local function property(name)
  return sh("systemctl show luaraft@1 --value -p " .. name):match "[^\n]*"
end

describe("the unit of systemd", function()
  local client, pid

  -- Starts the member with these settings in addition to the unit's.
  local function start(settings)
    sh(("printf '[Service]\n%s\n' > /etc/systemd/system/luaraft@.service.d/"
      .. "spec.conf; systemctl daemon-reload; systemctl start luaraft@1")
      :format(settings))
    pid = property "MainPID"
    assert(client:propose(0))
  end

  local function snapshot(more)
    return sh(("luaraft snapshot --to %s --tls %s %s"):format(ADDRESS, TLS,
      more or ""))
  end

  -- Reads files, forks, answers HTTP, and stops in an orderly way.
  local function work()
    snapshot()
    sh(("luaraft cert member 1 --renew --tls %s; chown -R luaraft %s; luaraft"
      .. " backup --to %s --tls %s /tmp/backup.%s"):format(TLS, TLS, ADDRESS,
      TLS, pid))
    assert.matches("200 OK", sh(("printf 'GET /health HTTP/1.0\\r\\n\\r\\n' |"
      .. " openssl s_client -quiet -connect %s || true"):format(ADDRESS)))
    assert.equal(pid, property "MainPID")
    sh "systemctl stop luaraft@1"
    assert.equal("success", property "Result")
    assert.equal("", sh "dmesg -c | grep type=1326 || true") -- from seccomp
  end

  setup(function()
    sh(([[set -e
      echo luaraft:x:999:999::/: >> /etc/passwd
      echo luaraft:x:999: >> /etc/group
      mkdir -p /etc/luaraft /var/lib/luaraft \
        /etc/systemd/system/luaraft@.service.d
      cp docs/deploy/luaraft@.service /etc/systemd/system
      luaraft cert authority --tls TLS
      luaraft cert member 1 --tls TLS
      luaraft cert client operator --role admin --tls TLS
      luaraft init --id 1 --dir /var/lib/luaraft/1 --members 1=]] .. ADDRESS
      .. "; chown -R luaraft /var/lib/luaraft TLS"):gsub("TLS", TLS))
    local file = assert(io.open("/etc/luaraft/machine.lua", "w"))
    file:write(MACHINE)
    file:close()
    client = assert(raft.client { ADDRESS, tls = TLS, timeout = "120s" })
  end)

  after_each(function()
    Cluster.sh "systemctl stop luaraft@1"
  end)

  it("allows every system call of a member", function()
    start "SystemCallErrorNumber=" -- a refused call kills the process
    assert.matches("Seccomp:%s+2", sh("cat /proc/" .. pid .. "/status"))
    work()
  end)

  it("lets a member run with a stricter filter", function()
    start "SystemCallFilter=~@resources @privileged"
    work()
  end)

  it("restarts a member that was killed", function()
    start ""
    assert(client:propose(7))
    sh("kill -KILL " .. pid)
    assert.same({ true, 7 }, { client:query() })
    assert.equal("1", property "NRestarts")
  end)

  it("keeps a member whose child the OOM killer has killed", function()
    start ""
    assert(client:propose(1e11))
    snapshot "> /dev/null 2>&1 &"
    await "grep -qs raft-snapshot /proc/[0-9]*/comm"
    sh "echo f > /proc/sysrq-trigger"
    await 'dmesg | grep -q "Killed process.*raft-snapshot"'
    await 'journalctl -u luaraft@1 | grep -q "killed by the OOM killer"'
    assert.equal("active " .. pid,
      property "ActiveState" .. " " .. property "MainPID")
    -- The member now takes the endless snapshot itself, and applies nothing.
    assert(client:status(1))
    assert.equal(pid, property "MainPID")
  end)
end)
