-- SPDX-License-Identifier: MIT
--
-- Plain programs in real time: their answers, and the verdict after a lag.

local chaos = require "raft.chaos"
local core = require "raft.core"
local evidence = require "raft.internal.chaos.directory.evidence"
local raft = require "raft"
local shell = require "raft.internal.support.shell"
local summary = require "raft.internal.chaos.directory.summary"
local unwrap = require("raft.internal.support.user_code.user_line").unwrap

-- It answers with what lin-kv has told it before init_ok.
local PROGRAM = [[
say() { echo "{\"dest\":\"$1\",\"body\":{$2}}"; read -r line; }
read -r line
say lin-kv '"type":"write","key":1,"value":{"b":null,"a":{}},"msg_id":1'
say lin-kv '"type":"read","key":1,"msg_id":2'
got=$(echo "$line" | tr -d '"')
say c0 '"type":"init_ok"'
say c1 "\"type\":\"x_ok\",\"got\":\"$got\""
]]

local now = core.now

local function run(is_plain, given)
  local dir = select(2, assert(shell.finish "mktemp -d"))
  given.program = given.program or { "sh", "-c", PROGRAM }
  given.program.plain, given.members = is_plain, 1
  local text
  local result = chaos.run(raft.scenario(given), { dir = dir,
    watch = function(handle, ended, cluster)
      text = summary.text(evidence.collect(handle, ended, cluster, {}), ended,
        "")
    end })
  rawset(core, "now", now)
  shell.run("rm -r %s", dir)
  return result, text
end

local function stall(seconds)
  rawset(core, "now", function() return now() + math.floor(seconds * 1e6) end)
end

-- Runs a workload that always fails, and pretends that the host stalls in it.
local function lagging(is_plain, seconds, detail)
  return run(is_plain, { duration = "50ms", concurrency = 1, workload = {
    is_maelstrom = true,
    client = function(_, cluster)
      local history = cluster:history()
      history:ok(history:invoke(1, "read", 1, nil, cluster:now()), 1,
        cluster:now())
      cluster:sleep "1ms"
      stall(seconds)
    end,
    judge = function() return false, "wrong", detail end,
  } })
end

describe("a plain program #once", function()
  it("needs in_reply_to, unlike others; services keep nulls", function()
    local got
    local function ask(cluster)
      got = cluster:client(1, { timeout = "20s" }):propose { type = "x" }.got
    end
    assert.is_true(run(false, { run = ask }).ok)
    assert.matches("in_reply_to:2,type:read_ok,value:{a:{},b:null}", got)
    assert.matches('expected "in_reply_to": 1',
      run(true, { run = ask }).violation.text)
  end)

  for seconds, symptom in pairs { [1.1] = "wrong", [6] = "ended early" } do
    it(("fails only for safety after a lag of %g s"):format(seconds), function()
      local result, text = lagging(true, seconds, { is_liveness = true })
      assert.matches("The run is inconclusive: the host is overloaded", text)
      assert.is_nil(result.violation)
      assert.is_false(result.ok)
      assert.matches("^the host is overloaded.*" .. symptom, result.unknown)
      result, text = lagging(true, seconds, {})
      assert.equal("wrong", result.violation.text)
      assert.is_nil(text:find "disk_full")
    end)
  end

  for symptom, cause in pairs {
    storms = function(cluster)
      unwrap(cluster).handle:program_violate("storm", "it storms")
    end,
    hangs = function(cluster)
      local child = unwrap(cluster).handle.turns.running[1].code
      child.pipe.command.timeout_us = 1000 -- it never reads its "init"
      cluster:sleep "10s"
    end,
  } do
    it("is excused after a lag if it " .. symptom, function()
      local result = run(true, { run = function(cluster)
        cluster:sleep "1ms"
        stall(1.1)
        cluster:sleep "1ms"
        cause(cluster)
      end, program = { "sh", "-c",
        [[echo '{"dest":"c0","body":{"type":"init_ok"}}'; sleep 60]] } })
      assert.is_nil(result.violation)
      assert.matches("^the host is overloaded.*" .. symptom, result.unknown)
    end)
  end

  it("is the only one that a lag excuses", function()
    assert.equal("wrong",
      lagging(false, 6, { is_liveness = true }).violation.text)
  end)
end)
