-- SPDX-License-Identifier: MIT
--
-- Tests what differs between the versions of libmicrohttpd. The script
-- scripts/platforms/microhttpd runs these specs with version 1.0.

local Cluster = require "spec.real.cluster"
local raft = require "raft"
local web = require "spec.real.http.web"

local function start(tls)
  local cluster = Cluster.new { count = 1, tls = tls,
    member = { machine = "raft.kv", limits = { greeting = "1h" } } }
  finally(function ()
    cluster:close()
  end)
  cluster:start(1)
  web.wait_for(cluster, cluster.addresses[1] .. "/health")
  return cluster
end

local function stop(cluster)
  cluster:wait("all sockets to be closed", function ()
    return (cluster:status(1) or {}).sockets == 1
  end)
  cluster:kill(1, "TERM")
  assert.equal(0, cluster:exit_code(1), cluster:logs())
end

describe("HTTP connections that arrive together", function ()
  it("are all answered", function ()
    local cluster = start(false)
    local pinned = os.getenv "SPEC_MICROHTTPD"
    if pinned then
      assert.matches(pinned .. "/libmicrohttpd",
        web.read(("/proc/%s/maps"):format(cluster.pids[1])), 1, true)
    end
    assert.equal("200 200 200 200 200 200 200 200",
      web.python("together", cluster.addresses[1], cluster.pids[1]))
    stop(cluster)
  end)

  it("each keep their own role", function ()
    local cluster = start(true)
    local tls = cluster.member.tls
    assert(raft.cert.client { tls = tls, name = "backup", role = "backup" })
    assert.equal("200 401 403 401 403 200",
      web.python("together", cluster.addresses[1], cluster.pids[1], tls, "spec",
        "none", "backup", "none", "backup", "spec"))
    stop(cluster)
  end)
end)

describe("a full read buffer", function ()
  it("leaves room for the response to a command", function ()
    local cluster = start(false)
    local at = cluster.addresses[1]
    local statuses = web.python("buffer", at, "pipelined")
    local applied = web.post(at .. "/query", '["get","n"]').json.result
    assert.same({ ["200"] = applied, ["431"] = 65 - applied }, statuses)
  end)

  it("does not make the HTTP thread spin", function ()
    local cluster = start(false)
    local seconds = web.python("buffer", cluster.addresses[1], "stuck",
      cluster.pids[1])
    assert.is_true(seconds < 0.15, tostring(seconds))
  end)
end)

-- A joiner tries its address with this server.
describe("the small web server", function ()
  it("starts in a program with more than 1,024 open files", function ()
    local lua = Cluster.COMMAND:match "%S+"
    assert.same({ 0, "" }, { Cluster.sh("ulimit -n 2048; " .. lua .. [[ -e '
      local files = {}
      for i = 1, 1100 do
        files[i] = assert(io.open "/dev/null")
      end
      assert(require("raft.core").web_listen("127.0.0.1", "0")):close()']]) })
  end)
end)
