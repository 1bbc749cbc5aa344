-- SPDX-License-Identifier: MIT
--
-- Tests a node whose thread cannot be started.

local Cluster = require "spec.real.cluster"

-- libuv takes the size of a thread's stack from the process's stack limit. This
-- program sets that limit so high that no computer can map such a stack.
local PROGRAM = [[
local raft = require "raft"
local function descriptors_after_failure()
  local _, message = raft.node { dir = "%s", machine = "raft.kv" }
  assert(message:find "^cannot start a thread: ", message)
  local count = 0
  for number = 0, 255 do
    local file = io.open("/proc/self/fdinfo/" .. number)
    count = count + (file and file:close() and 1 or 0)
  end
  return count
end
os.execute("prlimit --pid $PPID --stack=1152921504606846976:")
local before = descriptors_after_failure()
print(descriptors_after_failure() - before)
]]

describe("a node whose thread cannot start", function ()
  local has_no_limit = select(2, Cluster.sh "ulimit -H -s") == "unlimited\n"
  local case = has_no_limit and it or pending

  case("says so, and leaves no descriptor open", function ()
    local cluster = Cluster.new { count = 1 }
    local code, out = Cluster.sh(("%s -e '%s'"):format(
      Cluster.COMMAND:match "%S+", PROGRAM:format(cluster:dir_of(1))))
    cluster:close()
    assert.same({ 0, "0\n" }, { code, out })
  end)
end)
