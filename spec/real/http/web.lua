-- SPDX-License-Identifier: MIT
--
-- web.lua - runs curl and the Python programs of this directory, for specs.

local Cluster = require "spec.real.cluster"
local json = require "raft.internal.support.json"
local shell = require "raft.internal.support.shell"
local whole_file = require "spec.support.whole_file"

local web = {}

--- Runs a program with env(1). @return success, output
function web.run(words, more)
  return shell.finish("env %s %s 2>&1", words, more or {})
end

--- Requests a URL with curl. Further arguments are options of curl.
-- @return { status = 200, headers = { etag = … }, body = …, json = … } of the
-- last response; status 0 if there is none
function web.get(url, ...)
  local _, text = web.run({ "curl", "-qsSig", "--noproxy", "*", "-m", "60",
    url }, { ... })
  local response = { status = 0, body = text }
  while response.body:find "^HTTP/1" do
    local head, body = (response.body .. "\r\n\r\n"):match "^(.-\r\n)\r\n(.*)$"
    response = { status = tonumber(head:match " (%d+)"), headers = {},
      body = body:match "^.*%S" or "" }
    for name, value in head:gmatch "\n([^:]+): ([^\r]*)" do
      response.headers[name:lower()] = value
    end
  end
  local ok, value = json.decode(response.body:match "^{.*" or "{}")
  response.json = ok and value or {}
  return response
end

function web.post(url, body, ...)
  return web.get(url, "-H", "Content-Type: application/json", "--data-binary",
    body, ...)
end

--- Summarises a response, for example as "403 denied" or "200".
function web.outcome(response)
  return table.concat({ response.status, response.json.error }, " ")
end

--- Runs a Python program of this directory. @return the JSON that it printed
function web.python(name, ...)
  local _, text = web.run({ "/usr/bin/python3", "-B",
    "spec/real/http/" .. name .. ".py" }, { ... })
  local ok, value = json.decode(text)
  assert(ok, text)
  return value
end

web.read = whole_file.read
web.write = whole_file.write

--- Starts a cluster of raft.kv that keeps its leader even on a busy computer:
-- only member 1 has a short election timeout, and a slow sync does not make it
-- transfer leadership.
-- @param options_of optional function (id, cluster) that returns further
-- raft.node options for member 'id'
function web.cluster(count, options_of)
  local cluster = Cluster.new { count = count,
    member = { machine = "raft.kv", check_quorum = "1h" } }
  for id = count, 1, -1 do
    local options = options_of and options_of(id, cluster) or {}
    options.election_timeout = id == 1 and "60ms" or "1h"
    options.election_spread = "10ms"
    options.limits = options.limits or {}
    options.limits.sync_stall = "1h"
    cluster:start(id, nil, options)
  end
  return cluster
end

--- Pauses a member with SIGSTOP, and waits until all its threads have stopped.
-- The wait is needed because the threads keep running until one of them is
-- scheduled and handles the signal.
function web.pause(cluster, id)
  cluster:kill(id, "STOP")
  cluster:wait("member " .. id .. " to pause", function ()
    local _, states = Cluster.sh(("grep -hs ^State /proc/%s/task/*/status")
      :format(cluster.pids[id]))
    return not states:find "State:%s+[RSD]"
  end)
end

--- Waits until a URL answers with status 200.
function web.wait_for(cluster, url)
  cluster:wait_slowly(url, function ()
    return web.get(url).status == 200
  end)
end

--- Waits until a new cluster has applied a command with an idempotency key.
function web.wait_for_keys(cluster, address, curl_options)
  cluster:wait_slowly("idempotency keys", function ()
    return web.post(address .. "/propose", '["get","n"]', "-L", "-H",
      "Idempotency-Key: first", curl_options).status == 200
  end)
end

return web
