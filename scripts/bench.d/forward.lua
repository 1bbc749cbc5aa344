-- SPDX-License-Identifier: MIT
--
-- forward.lua - the CPU time of a forwarded write, against a direct one.
--
-- It uses a bare socket, because luaraft's clients would move to the leader.

local core = require("raft.core")
local decode = require("raft.internal.client.pure.decode")
local encode = require("raft.internal.client.pure.encode")
local load = require("lib.load")
local turns = require("lib.turns")

local COMMAND = { "set", "key", ("x"):rep(load.BYTES - #"key") }
local REQUEST = encode { 0, 1, "propose", { COMMAND } }

local cluster = load.cluster { dir = arg[1], count = 3, machine = "raft.kv" }

-- Returns the microseconds of all members for one write. 'offset' is 0 for the
-- leader, and 1 for a follower.
local function measure(offset, in_flight, count)
  local id = (cluster:wait_leader() + offset - 1) % 3 + 1
  local socket = assert(core.socket_connect(
    cluster.addresses[id]:match "(.*):(.*)"))
  assert(socket:is_connected(1e6))
  local before, left, input = load.processor_time(cluster), count, ""
  local output = encode { 2, "forward", {} } .. REQUEST:rep(in_flight)
  while left > 0 do
    output = output:sub(assert(socket:send(output)) + 1)
    core.poll({ socket:fd() }, {}, 1e5)
    input = input .. assert(socket:receive())
    local last = decode.scan({}, input)
    while last do
      assert(input:find "^\148\1\1\192", "the write has failed")
      input, left = input:sub(last + 1), left - 1
      output = left >= in_flight and output .. REQUEST or output
      last = decode.scan({}, input)
    end
  end
  socket:close()
  return (load.processor_time(cluster) - before) / count * 1e6
end

turns.ROUNDS = 5
print(("%-48s%10s%10s%7s"):format("CPU us", "forwarded", "direct", "ratio"))
for _, case in ipairs { { 64, 15000 }, { 1, 500 } } do
  turns.compare(case[1] .. " in flight",
    function () return measure(1, case[1], case[2]) end,
    function () return measure(0, case[1], case[2]) end)
end
