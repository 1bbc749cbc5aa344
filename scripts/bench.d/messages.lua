-- SPDX-License-Identifier: MIT
--
-- messages.lua [MEMBERS] - what a message of a program for Maelstrom costs.
--
-- 25 children pass messages around a ring in real time: first one at a time,
-- then many. The time is the processor time of luaraft alone.

local chaos = require "raft.chaos"
local raft = require "raft"

local PROGRAM = [[
import json, sys
init = json.loads(input())["body"]
own, names = init["node_id"], init["node_ids"]
def send(to, **body):
    sys.stdout.write(json.dumps({"src": own, "dest": to, "body": body}) + "\n")
send("c0", type="init_ok", in_reply_to=1)
for seen, got in enumerate(map(json.loads, sys.stdin)):
    body = got["body"]
    if body["type"] == "add":
        send(got["src"], type="add_ok", in_reply_to=body["msg_id"], seen=seen)
    for _ in range(body.get("count", 1)):
        send(names[names.index(own) - 1], type="gossip", message=7, msg_id=1)
]]

local members, clock, lines = tonumber(arg[2]) or 25, os.clock, {}
local result = chaos.run(raft.scenario {
  program = { "python3", "-c", PROGRAM, plain = true },
  members = members,
  sim_options = { delay_min_us = 0, delay_max_us = 0 },
  run = function(cluster)
    local client, in_flight = cluster:client(1, { only = true }), 0
    local function add(count) -- returns how many messages were passed so far
      in_flight = in_flight + count
      return members * client:propose { type = "add", count = count }.seen
    end
    for i, count in ipairs { 1, 9, 90 } do
      local before, started = add(count), clock()
      cluster:sleep "2s"
      local sent = add(0) - before - members
      lines[i] = ("%3d in flight: %6d messages, %4.0f us each"):format(
        in_flight, sent, (clock() - started) * 1e6 / sent)
    end
  end,
}, { dir = arg[1] })
print(table.concat(lines, "\n"))
assert(result.ok, result.violation and result.violation.text or result.unknown)
