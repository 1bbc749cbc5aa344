-- SPDX-License-Identifier: MIT
--
-- A client's certificate gets another name while commands with keys are in
-- doubt. Each program prints their outcomes, that of a repetition, and then the
-- result of a new command.

local Cluster = require "spec.real.cluster"
local raft = require "raft"
local rig = require "spec.real.clients.rig"
local shell = require "raft.internal.support.shell"
local web = require "spec.real.http.web"

local LUA = { ending = "lua", command = Cluster.COMMAND:match "%S+" }
local PYTHON, JAVASCRIPT = rig.LANGUAGES[1], rig.LANGUAGES[2]

local FOR_LUA = [[
local client = assert(require(arg[1]) { os.getenv "LUARAFT_TO", tls = arg[2],
  timeout = "60s" })
local function add(key)
  local ok, result, code, detail = client:propose({ "add", "n", 1 },
    { key = key })
  return ok and result or detail and detail.key_expired and "key_expired"
    or code
end
assert(client:query { "get", "n" })
print "ready" io.stdout:flush()
while not io.open(arg[2] .. "/go") do os.execute "sleep 0.01" end
print(add "a" .. " " .. add "a" .. " " .. add())
]]

local FOR_PYTHON = [[
import asyncio, os, sys
from luaraft_client import AsyncClient, OutcomeUnknown

async def main(keys, tls):
    async def add(key=None):
        try:
            return await client.propose(["add", "n", 1], key=key)
        except OutcomeUnknown as error:
            return error.code

    async with AsyncClient(tls=tls, timeout=60, batch=len(keys) > 1) as client:
        await client.query(["get", "n"])
        print("ready", flush=True)
        while not os.path.exists(tls + "/go"):
            await asyncio.sleep(0.01)
        outcomes = set(await asyncio.gather(*map(add, keys)))
        print(*outcomes, await add("a"), await add())

asyncio.run(main(*sys.argv[1:]))
]]

local FOR_JAVASCRIPT = [[
import fs from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { Client, OutcomeUnknown } from "./luaraft_client.mjs";

const [keys, tls] = process.argv.slice(2);
const client = new Client(undefined, { tls, timeout: 60000 });
const add = (key) => client.propose(["add", "n", 1], { key })
  .catch((error) => error instanceof OutcomeUnknown && error.code);
await client.query(["get", "n"]);
console.log("ready");
while (!fs.existsSync(`${tls}/go`)) await sleep(10);
const outcomes = new Set(await Promise.all([...keys].map(add)));
console.log([...outcomes, await add("a"), await add()].join(" "));
await client.close();
]]

local CASES = {
  { "raft.client", LUA, FOR_LUA, "raft.client", count = 1 },
  { "raft.plain", LUA, FOR_LUA, "raft.plain", count = 1 },
  { "Python", PYTHON, FOR_PYTHON, "a", count = 1 },
  { "Python's batches", PYTHON, FOR_PYTHON, "ab", count = 2 },
  { "JavaScript", JAVASCRIPT, FOR_JAVASCRIPT, "ab", count = 2 },
}

local function start(cluster, language, program, arguments)
  if language ~= LUA then
    return rig.start(cluster, language, program, arguments)
  end
  return assert(shell.open("env %s timeout 120 %s %s %s 2>&1; echo exit $?",
    "LUARAFT_TO=" .. cluster.to, LUA.command,
    web.write(cluster.dir .. "/main.lua", program), arguments))
end

describe("a key is not repeated under another name #once", function()
  for _, case in ipairs(CASES) do
    it("by " .. case[1], function()
      local cluster = Cluster.new { count = 2, tls = true, steady = true,
        member = { machine = "raft.kv" } }
      finally(function() cluster:close() end)
      local tls, own = cluster.member.tls, cluster.dir .. "/own"
      local function rename(name)
        assert(raft.cert.client { tls = tls, name = name, role = "write" })
        rig.sh("mkdir -p %s; cd %s; cp ca.crt %s; for x in crt key; do"
          .. " mv client-%s.$x %s/tls.$x; done", own, tls, own, name, own)
      end
      rename "old"
      cluster.to = cluster.addresses[1]
      cluster:start_all()
      cluster:ready()
      local pipe = start(cluster, case[2], case[3], { case[4], own })
      assert.equal("ready", pipe:read "*l")
      cluster:kill(2, "STOP")
      local last = cluster:status(1).last + case.count
      web.write(own .. "/go", "")
      cluster:wait("the commands to be stored", function()
        return cluster:status(1).stable >= last
      end)
      rename "new"
      cluster:kill(1)
      cluster:kill(2, "CONT")
      cluster:start(1)
      assert.equal(("key_expired key_expired %d\n"):format(case.count + 1),
        rig.finish(pipe))
    end)
  end
end)
