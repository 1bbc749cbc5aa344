-- SPDX-License-Identifier: MIT
--
-- The command luaraft maelstrom test: its flags, its summary and its guide.

local sim_command = require "spec.support.sim_command"

-- Prints how long each of 400 messages took, in the order of their arrival.
local TIMED = [[
local node = ...
node:on("ping", function(message)
  print(("ping %d %.0f"):format(message.i, (node:now() - node.state.at) / 1000))
end)
node:after("go", "100ms", function()
  node.state.at = node:now()
  for i = 1, 400 do node:send(1, { type = "ping", i = i }) end
end)]]

-- Answers an echo after 100 ms.
local SLOW = [[
local node = ...
node:on("request", function(request)
  node:after(request.command.echo, "100ms", function()
    node:reply(request, { type = "echo_ok", echo = request.command.echo })
  end)
end)]]

-- Logs its argument and its inputs, and answers them as an echo.
local SCRIPT = [[
io.stdout:setvbuf "line"
for line in io.lines() do
  io.stderr:write(arg[1] .. " " .. line .. "\n")
  print((line:gsub('"(%a[%a_]*)":', { src = '"dest":', dest = '"src":',
    msg_id = '"in_reply_to":' }):gsub('"type":"%a+', "%0_ok")))
end]]

describe("luaraft maelstrom test #once", function()
  local command, guide

  before_each(function()
    local file = assert(io.open "docs/maelstrom.md")
    command, guide = sim_command.open(), file:read "*a"
    file:close()
    for name, text in guide:gmatch "as `([%a.]+)`:\n\n```%a+\n(.-)```" do
      command:write(name, text)
    end
  end)

  after_each(function()
    command:close()
  end)

  local function run(expected, line)
    local code, out, err = command:shell(line)
    assert.equal(expected, code, out .. err)
    return out .. err
  end

  local function test(expected, flags)
    return run(expected, "luaraft maelstrom test " .. flags)
  end

  local function executable(name, text)
    run(0, "chmod +x " .. command:write(name, text))
  end

  it("does what the guide says #slow", function()
    local line = guide:gmatch "```sh\n(.-)\n```"
    assert.matches("test%-echo.lua.* 0.00 messages per", run(0, line()))
    local out = run(0, line())
    assert.near(2, tonumber(out:match "(%S+) messages per operation"), 0.2)
    assert.near(100, tonumber(out:match "stable [^\n]*maximum (%d+)"), 2)
    assert.not_matches("not reached", out)
    assert.matches("shrunk to", run(1, line()))
    run(1, line())
    assert.matches("<html", command:read "failure.html")
    assert.is_nil(line())
  end)

  it("draws latencies from each distribution", function()
    command:write("timed.lua", TIMED)
    for shape, range in pairs { constant = { 100, 101 },
        uniform = { 190, 201 }, exponential = { 400, 1400 } } do
      local sum, most, last = 0, 0, nil
      for i, ms in test(3, "--bin timed.lua --nodes n1 --rate 0 --time-limit 2"
          .. " --latency 100 --latency-dist " .. shape)
          :gmatch "ping (%d+) (%d+)" do
        sum, most, last = sum + ms, math.max(most, tonumber(ms)), i
      end
      assert.near(100, sum / 400, 15)
      assert.is_true(most >= range[1] and most <= range[2], shape .. most)
      assert.equal(shape == "constant", last == "400")
    end
  end)

  it("says when too few clients miss the rate", function()
    command:write("slow.lua", SLOW)
    local flags = "-w echo --bin slow.lua --node-count 2 --time-limit 3"
      .. " --rate 50.5 --test-count 2"
    assert.matches("2 seeds.*request latency: median 10%d ms.*rate: 50.5 per"
      .. " second was not reached, only 20", test(0, flags))
    assert.not_matches("not reached", test(0, flags .. " --concurrency 10n"))
  end)

  it("offers the chosen topology, by default a grid of five", function()
    command:write("shows.lua", (command:read "gossip.lua":gsub("  if body",
      [[if body.topology and node.id == 1 then
          print("<" .. table.concat(body.topology[1], " ") .. ">")
        end %0]])))
    local flags = "-w broadcast --bin shows.lua --time-limit 5"
    assert.matches("<2 4>", test(0, flags))
    assert.matches("<2 3 4 5>", test(0, flags .. " --topology tree4"))
  end)

  it("takes --nemesis with an en dash", function()
    assert.matches("nemeses: pause", test(0,
      "-w broadcast --bin gossip.lua --time-limit 5 –-nemesis pause"))
  end)

  it("runs a Lua script with #! as a child, and keeps text #slow", function()
    executable("a.lua", ("#!/usr/bin/env %s\n%s"):format(
      command:words():match "%S+", SCRIPT))
    local text = [["}..error(1)--$(x)\]]
    for flag, name in pairs { ["--nodes n1"] = "n1",
        ["--node-count 1"] = "n0" } do
      assert.matches(("%s: %s {"):format(name, text), test(0, ("-w echo --bin"
        .. " a.lua --time-limit 1 --rate 20 --log-stderr %s '%s'"):format(flag,
        text)), 1, true)
    end
  end)

  it("keeps what a failed program has logged in all.log", function()
    executable("a", [[#!/bin/sh
      echo '{"dest":"c0","body":{"type":"init_ok"}}'
      read -r init; read -r request; echo '100% lost' >&2; exit 7]])
    test(1, "--bin a --node-count 1")
    assert.matches("^%d+\t1\t0\tprogram.log 100%% lost\t{",
      run(0, "cat *-chaos/all.log"))
  end)

  it("explains a program that is missing or crashes", function()
    assert.matches("found none at absent", test(2, "--bin absent"))
    executable("a", "#!/no/ruby\n")
    assert.matches("interpreter at /no/ruby", test(2, "--bin a"))
    executable("a", "#!/bin/sh\necho first >&2; echo last >&2; exit 7")
    assert.matches("exited with code 7.*stderr:%s+first", test(1, "--bin a"))
  end)

  it("refuses a wrong flag by its name, and writes nothing", function()
    for _, flag in ipairs { "log-net-send", "nodes n1,n3", "node-count 31",
        "concurrency 13n", "latency-dist x", "nemesis ''", "rate x",
        "workload ../x", "availability 2", "consistency-models x",
        "nemesis-interval 0 --nemesis kill" } do
      local out = test(2, "--bin gossip.lua --" .. flag)
      assert.matches((flag:match "%S+":gsub("%-", ".")), out)
      assert.not_matches(":%d+:", out)
    end
    assert.not_matches("test", run(0, "ls"))
  end)

  it("takes total availability", function()
    assert.matches("availability must be 1", test(1, "-w echo --time-limit 5"
      .. " --availability total --bin " .. command:write("half.lua",
      (SLOW:gsub("  node:after", "if node.id == 1 then return end %0")))))
  end)
end)
