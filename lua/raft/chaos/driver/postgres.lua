-- SPDX-License-Identifier: MIT
--
-- postgres.lua - a driver for PostgreSQL 14 and later, with one primary and
-- streaming standbys. A commit waits for all standbys. cluster:transfer(id)
-- promotes a standby, and the other members start again as copies of it.

local ordered = require "raft.ordered"
local pgwire = require "raft.chaos.driver.pgwire"
local shell = require "raft.internal.support.shell"
local values = require "raft.chaos.driver.values"

local postgres = { name = "postgres", user = "nobody", cuts = true,
  has_leader = true, restarts_followers = true,
  choices = { isolation = { "serializable", "repeatable read",
                            "read committed" } } }

local USER = "luaraft"

-- What PostgreSQL's manual promises for each of its levels (13.2).
local CLAIMS = { serializable = "serializable",
  ["repeatable read"] = "snapshot-isolation",
  ["read committed"] = "read-committed" }

---@param options table<string, string>
---@return string
function postgres.isolation(options)
  return CLAIMS[options.isolation]
end

-- ---- members ---------------------------------------------------------------

local programs -- their directory, or false

-- Debian keeps the server's programs off the PATH.
local function find_programs()
  if programs == nil then
    programs = select(2, shell.finish("command -v initdb"
      .. " || ls -v /usr/lib/postgresql/*/bin/initdb | tail -n 1"))
      :match "^(/.*)/initdb$" or false
  end
  return programs
end

---@return string? missing
function postgres.lacks()
  return not find_programs()
    and "initdb on PATH or below /usr/lib/postgresql (Debian: postgresql)"
    or nil
end

---@return table<string, string>
function postgres.environment()
  return { PATH = find_programs() .. ":" .. (os.getenv "PATH" or "/usr/bin"),
           LC_ALL = "C" }
end

---@param place DriverPlace
---@return string[]?
function postgres.setup(place)
  return place.id == place.leader and { "initdb", "--no-sync", "--auth=trust",
    "--wal-segsize=1", "--username", USER, place.dir .. "/data" } or nil
end

local function primary_of(place)
  return place.id == place.leader and ""
    or ("host=%s port=%d user=%s sslmode=disable gssencmode=disable"
      .. " connect_timeout=2"):format(place.host_of(place.leader),
      place.port_of(place.leader), USER)
end

---@param place DriverPlace
---@return table<string, any>
function postgres.files(place)
  local lines = {}
  for _, settings in ipairs { {
    listen_addresses = place.host, port = place.port,
    unix_socket_directories = "", hba_file = place.dir .. "/pg_hba.conf",
    shared_buffers = "16MB", dynamic_shared_memory_type = "mmap",
    deadlock_timeout = "50ms", primary_conninfo = primary_of(place),
    wal_keep_size = "256MB", max_wal_senders = 40,
    wal_retrieve_retry_interval = "100ms", wal_receiver_timeout = "5s",
    wal_sender_timeout = "5s",
    synchronous_standby_names = place.nodes > 1
      and ("ANY %d (*)"):format(place.nodes - 1) or "",
  }, place.settings } do
    for name, value in ordered.pairs(settings) do
      lines[#lines + 1] = ("%s = '%s'"):format(name,
        (tostring(value):gsub("['\\]", "%0%0")))
    end
  end
  return { ["postgresql.conf"] = lines, ["pg_hba.conf"] = {
    "host all all all trust", "host replication all all trust" } }
end

-- A standby copies the primary once in each term; a fault may interrupt any
-- line. A killed server leaves a segment of System V memory behind, unless the
-- segment is in a namespace that ends with it.
local START = [[
set -e
cd "$0"
if [ -n "$1" ] && [ ! -e "data/term-$2" ]; then
  until rm -rf copy && pg_basebackup -d "$1" -D copy -c fast --no-manifest &&
    touch copy/standby.signal "copy/term-$2"; do sleep 0.2; done
  rm -rf data
  mv copy data
fi
rm -f data/postmaster.pid
set -- postgres -D data -c "config_file=$0/postgresql.conf"
if unshare -ci true 2> /dev/null; then exec unshare -ci "$@"; fi
exec "$@"]]

---@param place DriverPlace
---@return table
function postgres.start(place)
  return { "/bin/sh", "-c", START, place.dir, primary_of(place), place.term }
