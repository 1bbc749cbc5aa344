-- SPDX-License-Identifier: MIT
--
-- Each client writes random values, and reads those of all clients. A value
-- arrives equal or is refused, apart from what docs/clients.md#values lists.

local core = require "raft.core"
local helper = require "spec.support.helper"
local json = require "raft.internal.support.json"
local raft = require "raft"
local rig = require "spec.real.clients.rig"
local web = require "spec.real.http.web"

local COUNT = 40 -- random values for each client

local math_type = rawget(math, "type")

local NUMBERS = { 0, -1, 255, 2 ^ 32, 2 ^ 53 - 1, 2 ^ 53, -2 ^ 53, 2 ^ 63,
  1.2345678901234568e16, 1e16, 1e17, 1e21, 1e300, 0.1, 1e-7, 5e-324, 1 / 0,
  -1 / 0, 0 / 0 }
if math_type then
  for _, digits in ipairs { "9007199254740992", "-9007199254740993",
      "9223372036854775807" } do
    table.insert(NUMBERS, tonumber(digits))
  end
end
local STRINGS = { "", "41", "nan", "-inf", "1.10", "true", "9007199254740993",
  'é\n"\\', "😀", "\0", "\255", "\237\160\189", "\239\187\191", "\194\155",
  "\226\128\168" }
local KEYS = { 1, 7, -1, "7", "7_", "-1", "", "a", "😀", "\255", "$bytes:ff",
  "$bytes", "$number", "__proto__", "toJSON" }
-- Every seed sends these too.
local KNOWN = { { ["$bytes"] = "41" }, { { ["$number"] = "nan" } },
  { ["$bytes"] = "" }, { ["$bytes"] = "4" }, NUMBERS, STRINGS, core.map {}, {},
  { [7] = 1, ["7"] = 2, ["7_"] = 3, ["\255"] = 4, ["$bytes:ff"] = 5 } }

local function generate(random, depth)
  local kind = random:integer(1, depth < 3 and 9 or 5)
  if kind == 1 then
    return random:pick { true, false, depth > 0 and core.null }
  elseif kind == 2 then
    return random:pick(NUMBERS)
  elseif kind == 3 then
    return random:integer(-100000, 100000) / 7 * 10 ^ random:integer(-20, 20)
  elseif kind == 4 then
    return random:pick(STRINGS)
  elseif kind == 5 then
    return random:bytes(0, 4)
  end
  local made = {}
  for i = 1, random:integer(0, 4) do
    made[kind == 6 and i or random:pick(KEYS)] = generate(random, depth + 1)
  end
  return kind > 6 and next(made) == nil and core.map {} or made
end

-- ---- what the manual promises -----------------------------------------------

local function encoded(value)
  return (select(2, assert(core.encode(value))))
end

local function is_map(value)
  local head = encoded(value):byte()
  return head >= 0x80 and head <= 0x8f or head == 0xde
end

local function is_bytes(value)
  return encoded(value):byte() == 0xc4
end

local function hex(bytes)
  return (bytes:gsub(".", function(char)
    return ("%02x"):format(char:byte())
  end))
end

-- Returns a value as JSON has it, with only text as keys.
local function with_names(value)
  if type(value) ~= "table" or next(value) == nil then
    return value
  end
  local copy = {}
  for key, item in pairs(value) do
    local name = key
    if is_map(value) and (type(key) == "number" or is_bytes(key)) then
      name = is_bytes(key) and "$bytes:" .. hex(key) or ("%d"):format(key)
      while value[name] ~= nil do
        name = name .. "_"
      end
    end
    copy[name] = with_names(item)
  end
  return copy
end

local function looks_special(map)
  local key, item = next(map)
  if type(item) ~= "string" or next(map, key) ~= nil then
    return false
  end
  return key == "$bytes" and item:gsub("%x%x", "") == ""
    or key == "$number" and (item == "nan" or item:find "^%-?inf$" ~= nil)
end

local function has_special(value)
  for _, item in pairs(type(value) == "table" and value or {}) do
    if looks_special(value) or has_special(item) then
      return true
    end
  end
  return false
end

