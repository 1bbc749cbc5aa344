-- SPDX-License-Identifier: MIT
--
-- pgbench.lua - pgbench's transaction on records, beside PostgreSQL.
--
-- PostgreSQL runs it as a stored function, in one round trip. It has two
-- standbys, of which one must sync each commit.

local core = require("raft.core")
local load = require("lib.load")
local peers = require("lib.peers")
local shell = require("raft.internal.support.shell")
local turns = require("lib.turns")

local IN_FLIGHT, TRANSACTIONS, SECONDS, PORT = 64, 30000, 3, 7400
local ROWS = { accounts = 100000, tellers = 1000, branches = 100 }

local TABLE = [[
create table %s (id int primary key, balance int, filler char(84));
insert into %s select generate_series(1, %d), 0, '']]
local FUNCTION = [[
create table history (id bigserial primary key, account int, teller int,
  branch int, delta int, at timestamp);
create index on history (account, id desc);
create function pay(a int, t int, b int, d int) returns int
language plpgsql as $$ declare r int; begin
  update accounts set balance = balance + d where id = a
    returning balance into r;
  insert into history values (default, a, t, b, d, now());
  update tellers set balance = balance + d where id = t;
  update branches set balance = balance + d where id = b;
  return r;
end $$]]
local SCRIPT = ([[
\set a random(1, %d)
\set t random(1, %d)
\set b random(1, %d)
\set d random(-5000, 5000)
select pay(:a, :t, :b, :d)]]):format(ROWS.accounts, ROWS.tellers, ROWS.branches)

assert(shell.run("ls /usr/lib/postgresql/*/bin/pgbench > /dev/null 2>&1"
  .. " || scripts/setup bench >&2"))
local dir = arg[1]
local cluster = load.cluster { dir = dir,
  machine = "scripts/bench.d/lib/bank.lua" }
local place, client = { dir = dir, cluster = cluster }, cluster:client("60s")
local _, bin = shell.finish("ls -dv /usr/lib/postgresql/*/bin/ | tail -n 1")
local data = dir .. "/postgres/"
local primary = { "-h", peers.host_of(place), "-p", PORT + 1, "-U", "postgres" }

local function sql(text)
  local _, rows = assert(shell.finish("%spsql -XqAt %s -c %s", bin, primary,
    text))
  return rows
end

local function start_postgres()
  local user = {}
  assert(shell.run("mkdir -- %s", data))
  if shell.run("test $(id -u) = 0") then -- PostgreSQL refuses to run as root
    user = { "setpriv", "--reuid=postgres", "--regid=postgres",
      "--clear-groups" }
    assert(shell.run("chmod o+x -- %s && chown postgres -- %s", dir, data))
  end
  for id = 1, 3 do
    if id == 1 then
      assert(shell.finish("%s %sinitdb -A trust -U postgres %s", user, bin,
        data .. id))
    else
      assert(shell.finish("%s %spg_basebackup %s -c fast -R -D %s", user, bin,
        primary, data .. id))
    end
    peers.start(place, "postgres" .. id, { user, bin .. "postgres", "-D",
      data .. id, "-h", peers.host_of(place), "-p", PORT + id, "-k", data,
      "-c", "synchronous_standby_names=ANY 1 (*)" })
    cluster:wait("PostgreSQL", function()
      return shell.run("%spg_isready -q %s", bin, primary)
        and tonumber(sql("select count(*) from pg_stat_replication"
          .. " where sync_state = 'quorum'")) == id - 1
    end)
  end
  return function()
    for id = 1, 3 do
      shell.finish("%s %spg_ctl -D %s -m immediate stop", user, bin, data .. id)
    end
  end
end

local function ours(name)
  local commands, random = {}, math.random
  for i = 1, TRANSACTIONS do
    commands[i] = { name, random(ROWS.accounts), random(ROWS.tellers),
      random(ROWS.branches), random(-5000, 5000) }
  end
  local began = core.now()
  load.send(client, commands, IN_FLIGHT)
  return TRANSACTIONS / (core.now() - began) * 1e6
end

local function theirs()
  local _, text = shell.finish("printf %%s %s | %spgbench %s -n -M prepared"
    .. " -c %d -T %d -f - postgres", SCRIPT, bin, primary, IN_FLIGHT, SECONDS)
  return assert(tonumber(text:match "tps = ([%d.]+)"), text)
end

local stop_postgres = start_postgres()
for name, count in pairs(ROWS) do
  sql(TABLE:format(name, name, count))
  for first = 1, count, 100 do
    assert(client:propose { "fill", name, first, first + 99 })
  end
end
sql(FUNCTION)
sql("vacuum analyze")
ours "pay" -- both warm up
theirs()
print("transactions per second; the other is PostgreSQL "
  .. sql("show server_version"):match "%S+")
print(("%58s%10s%7s"):format("luaraft", "other", "ratio"))
turns.compare("with add", function() return ours "pay" end, theirs)
turns.compare("without add: get, then update",
  function() return ours "pay_without_add" end, theirs)
stop_postgres()
client:close()
cluster:stop()