end

---@param conn DriverConnection
function postgres.handshake(conn)
  pgwire.login(conn, USER, "postgres")
end

---@param conn DriverConnection
function postgres.bootstrap(conn)
  pgwire.query(conn, [[
    SET synchronous_commit = on;
    CREATE TABLE IF NOT EXISTS kv (key bytea PRIMARY KEY, value bytea);
    CREATE TABLE IF NOT EXISTS lists (key bytea PRIMARY KEY, items bigint[])]])
end

local function is_true(conn, condition)
  return pgwire.query(conn, "SELECT " .. condition)[1][1] == "t"
end

---@param conn DriverConnection
---@param place DriverPlace
function postgres.appoint(conn, place)
  if place.id == place.leader and is_true(conn, "pg_is_in_recovery()") then
    pgwire.query(conn, "SELECT pg_promote(false)")
    conn:refuse "the promotion has not ended"
  end
end

---@param conn DriverConnection
---@param place DriverPlace
---@return boolean
function postgres.ready(conn, place)
  return place.id == place.leader or is_true(conn,
    "count(*) = 1 FROM pg_stat_wal_receiver WHERE status = 'streaming'")
end

-- ---- requests --------------------------------------------------------------

local function literal(text)
  return "'\\x" .. text:gsub(".", function(char)
    return ("%02x"):format(char:byte())
  end) .. "'"
end

local function value_of(row)
  if row and row[1] then
    return values.decode((row[1]:sub(3):gsub("..", function(hex)
      return string.char(tonumber(hex, 16))
    end)))
  end
end

local function change(conn, command, key)
  local result, text = values.change(command, value_of(pgwire.query(conn,
    ("BEGIN; INSERT INTO kv VALUES (%s, NULL) ON CONFLICT (key) DO UPDATE"
      .. " SET value = kv.value RETURNING value"):format(key))[1]))
  pgwire.query(conn, text and ("UPDATE kv SET value = %s WHERE key = %s;"
    .. " COMMIT"):format(literal(text), key) or "ROLLBACK")
  return result
end

local READ = "SELECT (SELECT items FROM lists WHERE key = %s)"
local APPEND = "INSERT INTO lists VALUES (%s, '{%.0f}') ON CONFLICT (key)"
  .. " DO UPDATE SET items = lists.items || excluded.items"
local WRITE = "INSERT INTO kv VALUES (%s, %s) ON CONFLICT (key)"
  .. " DO UPDATE SET value = excluded.value"

local function get(conn, key)
  return value_of(pgwire.query(conn, "SELECT value FROM kv WHERE key = "
    .. key)[1])
end

local function get_list(conn, key)
  local list = {}
  for item in (pgwire.query(conn, READ:format(key))[1][1] or "")
    :gmatch "-?%d+" do
    list[#list + 1] = tonumber(item)
  end
  return list
end

-- Each step is a request of its own, so that transactions overlap.
local function transact(conn, steps, read_key)
  local reads = {}
  pgwire.query(conn, "BEGIN ISOLATION LEVEL " .. conn.place.options.isolation)
  for _, step in ipairs(steps) do
    local key = literal(values.key(step[2]))
    if step[1] == "r" then
      reads[#reads + 1] = read_key(conn, key) or false
    elseif step[1] == "w" then
      pgwire.query(conn, WRITE:format(key, literal(values.encode(step[3]))))
    else
      pgwire.query(conn, APPEND:format(key, step[3]))
    end
  end
  pgwire.query(conn, "COMMIT")
  return reads
end

--- Clients reach a new primary before its promotion has ended, when it may not
--- have applied all commits yet.
---@param conn DriverConnection
---@param command table
---@return any
function postgres.call(conn, command)
  if not conn.state.is_primary and is_true(conn, "pg_is_in_recovery()") then
    conn:refuse "the member is a standby"
  end
  conn.state.is_primary = true
  if command[1] == "txn" then
    return transact(conn, command[2], get_list)
  elseif command[1] == "rw_txn" then
    return transact(conn, command[2], get)
  elseif command[1] == "get" then
    return get(conn, literal(values.key(command[2])))
  elseif not values.is_change(command) then
    conn:unsupported(command)
  end
  return change(conn, command, literal(values.key(command[2])))
end

return postgres
