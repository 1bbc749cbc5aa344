-- SPDX-License-Identifier: MIT
--
-- Tests "serve --peers", and certificates for any id, beside members that were
-- set up by hand.

local Cluster = require "spec.real.cluster"
local Fleet = require "spec.real.peers.fleet"
local raft = require "raft"
local shell = require "raft.internal.support.shell"
local tables = require "raft.internal.support.tables"
local whole_file = require "spec.support.whole_file"

-- Each program adds 1 to a counter of its own, and reads it.
local PROGRAMS = {
  { Fleet.LUA, "main.lua", [[
local options = { tls = os.getenv "LUARAFT_TLS", timeout = "60s" }
for at in os.getenv "LUARAFT_TO":gmatch "[^,]+" do
  options[#options + 1] = at
end
for _, module in ipairs { "raft.client", "raft.plain" } do
  local client = assert(require(module)(options))
  assert(client:propose { "add", module, 1 })
  assert(select(2, client:query { "get", module }) == 1)
  client:close()
end]] },
  { "/usr/bin/python3", "main.py", [[
from luaraft_client import Client
with Client(timeout=60) as client:
    client.propose(["add", "python", 1])
    assert client.query(["get", "python"]) == 1]] },
  { "node", "main.mjs", [[
import assert from "node:assert";
import { Client } from "./luaraft_client.mjs";
const client = new Client(undefined, { timeout: 60000 });
await client.propose(["add", "node", 1]);
assert.equal(await client.query(["get", "node"]), 1);
await client.close();]] },
}

describe("members by hand and peers #full", function ()
  local fleet, hosts, own, shared

  local function sh(format, ...)
    local code, printed = Cluster.sh("(" .. format:format(...) .. ")")
    if code ~= 0 then
      fleet:fail("%s: exit code %d: %s", format:format(...), code, printed)
    end
    return printed
  end

  local function issue(id)
    sh("%s cert member %d --tls %s", Cluster.COMMAND, id, own)
  end

  -- The directory 'own' has a certificate for each id.
  -- 'shared' has one for any id, with the number 1, from the same CA.
  before_each(function ()
    fleet = Fleet.new(4)
    hosts = { fleet.hosts[1], fleet.hosts[2], fleet.hosts[3] }
    own, shared = fleet.dir .. "/own", fleet.dir .. "/shared"
    sh("%s cert authority --tls %s && cp -a %s %s", Cluster.COMMAND, own,
      own, shared)
    assert(raft.cert.member { tls = shared, id = 1, any_id = true })
    for id = 1, 3 do
      issue(id)
    end
    sh("%s cert client ann --role admin --tls %s", Cluster.COMMAND, own)
    fleet.tls = own .. "/client-ann.crt"
  end)

  after_each(function ()
    fleet:close()
  end)

  local function as_new(host, tls, ...)
    return Fleet.serve(host, { "--tls", tls, ... })
  end

  local function as_peer(host, ...)
    return Fleet.serve(host, fleet:with_peers(host, { "--tls", shared, ... }))
  end

  local function init()
    for id, host in ipairs(hosts) do
      sh("%s init --id %d --dir %s --members 1=%s,2=%s,3=%s", Cluster.COMMAND,
        id, host.dir, hosts[1].at, hosts[2].at, hosts[3].at)
    end
  end

  local function start_all(words_of, ...)
    for _, host in ipairs(hosts) do
      Fleet.start(host, words_of(host, ...))
    end
    local ids = fleet:settle()
    fleet:await_writes(10)
    return ids
  end

  -- Restarts one host after the other. Writes must succeed without each host,
  -- so the two others must accept each other.
  local function roll(step, words_of, ...)
    for number, host in ipairs(hosts) do
      fleet.story = ("%s, host %d"):format(step, number)
      fleet:stop(host, "TERM")
      fleet:await_writes(5)
      Fleet.start(host, words_of(host, ...))
      fleet:settle()
      fleet:await_writes(5)
    end
  end

  it("adopts peers host by host, replaces a disk, and goes back", function ()
    init()
    fleet:allow_writes(math.huge)
    start_all(as_new, own)
    roll("the preparation", as_new, own, "--accept-any-id")
    roll("the adoption", as_peer)
    assert.same({ 1, 2, 3 }, fleet:settle())

    fleet.story = "the replacement"
    fleet:stop(hosts[2])
    Fleet.wipe(hosts[2])
    Fleet.start(hosts[2], as_peer(hosts[2]))
    local ids = fleet:settle()
    assert.is_true(ids[2] > 3)

    issue(ids[2])
    roll("the return to own certificates", as_new, own, "--accept-any-id")
    roll("the last step back", as_new, own)
    assert.same(ids, fleet:settle())
    fleet:check_writes()
  end)

  it("has clients that accept the mark, and pass a waiting host", function ()
    fleet:bootstrap()
    start_all(as_peer)
    -- This host waits for good, because its other peers never run.
    local waiting = fleet.hosts[4]
    local peers = ("IP:7101,IP:7102,IP:7103"):gsub("IP", waiting.ip)
    Fleet.start(waiting, as_new(waiting, shared, "--advertise", waiting.at,
      "--peers", peers))
    fleet:wait("a waiting host", function ()
      return Fleet.log(waiting):find "member.waiting"
    end)
    local to = table.concat(tables.append({ waiting.at }, fleet.peers), ",")
    local client = ("LUARAFT_TO=%s LUARAFT_TLS=%s"):format(to, fleet.tls)
    local function luaraft(words)
      return sh("%s %s %s --timeout 60s", client, Cluster.COMMAND, words)
    end
    luaraft [[propose '["add", "shell", 1]']]
    assert.equal("1\n", luaraft [[query '["get", "shell"]']])
    assert.equal(3, select(2, luaraft "members":gsub("voter", "")))

    sh("cp docs/clients/luaraft_client.* %s", fleet.dir)
    for _, program in ipairs(PROGRAMS) do
      local path = fleet.dir .. "/" .. program[2]
      whole_file.write(path, program[3])
      sh("%s %s %s", client, program[1], path)
      whole_file.write(path, (program[3]:gsub("60", "2")))
      -- If the timeout ends a last attempt, the error only says "no answer".
      fleet:wait("the advice in an error of " .. program[2], function ()
        return sh("%s LUARAFT_TO=%s %s %s || :", client, waiting.at, program[1],
          path):find "run luaraft bootstrap .* luaraft restore"
      end)
    end
    assert.matches('"role":"waiting"', sh("%s status --json --dir %s || :",
      Cluster.COMMAND, waiting.dir))
  end)

  it("lets a member by hand use the mark only as its id", function ()
    init()
    local certificate = shared .. "/member-1.crt"
    local words = as_new(hosts[2], certificate)
    local code, printed = Cluster.sh(shell.line("timeout 60 %s", words).text)
    assert.equal(1, code, printed)
    assert.matches("certificate of member 2, got that of member 1", printed)

    Fleet.start(hosts[1], as_new(hosts[1], certificate))
    Fleet.start(hosts[2], as_new(hosts[2], own))
    fleet:await_writes(1)
  end)

  it("lets a member by hand accept it only for that id", function ()
    init()
    Fleet.start(hosts[2], as_new(hosts[2], shared .. "/member-1.crt",
      "--accept-any-id"))
    Fleet.start(hosts[3], as_new(hosts[3], own))
    fleet:wait("a refusal", function ()
      return Fleet.log(hosts[3]):find
        "certificate of member 2, got that of member 1"
    end)
    local status = fleet:wait("a status", function ()
      return fleet:status(hosts[3])
    end)
    assert.same({ 0, 0 }, { status.links_up, status.leader })

    fleet:stop(hosts[2])
    Fleet.start(hosts[1], as_peer(hosts[1]))
    fleet:await_writes(1)
  end)
end)