-- ---- values in the notation of each client ----------------------------------

local PYTHON = { null = "None", [true] = "True", [false] = "False",
  bytes = 'bytes.fromhex("%s")', pair = "%s:%s", large = "%d",
  nan = "math.nan", inf = "math.inf", ["-inf"] = "-math.inf" }
local JAVASCRIPT = { null = "null", [true] = "true", [false] = "false",
  bytes = 'Buffer.from("%s","hex")', pair = "[%s]:%s", large = "%dn",
  nan = "NaN", inf = "Infinity", ["-inf"] = "-Infinity" }
local JSON = { null = "null", [true] = "true", [false] = "false",
  bytes = '{"$bytes":"%s"}', pair = "%s:%s", large = "%d",
  nan = '{"$number":"nan"}', inf = '{"$number":"inf"}',
  ["-inf"] = '{"$number":"-inf"}' }

local function write_number(notation, value)
  if value ~= value then
    return notation.nan
  elseif math.abs(value) == 1 / 0 then
    return notation[value > 0 and "inf" or "-inf"]
  elseif encoded(value):byte() == 0xcb then
    return ("%.16e"):format(value)
  end
  return (math.abs(value) < 2 ^ 53 and "%d" or notation.large):format(value)
end

local function write(notation, value)
  if value == core.null then
    return notation.null
  elseif type(value) == "boolean" then
    return notation[value]
  elseif type(value) == "number" then
    return write_number(notation, value)
  elseif type(value) == "string" and is_bytes(value) then
    return notation.bytes:format(hex(value))
  elseif type(value) == "string" then
    return '"' .. value:gsub('[%c"\\]', function(char)
      return "\\u00" .. hex(char)
    end) .. '"'
  end
  local parts = {}
  if not is_map(value) then
    for i, item in ipairs(value) do
      parts[i] = write(notation, item)
    end
    return "[" .. table.concat(parts, ",") .. "]"
  end
  for key, item in pairs(value) do
    local text = write(notation, item)
    if notation == JSON and looks_special(value) then
      text = JSON.bytes:format(hex(item))
    end
    parts[#parts + 1] = notation.pair:format(write(notation, key), text)
  end
  return "{" .. table.concat(parts, ",") .. "}"
end

-- ---- the clients ------------------------------------------------------------

-- Both programs write, wait until the other has written, and read.
local PROGRAMS = { py = [=[
import asyncio, math, time
from luaraft_client import AsyncClient, Client
SENT, STORED = %s, %s
def show(value):  # == would take 1 for 1.0 and for True
    if isinstance(value, dict):
        return sorted((key, show(item)) for key, item in value.items()), "map"
    return list(map(show, value)) if isinstance(value, list) else repr(value)
async def main(client, other):
    for key, value in SENT["python"].items():
        try: client.propose(["set", key, value])
        except ValueError: pass
    for key, value in SENT["asyncio"].items():
        try: await other.propose(["set", key, value])
        except ValueError: pass
    client.propose(["set", "python", True])
    while "value" not in client.query(["get", "javascript"]):
        time.sleep(0.01)
    answers = await asyncio.gather(*(other.query(["get", k]) for k in STORED))
    for (key, value), answer in zip(STORED.items(), answers):
        for got in answer, client.query(["get", key]):
            assert show(got.get("value")) == show(value), (key, got, value)
    await other.close()
    print(len(answers))
asyncio.run(main(Client(timeout=60), AsyncClient(timeout=60)))
]=], mjs = [=[
import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import { Client } from "./luaraft_client.mjs";
const SENT = %s, STORED = %s;
const client = new Client(undefined, { timeout: 60000 });
for (const [key, value] of Object.entries(SENT.javascript)) {
  await client.propose(["set", key, value])
    .catch((error) => assert(error instanceof TypeError, error));
}
await client.propose(["set", "javascript", true]);
while (!(await client.query(["get", "python"])).value) await sleep(10);
for (const [key, value] of Object.entries(STORED)) {
  const got = (await client.query(["get", key])).value ?? null;
  assert.deepEqual([key, got], [key, value]);
}
console.log(String(Object.keys(STORED).length));
await client.close();
]=] }

local REFUSALS = { py = [=[
from luaraft_client import Client, Failed
client = Client(timeout=60)
for value in ["\ud83d", {"\ud83d": 1}, {"$bytes": b"41"}, {None: 1}, {True: 1},
              {1.5: 1}, {1: "a", "1": "b"}, {1}]:
    try: print("sent", client.propose(["set", "refused", value]), ascii(value))
    except (ValueError, TypeError): pass
    except Failed as error: assert error.code == "malformed", error
]=], mjs = [=[
import assert from "node:assert/strict";
import { Client } from "./luaraft_client.mjs";
const client = new Client(undefined, { timeout: 60000 }), key = "refused";
const refuses = (call, error) => assert.rejects(async () => call(), error);
for (const value of ["\ud83d", { "\ude00": 1 }, { $bytes: Buffer.from("41") },
  { $number: "nan", other: undefined }, new Map(), undefined]) {
  await refuses(() => client.propose(["set", key, value]), TypeError);
}
await refuses(() => client.propose(["set", key, new Date(NaN)]), RangeError);
await refuses(() => client.propose(["set", key, 1], { key: "\ud83d" }),
  TypeError);
for (const command of [["cas", key, undefined, 1], ["cas", key, 1, undefined],
  ["transact", { expect: { a: 0, [key]: undefined }, set: { [key]: 1 } }],
  ["transact", { expect: undefined, set: { [key]: 1 } }],
  ["transact", { set: { [key]: undefined } }], ["delete", key, undefined],
  ["purge", key, { state: undefined }], ["revive", key, { job: undefined }],
  ["timers.drop", { kind: "expire", key: undefined }],
  ["delete_prefix", key, { expect: { a: undefined } }]]) {
  await refuses(() => client.propose(command), /got undefined/);
}
const odd = { wrong: 1 };
for (const call of [() => new Client(undefined, odd),
  () => client.propose(["set", key, 1], odd), () => client.query(["get"], odd),
  () => client.lock(key, odd), () => client.lease(odd),
  () => client.take(key, odd), () => client.watch(key, odd),
  () => client.follow(["get", key], odd)]) {
  await refuses(call, /unknown option wrong; expected one of/);
}
await refuses(() => client.propose(["set", key, 1], 5000), TypeError);
const lease = await client.lease({ ttl: 60000 });
await refuses(() => lease.set(key, 1, odd), /expected no options/);
await refuses(() => lease.set(key, undefined), /got undefined/);
await client.propose(["set", "kept", { a: 1, b: undefined }, undefined],
  { key: undefined });
assert.deepEqual((await client.query(["get", "kept"])).value, { a: 1 });
await client.close();
]=] }

local REUSE = [=[
import asyncio
from luaraft_client import AsyncClient
async def main(client):
    lease, tasks = await client.lease(ttl=60), []
    value, command, question = [0], ["set", "", 0], ["get", ""]
    async def start(call):
        tasks.append(asyncio.create_task(call))
        await asyncio.sleep(0)
    for n in range(50):
        value[0], command[1:] = n, [f"waits/{n}", [n]]
        await start(client.propose(command, wait=60))
        command[1] = f"plain/{n}"
        await start(client.propose(command))
        await start(lease.set(f"lease/{n}", value))
        value[0] = command[2][0] = None
    await asyncio.gather(*tasks)
    tasks.clear()
    for n in range(50):
        for name in "waits", "plain", "lease":
            question[1] = f"{name}/{n}"
            await start(client.query(question))
    got = [answer.get("value") for answer in await asyncio.gather(*tasks)]
    await client.close()
    print(got == [[n] for n in range(50) for _ in range(3)])
asyncio.run(main(AsyncClient(timeout=60, batch=False)))
]=]

local function luaraft(cluster, name, ...)
  local printed = {}
  local function print(text)
    printed[#printed + 1] = text
    return true
  end
  local code = require("raft.cli").run({ name, "--to", cluster.to, "--timeout",
    "60s", "--", ... }, raft, { out = print, err = print })
  assert.equal(0, code, table.concat(printed))
  return table.concat(printed)
end

-- Sends all commands with one process.
local function curl(cluster, values)
  local words = { "curl", "-q" }
  for key, value in pairs(values) do
    for _, word in ipairs { "-sSf", "--noproxy", "*", "-H",
        "Content-Type: application/json", "--data-binary",
        write(JSON, { "set", key, value }),
        cluster.to .. "/propose?timeout=60s", "--next" } do
      words[#words + 1] = word
    end
  end
  words[#words] = nil
  assert(web.run(words))
end

-- Returns the values that each client sends, and those that the store then has,
-- both by key. A refused value is null there.
local function plan(random)
  local sent, stored = {}, {}
  for _, name in ipairs { "client", "plain", "python", "asyncio", "javascript",
      "http", "command" } do
    sent[name] = {}
    for i = 1, #KNOWN + COUNT do
      local key, value = ("v/%s/%d"):format(name, i), KNOWN[i]
      value = value or generate(random, 0)
      if name ~= "client" and name ~= "plain" then
        value = with_names(value)
      end
      sent[name][key], stored[key] = value, value
      if (name == "python" or name == "asyncio" or name == "javascript")
          and has_special(value) then
        stored[key] = core.null
      end
    end
  end
  return sent, stored
end

local function check_list(reader, stored, answer)
  local got = {}
  for _, item in ipairs(answer.items) do
    got[item.key] = item.value
  end
  for key, value in pairs(stored) do
    assert.equal(hex(encoded(value)), hex(encoded(got[key])),
      ("%s reads %s"):format(reader, key))
  end
end

describe("a value #once", function()
  local cluster

  lazy_setup(function()
    cluster = rig.cluster { count = 1 }
  end)

  lazy_teardown(function()
    cluster:close()
  end)

  it("arrives equal from each client at each other, or is refused", function()
    local sent, stored = plan(helper.random())
    local as_json = with_names(stored)
    local clients = { client = cluster:client(),
      plain = cluster:client(nil, "raft.plain") }
    for name, client in pairs(clients) do
      for key, value in pairs(sent[name]) do
        assert(client:propose { "set", key, value })
      end
    end
    curl(cluster, sent.http)
    for key, value in pairs(sent.command) do
      luaraft(cluster, "propose", "set", key, json.encode(value))
    end
    local pipes = {}
    for i, notation in ipairs { PYTHON, JAVASCRIPT } do
      local language = rig.LANGUAGES[i]
      pipes[i] = rig.start(cluster, language, PROGRAMS[language.ending]:format(
        write(notation, with_names(sent)), write(notation, as_json)), {})
    end
    for _, pipe in ipairs(pipes) do
      assert.equal(7 * (#KNOWN + COUNT) .. "\n", rig.finish(pipe))
    end
    for name, client in pairs(clients) do
      check_list(name, stored, select(2, assert(client:query { "list", "v/" })))
      client:close()
    end
    check_list("http", as_json,
      web.post(cluster.to .. "/query?timeout=60s", '["list","v/"]').json.result)
    check_list("command", as_json,
      select(2, assert(json.decode(luaraft(cluster, "query", "list", "v/")))))
  end)

  for _, language in ipairs(rig.LANGUAGES) do
    it("is refused if " .. language.name .. " cannot send it", function()
      assert.equal("", rig.finish(
        rig.start(cluster, language, REFUSALS[language.ending], {})))
    end)
  end

  it("is sent by asyncio as it was when its call began", function()
    assert.equal("True\n",
      rig.finish(rig.start(cluster, rig.LANGUAGES[1], REUSE, {})))
  end)

  it("is refused by Lua with an option that a lease does not have", function()
    local client = cluster:client()
    local lease = assert(client:lease { ttl = "60s" })
    assert.error_matches(function()
      lease:set("refused", 1, { expect = 0 })
    end, "lease:set: expected no options")
    client:close()
  end)

  it("is refused over HTTP with half a surrogate pair", function()
    local response = web.post(cluster.to .. "/propose", '["set","x","\\ud83d"]')
    assert.equal("400 malformed", web.outcome(response))
    assert.matches("both halves of a surrogate pair", response.json.message)
  end)
end)
