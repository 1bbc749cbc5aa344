-- SPDX-License-Identifier: MIT
--
-- Runs the programs of docs/clients/python.md.

local Cluster = require "spec.real.cluster"
local rig = require "spec.real.clients.rig"
local web = require "spec.real.http.web"

local PYTHON = rig.LANGUAGES[1]

local function program_with(word)
  for text in web.read "docs/clients/python.md":gmatch "```python\n(.-)```" do
    if text:find(word, 1, true) then
      return text
    end
  end
  error("no program has " .. word)
end

-- Lets a job's address cause an event in the middle of that job.
local SEND = [[
%0
    if address == "lose@it":
        client.propose(["purge", QUEUE])
        job.ended.wait()
    if address == "stop@it":
        signal.raise_signal(signal.SIGTERM)]]

describe("docs/clients/python.md #once", function ()
  local cluster, client, pipe, pid

  local function start(program, arguments)
    pipe = rig.start(cluster, PYTHON,
      "import os\nprint(os.getpid(), flush=True)\n" .. program, arguments or {})
    pid = assert(tonumber(pipe:read "*l"))
  end

  local function finish()
    pid = nil
    return rig.finish(pipe)
  end

  local function start_worker()
    start((program_with "def work":gsub("def send[^\n]*", SEND)
      :gsub('"mail", 30', '"mail", 3'):gsub("wait=30", "wait=0.5")
      :gsub("Client%(%)", "Client(timeout=3)")))
  end

  local function expect(text)
    repeat
      local line = assert(pipe:read "*l", text)
      assert.not_matches("sent to never", line)
    until line:find(text, 1, true)
  end

  local function query(question)
    return (select(2, assert(client:query(question))))
  end

  before_each(function ()
    cluster = rig.cluster { count = 1 }
    client = cluster:client()
  end)

  after_each(function ()
    if pid then
      Cluster.sh("kill " .. pid)
    end
    client:close()
    cluster:close()
  end)

  it("has a worker that outlasts bad jobs and an outage", function ()
    start_worker()
    assert(client:propose { "put", "mail", { "poison" }, { attempts = 1 } })
    expect "a job has failed"
    cluster:wait("a dead job", function ()
      return query { "counts", "mail" }.dead == 1
    end)
    assert(client:propose { "revive", "mail" })
    expect "a job has failed"
    assert(client:propose { "put", "mail", { "lose@it", "never@it" } })
    expect "was lost"
    cluster:kill(1)
    expect "the cluster has failed"
    cluster:start(1)
    assert(client:propose { "put_many", "mail",
      { { "stop@it", "ann@home" }, { "never@it" } } })
    expect "sent to ann at home"
    assert.equal("", finish())
    local counts = query { "counts", "mail" }
    assert.same({ 1, 0, 1 }, { counts.free, counts.taken, counts.dead })
  end)

  it("has a worker that leaves the line at SIGTERM", function ()
    local function await_waiters(count)
      cluster:wait(count .. " waiters", function ()
        return (cluster:status(1) or {}).service_waiters == count
      end)
    end
    start((program_with "def work":gsub("wait=30", "wait=3600")))
    await_waiters(1)
    Cluster.sh("kill " .. pid)
    assert.equal("", finish())
    await_waiters(0)
  end)

  it("has a program for asyncio", function ()
    start(program_with "asyncio")
    assert.equal("up\nno mail\n", finish())
  end)

  it("has an application for gunicorn --preload #all", function ()
    web.write(cluster.dir .. "/app.py", program_with "def app")
    local address = cluster.host .. ":7199"
    -- Each worker inherits the block and a series, and exits after one request.
    start([[
import sys
sys.path.append("/usr/lib/python3/dist-packages")
from gunicorn.app.wsgiapp import run
from app import client
with client.lock("master", ttl=3600):
    run()
]], { "--preload", "--workers=2", "--max-requests=1", "--bind=" .. address,
      "app:app" })
    expect "Listening at"
    assert.equal(0, (Cluster.sh(("curl -fsS -m 60 --noproxy '*' '%s/?[1-6]'")
      :format(address))))
    assert.equal(6, query { "counts", "visits" }.free)
    assert.equal(1, #query { "locks", "master" }.rows)
    Cluster.sh("kill " .. pid)
    finish()
    assert.equal(0, #query { "locks", "master" }.rows)
  end)
end)
