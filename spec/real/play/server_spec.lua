-- SPDX-License-Identifier: MIT
--
-- The command luaraft play and its HTTP server.

local core = require "raft.core"
local json = require "raft.internal.support.json"
local shell = require "raft.internal.support.shell"
local web = require "spec.real.http.web"

local function await(what)
  local deadline = os.time() + 60
  repeat
    local value = what()
    if value then
      return value
    end
    shell.run "sleep 0.02"
  until os.time() > deadline
  error "timed out"
end

describe("luaraft play #once", function()
  local dir, child, url, origin, token

  local function start(name, ...)
    local log = web.write(dir .. "/" .. name, "")
    local made = assert(core.process_start { log = log,
      environment = { "BROWSER=" .. dir .. "/browser" },
      "scripts/luaraft", "play", ... })
    return made, await(function()
      return web.read(log):match "(http://%S+)\n"
        or web.read(log):match "luaraft play: .*\n"
    end)
  end

  local function act(body, ...)
    return web.post(origin .. "/action?token=" .. token, body, ...)
  end

  setup(function()
    dir = select(2, shell.finish "mktemp -d")
    web.write(dir .. "/opened", "")
    web.write(dir .. "/browser", '#!/bin/sh\necho "$1" >> "${0%/*}/opened"\n')
    shell.run("chmod +x %s", dir .. "/browser")
    child, url = start "log"
    origin, token = url:match "^(http://127%.0%.0%.1:%d+)/%?token=(%x+)$"
  end)

  teardown(function()
    child:signal "KILL"
    shell.run("rm -r %s", dir)
  end)

  it("prints its URL, opens it, and serves the page", function()
    assert.equal(32, #token)
    assert.equal(url, await(function()
      return web.read(dir .. "/opened"):match "^(.*)\n"
    end))
    local page = web.get(url)
    assert.matches("<!DOCTYPE html>", page.body, 1, true)
    assert.equal("DENY", page.headers["x-frame-options"])
  end)

  it("requires the token on every route", function()
    for _, wrong in ipairs { "", "?token=", "?token=" .. token .. "0",
      "?token=" .. token:sub(2) .. "x" } do
      assert.equal(403, web.get(origin .. "/" .. wrong).status)
    end
    assert.equal(403, web.get(origin .. "/save").status)
    assert.equal(403, web.get(origin .. "/share").status)
    assert.equal(403, web.post(origin .. "/action", '{"do":"look"}').status)
    assert.equal(404, web.get(origin .. "/page.lua?token=" .. token).status)
  end)

  it("checks Host", function()
    assert.equal(403, web.get(url, "-H", "Host: other.example").status)
    assert.equal(403, web.get(url, "-H", "Host: 127.0.0.1.example").status)
    assert.equal(200, web.get(url, "-H", "Host: localhost:8080").status)
  end)

  it("checks Origin", function()
    for other, status in pairs { [origin] = 200, ["http://127.0.0.1:1"] = 403,
      null = 403 } do
      assert.equal(status,
        act('{"do":"look"}', "-H", "Origin: " .. other).status)
    end
  end)

  it("refuses a body that is too long or no JSON object", function()
    assert.equal(413, act('{"do":"look"}' .. (" "):rep(16384)).status)
    assert.equal(400, act "return 1".status)
    assert.equal(400, act "7".status)
    assert.equal("There is no such action.", act "[]".json.error)
  end)

  it("saves a file that luaraft sim replays with the same hash", function()
    local take = act '{"do":"run","until":1600000}'.json.take
    assert.is_nil(act(json.encode { ["do"] = "crash", member = 2, take = take })
      .json.error)
    local saved = web.get(origin .. "/save?token=" .. token)
    assert.matches("play.lua", saved.headers["content-disposition"])
    local ok, out = web.run { "scripts/luaraft", "sim", "--json",
      web.write(dir .. "/play.lua", saved.body) }
    assert.is_true(ok, out)
    assert.matches(saved.body:match "trace is (%x+)", out)
    assert.matches("loses power",
      web.get(origin .. "/share?token=" .. token).body)
  end)

  it("names a port that is taken", function()
    local second, message = start("second", "--listen", origin:sub(8))
    assert.matches("cannot listen on 127.0.0.1:%d+: ", message)
    assert.same({ "exit", 1 }, { second:ended(60000000) })
  end)

  it("has a new token each time, and ends with a signal", function()
    local second, other = start("third", "--no-open", "--listen", "localhost:0")
    assert.equal(200, web.get(other).status)
    second:signal "TERM"
    assert.same({ "exit", 0 }, { second:ended(60000000) })
    assert.is_nil(other:find(token, 1, true))
    assert.equal(url .. "\n", web.read(dir .. "/opened"))
  end)
end)
