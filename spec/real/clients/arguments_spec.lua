-- SPDX-License-Identifier: MIT
--
-- Rules, guards, commands, queries and timers get every argument that a client
-- has sent, wherever nil and null stand among them.

local Cluster = require "spec.real.cluster"
local json = require "raft.internal.support.json"
local plain = require "raft.plain"
local raft = require "raft"
local rig = require "spec.real.clients.rig"
local workshop = require "spec.support.workshop"

local SERVICE = [[
local S = require("raft.service").new()
local function show(...)
  local texts = {}
  for i = 1, 7 do
    texts[i] = tostring((select(i, ...)))
  end
  return table.concat(texts, " ")
end
-- Each call must be one that the spec has announced.
local function check(self, ...)
  return assert(self.expected[show(...)], show(...))
end
function S:init() self.expected, self.rung = {}, {} end
function S.command:expect(text) self.expected[text] = true end
function S.ready:echo(...) return check(self, ...), "echo" end
function S.command:echo(...)
  self:after(0, "ring", select(7, ...) or nil)
  return show(...)
end
function S.query:echo(...) return show(...) end
function S.timer:ring(key) self.rung[tostring(key)] = true end
function S.query:rung(key) return self.rung[key] end
]]
local RULES = [[
require("raft.callers").allow(S, { expect = true, rung = true,
  ["command.echo"] = check, ["query.echo"] = check })
]]

local PROGRAMS = { py = [[
import json, os, sys
from luaraft_client import Client
with Client(os.environ["LUARAFT_TO"].split(",")) as client:
    for call in json.loads(sys.argv[1]):
        print(client.propose(call), client.propose(call, wait=5),
              client.query(call), sep="\n")
]], mjs = [[
import { Client } from "./luaraft_client.mjs";
const client = new Client(process.env.LUARAFT_TO.split(","));
for (const call of JSON.parse(process.argv[2])) {
  console.log(await client.propose(call));
  console.log(await client.propose(call, { wait: 5 }));
  console.log(await client.query(call));
}
await client.close();
]] }

-- Returns a case for each set of missing arguments. The seed chooses the other
-- values, and between nil and null.
local function cases_of(seed)
  local cases = {}
  local function draw(count)
    seed = seed * 16807 % 2147483647
    return seed % count + 1
  end
  for set = 0, 127 do
    local call, full, texts = { "echo" }, { "echo" }, {}
    for i = 1, 7 do
      local value
      if math.floor(set / 2 ^ (i - 1)) % 2 == 1 then
        value = ({ false, draw(1000), "s" .. draw(1000) })[draw(3)]
        call[i + 1], full[i + 1] = value, value
      else
        call[i + 1], full[i + 1] = ({ raft.null })[draw(3)], raft.null
      end
      texts[i] = tostring(value)
    end
    cases[set + 1] = { call = call, full = full,
      text = table.concat(texts, " "), key = tostring(full[8] ~= raft.null
        and full[8] or nil) }
  end
  return cases
end

for name, rules in pairs { ["a service"] = "", ["one with rules"] = RULES } do
  describe("the arguments of a call to " .. name .. " #once", function()
    local cases = cases_of(tonumber(os.getenv "SEED") or 1)
    local cluster, path, client

    lazy_setup(function()
      path = workshop.write(SERVICE .. rules .. "return S")
      cluster = Cluster.new { count = 1,
        member = { machine = path } }
      cluster.to = cluster.addresses[1]
      cluster:start_all()
      cluster:ready()
      client = assert(raft.client { cluster.to })
      for _, case in ipairs(cases) do
        assert(client:propose { "expect", case.text })
      end
    end)

    lazy_teardown(function()
      client:close()
      cluster:close()
      os.remove(path)
    end)

    local function send_all(sender)
      local function answer(...) return (select(2, assert(...))) end
      for _, case in ipairs(cases) do
        local call, text = case.call, case.text
        assert.equal(text, answer(sender:propose(call)))
        assert.equal(text, answer(sender:propose(call, { wait = "5s" })))
        assert.equal(text, answer(sender:query(call)))
      end
    end

    it("arrive from raft.client, and reach timers", function()
      send_all(client)
      local deadline = os.time() + 20
      for _, case in ipairs(cases) do
        while select(2, client:query { "rung", case.key }) ~= true do
          assert(os.time() < deadline, case.key)
        end
      end
    end)

    it("arrive from raft.plain", function()
      local sender = assert(plain { cluster.to })
      send_all(sender)
      sender:close()
    end)

    for _, language in ipairs(rig.LANGUAGES) do
      it("arrive from " .. language.name, function()
        local calls, expected = {}, {}
        for i, case in ipairs(cases) do
          calls[i], expected[i] = case.full, (case.text .. "\n"):rep(3)
        end
        assert.equal(table.concat(expected), rig.finish(rig.start(cluster,
          language, PROGRAMS[language.ending], { json.encode(calls) })))
      end)
    end
  end)
end
