-- SPDX-License-Identifier: MIT
--
-- http.lua [ROUNDS [CONNECTIONS]] - compares HTTP puts with etcd's JSON
-- gateway.
--
-- luaraft and etcd each run three members. The HTTP load generator wrk sends
-- the same keys and values to both leaders, one request at a time on each
-- connection. The two systems are measured in turn.

local arguments = require("lib.arguments")
local load = require("lib.load")
local peers = require("lib.peers")
local shell = require("raft.support.shell")

local base64 = require("mime").b64

local SECONDS = 2 -- duration of one measurement
local CONNECTIONS = not arg[3] and { 1, 64, 256 }
  or { arguments.count(arg[3], "connections") }

local function write_bodies(path, form, encode)
  local file = assert(io.open(path, "w"))
  for number = 1, load.KEYS do
    local key = ("key-%08d"):format(number)
    file:write(form:format(encode(key), encode(("x"):rep(load.BYTES - #key))))
  end
  file:close()
  return path
end

local function run_wrk(url, connections, words)
  local _, text = shell.finish("wrk -t 1 -c %d -d %d -s %s %s -- %s",
    connections, SECONDS, "scripts/bench.d/lib/wrk_puts.lua", url, words)
  local rate, p99 = text:match("figures (%S+) (%S+) 0")
  assert(rate, "expected a run without failures, got: " .. text)
  return { rate = tonumber(rate), p99 = tonumber(p99) }
end

local round_count = arguments.count(arg[2] or 3, "rounds")
assert(shell.run("scripts/setup bench"))
local cluster = load.cluster { dir = arg[1] }
local etcd_urls = peers.start_etcd { dir = arg[1], cluster = cluster }
local ours = write_bodies(arg[1] .. "/ours", '["set","%s","%s"]\n', tostring)
local theirs = write_bodies(arg[1] .. "/theirs", '{"key":"%s","value":"%s"}\n',
  base64)

local function etcd_leader()
  for _, url in ipairs(etcd_urls) do
    if shell.run("curl -s --noproxy '*' %s/metrics | grep -qx %s", url,
      "etcd_server_is_leader 1") then
      return url
    end
  end
end

-- wrk counts a redirect as a success, so this function checks that the commit
-- index grew by the number of puts that wrk reports.
local function run_luaraft(connections, key_prefix)
  local id = cluster:wait_leader()
  local _, before = assert(cluster.watcher:status(id))
  local figures = run_wrk("http://" .. cluster.addresses[id] .. "/propose",
    connections, { ours, key_prefix })
  local _, after = assert(cluster.watcher:status(id))
  assert(after.commit - before.commit >= 0.99 * figures.rate * SECONDS,
    "expected a log entry for each response: has the leader changed?")
  return figures
end

local function print_row(name, rounds, etcd)
  local rates, p99s, ratios = {}, {}, {}
  for i, figures in ipairs(rounds) do
    rates[i], p99s[i] = figures.rate, figures.p99
    ratios[i] = figures.rate / etcd[i].rate
  end
  print(("  %-28s %10.0f %8.2f  %6.2f (%.2f to %.2f)"):format(name,
    load.percentile(rates, 0.5), load.percentile(p99s, 0.5),
    load.percentile(ratios, 0.5), load.percentile(ratios, 0),
    load.percentile(ratios, 1)))
end

print(("puts of %d bytes; medians of %d rounds of %d s, least and greatest"
  .. " ratio"):format(load.BYTES, round_count, SECONDS))
for _, connections in ipairs(CONNECTIONS) do
  local plain, keyed, etcd = {}, {}, {}
  for round = 1, round_count do
    etcd[round] = run_wrk(cluster:wait("etcd", etcd_leader) .. "/v3/kv/put",
      connections, { theirs })
    plain[round] = run_luaraft(connections)
    -- Idempotency keys are measured only once, because the keys of more runs
    -- would exceed the members' memory limit for such keys (key_bytes).
    keyed[round] = connections == 64 and round == 1
      and run_luaraft(connections, tostring(round)) or nil
  end
  print(("%-30s per second   p99 ms  this / etcd"):format(
    "connections: " .. connections))
  print_row("etcd", etcd, etcd)
  print_row("luaraft", plain, etcd)
  if #keyed > 0 then
    print_row("luaraft, idempotency keys", keyed, etcd)
  end
  io.flush()
end
cluster:stop()
