-- SPDX-License-Identifier: MIT
--
-- The bank of docs/callers.md on real members: each way in which events leave a
-- member, and callers in luaraft dev and luaraft chaos.

local Cluster = require "spec.real.cluster"
local Runner = require "spec.real.dev.runner"
local Site = require "spec.real.tls.site"
local bank = require "spec.services.bank"
local chaos = require "raft.chaos"
local plain = require "raft.plain"
local raft = require "raft"
local rig = require "spec.real.clients.rig"
local shell = require "raft.internal.support.shell"

-- Each program prints Ann's first event, drops the topic while only a hidden
-- event is left to pass, prints the next one, and then tries the topic "audit".
local PROGRAMS = { py = [[
from luaraft_client import Client, Refused
with Client() as client:
    watch = client.watch("ledger", after="0-0")
    print(next(watch)["value"]["cents"])
    client.propose(["drop"])
    client.propose(["deposit", 1, 11])
    print(next(watch)["value"]["cents"])
    try:
        next(client.watch("audit", after="0-0"))
    except Refused as error:
        print(error.code)
]], mjs = [[
import { Client } from "./luaraft_client.mjs";
const client = new Client();
const watch = async (topic) =>
  (await client.watch(topic, { after: "0-0" }))[Symbol.asyncIterator]();
const ledger = await watch("ledger");
console.log((await ledger.next()).value.value.cents);
await client.propose(["drop"]);
await client.propose(["deposit", 1, 11]);
console.log((await ledger.next()).value.value.cents);
await (await watch("audit")).next().catch((error) => console.log(error.code));
await client.close();
]] }

local MORE = [[
function Bank.command:drop() service.drop_topic(self, "ledger") end
callers.restrict_topics(Bank, function(self, topic)
  return not self.is_closed
end)
function Bank.command:close()
  self.is_closed = true
  self:publish("ledger", { account = 1, cents = 99 })
end
callers.restrict_events(Bank, function(_, _, value)
  return value.cents ~= 13 or error "unlucky"
end)]]

describe("a member hides events #slow", function()
  local site, ann, crt

  before_each(function()
    site = Site.new(1)
    Site.write(site.dir .. "/bank.lua", bank.with(MORE))
    assert(site:start(1, { machine = site.dir .. "/bank.lua" }))
    crt = site:issue("ann", "write")
    ann = site:client(crt)
    local bob = site:client((site:issue("bob", "write")))
    assert(ann:propose { "open" })
    assert(bob:propose { "open" })
    assert(bob:propose { "deposit", 2, 20 })
    assert(ann:propose { "deposit", 1, 10 })
    assert(bob:propose { "deposit", 2, 21 })
  end)

  after_each(function() site:close() end)

  for name, new in pairs { client = raft.client, plain = plain } do
    it("from raft." .. name, function()
      local client, seen = assert(new { site.addresses[1], tls = crt }), {}
      finally(function() client:close() end)
      local _, _, code = client:watch("ledger", { after = "0-0" },
        function(event)
          seen[#seen + 1] = event.value.cents
          assert(ann:propose { "close" })
        end):wait()
      assert.same({ { 10 }, "denied" }, { seen, code })
    end)
  end

  for _, language in ipairs(rig.LANGUAGES) do
    it("from " .. language.name .. ", which moves past them #once", function()
      local cluster = { dir = site.dir, host = site.host,
        to = site.addresses[1], member = { tls = crt } }
      assert.equal("10\n11\ndenied\n", rig.finish(rig.start(cluster, language,
        PROGRAMS[language.ending], {})))
    end)
  end

  -- Withdraws the right after a command's first line, and returns its output.
  local function output_of(command)
    local pipe = assert(io.popen("timeout 120 " .. command .. " 2>&1"))
    local first = pipe:read "*l"
    assert(ann:propose { "close" })
    local out = first .. "\n" .. pipe:read "*a"
    pipe:close()
    assert.matches('"cents":10.*denied', out)
    assert.equal(1, select(2, out:gsub("cents", "")), out)
    return out
  end

  it("from luaraft watch #once", function()
    output_of(("%s watch ledger --after 0-0 --to %s --tls %s"):format(
      Cluster.COMMAND, site.addresses[1], crt))
  end)

  it("from a stream, which moves past them with the same answer", function()
    local out = output_of(("curl -sSN --noproxy '*' --cacert %s/ca.crt --cert"
      .. " %s --key %s 'https://%s/events?topic=ledger&after=0-0'"):format(
      site.tls, crt, crt:gsub("crt$", "key"), site.addresses[1]))
    assert.matches("\nid: 3%-%d+\nevent: failure", out)
    assert.equal(1, site:status(1).queries.ok)
  end)

  it("at which a rule fails, and logs that", function()
    assert(ann:propose { "deposit", 1, 13 })
    local _, answer = assert(ann:query { "events", "ledger", "0-0" })
    assert.equal(1, #answer.events)
    site:traced(1, "unlucky", "machine.error")
  end)
end)

describe("callers have names #once #slow", function()
  local dir

  before_each(function()
    dir = Cluster.folder()
    Site.write(dir .. "/bank.lua", bank.with [[
      function Bank.ready:enter() return self.auditors[who(self)], "audit" end
      function Bank.command:enter() return who(self) end]])
  end)

  after_each(function() shell.run("rm -rf -- %s 2> /dev/null", dir) end)

  it("in luaraft dev, as the manual shows", function()
    local dev = Runner.start(dir, { "bank.lua" })
    finally(function() dev.child:close() end)
    for line in bank.DIALOGUE:gmatch "[^\n]*\n" do
      if line:find "^> " then
        dev.child:write(line:sub(3))
      end
      dev:expect((line:gsub("%p", "%%%0")))
    end
    dev.child:write "as ann\nenter\nas boss\nappoint ann true\n"
    dev:expect 'enter: "ann"'
    dev.child:write ":reset\n"
    assert.equal("1", dev:type "open")
    assert.matches("^error: expected a letter", dev:type "as 7")
    dev.child:write "as\n"
    assert.matches("you need a certificate", dev:type "open")
  end)

  it("in luaraft dev, which sends a call that has no row", function()
    Site.write(dir .. "/shop.lua", bank.SHOP)
    local dev = Runner.start(dir, { "shop.lua" })
    finally(function() dev.child:close() end)
    assert.matches("may not call purge", dev:type "purge hooks")
  end)

  it("in luaraft dev, where a plain machine keeps the word", function()
    local dev = Runner.start(dir, { Site.who { dir = dir } })
    finally(function() dev.child:close() end)
    assert.equal("null", dev:type "as ann")
    dev:type ":as ann"
    assert.equal('"ann"', dev:type "as bob")
  end)

  it("in luaraft chaos, but only with TLS", function()
    local scenario = raft.scenario { machine = dir .. "/bank.lua", members = 1,
      run = function(cluster)
        cluster:client { caller = "boss", timeout = "60s" }
          :propose { "appoint", "ann", true }
      end }
    assert.is_true(chaos.run(scenario, { dir = dir .. "/a", tls = true }).ok)
    assert.matches("only with %-%-tls",
      chaos.run(scenario, { dir = dir .. "/b" }).not_applicable)
  end)
end)
