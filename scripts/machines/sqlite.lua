-- SPDX-License-Identifier: MIT
--
-- sqlite.lua - a replicated SQL database: SQLite, in a file of each member.
--
--   luaraft serve scripts/machines/sqlite.lua --no-sandbox --dir data/1
--     --machine-options '{"path": "data/1.db"}'
--
-- Commands, each one transaction:
--   "CREATE TABLE …"                           one statement
--   { "INSERT INTO t VALUES (?, ?)", 1, "x" }  with parameters
--   { { "UPDATE …", 7 }, { "DELETE …" } }      several: all of them or none
-- The result of a statement is a list of rows, { { id = 1, name = "x" }, … },
-- or the number of rows that it changed; several statements return a list of
-- such results. A query is one statement that only reads. Parameters are
-- numbers, booleans (stored as 1 and 0), strings, raft.null and { blob = bytes
-- }. In a statement :time is the time of the log entry in microseconds, and
-- :random a random number; both are the same on every member.
--
-- A table of the database contains the index of the last command. It changes in
-- the same transaction as the command does, so that a member which is killed
-- neither skips a command nor applies one twice. SQLite does not sync its file:
-- after a power failure, lost commands are applied again from the log.
-- PRAGMA user_version holds the machine's version in the same way.
--
-- Statements that could have different results on different members are
-- refused, see sqlite_statement.lua. All members need the same versions of
-- SQLite and libm. Two mistakes are not noticed: a statement that never ends,
-- and inserting a row after rowid 2^63-1, for which SQLite chooses a random
-- rowid.
--
-- This machine needs lua-sql-sqlite3 (the rock luasql-sqlite3) and
-- --no-sandbox.

local driver = require "luasql.sqlite3"
local statement = require "sqlite_statement"

local SQLite = { local_options = { "path" } }
SQLite.__index = SQLite

-- Limits for the size of rows in bytes: of one result, and of the state hash.
local ANSWER, STATE = 2 ^ 20, 2 ^ 24
local FUNCTIONS = [[
  SELECT name FROM pragma_function_list WHERE flags & 2048]] -- DETERMINISTIC
local SCHEMA = [[
  SELECT type, name, sql FROM sqlite_schema ORDER BY type, name]]
local READS = { SELECT = true, VALUES = true, WITH = true }

local function quoted(text, mark)
  return mark .. text:gsub(mark, mark .. mark) .. mark
end

-- Runs one statement.
---@param most integer limit for the size of the rows, in bytes
---@return table|number|nil result rows, or how many rows it changed
---@return string? message
local function execute(self, sql, most)
  local cursor, why = self.connection:execute(sql)
  local rows, size, row = {}, 0
  if type(cursor) == "userdata" then
    repeat
      row, why = cursor:fetch({}, "a")
      rows[#rows + 1] = row
      for name, value in pairs(row or {}) do
        size = size + #name + (type(value) == "string" and #value or 8)
      end
    until not row or size > most
    if row then
      cursor:close()
      why = ("expected at most %d bytes of rows: say LIMIT"):format(most)
    end
  else
    rows = cursor
  end
  if why then
    return nil, (why:gsub("^LuaSQL: ", ""))
  end
  return rows
end

-- Halts the member, after an error of this computer.
local function halt(self, why)
  self.halt(("%s: %s"):format(self.path or "sqlite", why))
end

-- Runs a statement of this file, which must succeed on every member.
local function must(self, sql)
  local result, why = execute(self, sql, STATE)
  return result or halt(self, why)
end

local function open(self, path)
  local connection, why = driver.sqlite3():connect(path)
  if not connection then
    self.halt(("sqlite: %s: %s"):format(path, why))
  end
  self.connection, self.steady = connection, {}
  must(self, "PRAGMA journal_mode = " .. (self.path and "WAL" or "MEMORY"))
  must(self, "PRAGMA synchronous = " .. (self.path and "NORMAL" or "OFF"))
  must(self, "PRAGMA foreign_keys = ON")
  must(self, "CREATE TABLE IF NOT EXISTS raft_applied (at INTEGER)")
  local held = must(self, "SELECT at FROM raft_applied")[1]
  if not held then
    must(self, "INSERT INTO raft_applied VALUES (0)")
  end
  self.held = held and held.at or 0
  self.held_version = math.max(
    must(self, "PRAGMA user_version")[1].user_version, 1)
  for _, row in ipairs(must(self, FUNCTIONS)) do
    self.steady[row.name] = true
  end
  if not self.path then
    os.remove(path) -- the file exists until it is closed
  end
end

-- The index of the last command in the database, and the version that applied
-- it. The member applies the log entries after it.
local function opened(self)
  return self.held, self.held_version
end

--- Opens the database.
---@param options { path: string }? default: a temporary file, empty at each
--- start
---@param stop fun(message: string) halts this member
function SQLite.new(options, stop)
  local self = setmetatable({ halt = stop }, SQLite)
  self.path = type(options) == "table" and options.path or nil
  -- A temporary file is gone with its instance, like a state in memory.
  self.opened = self.path and opened
  open(self, self.path or os.tmpname())
  return self
end

function SQLite:close()
  self.connection:close()
end

-- ---- commands ---------------------------------------------------------------

-- Checks the default values of all columns: SQLite's program for an INSERT
-- without values contains them.
local function check_defaults(self, explain)
  for _, row in ipairs(execute(self, SCHEMA, STATE) or {}) do
    if row.type == "table" and not row.name:find "^sqlite_" then
      local ok, why = statement.check_program("INSERT INTO "
        .. quoted(row.name, '"') .. " DEFAULT VALUES", "", self.steady, explain)
      if not ok then
        error(row.name .. ": " .. why, 0)
      end
    end
  end
end

-- Runs one statement of a command; raises an error if it fails.
local function run(self, given, place)
  local sql, word = statement.bind(given, place)
  local function explain(text)
    return execute(self, "EXPLAIN " .. text, STATE)
  end
  local result, why = statement.check(sql, word, self.steady, explain)
  if result then
    result, why = execute(self, sql, ANSWER)
  end
  if not result then
    error(why, 0)
  elseif statement.SHAPES[word] then
    check_defaults(self, explain)
    return 0
  end
  return result
end

local function run_all(self, list, place)
  local answers = {}
  for i, given in ipairs(list) do
    answers[i] = run(self, type(given) == "table" and given or { given }, place)
  end
  return answers
end

-- Commits the transaction. This can fail because of a deferred foreign key,
-- which is the same on every member. Any other error comes from this computer.
---@return boolean? ok
---@return table|string answers or the error message
local function commit(self, answers)
  local ok, why = execute(self, "COMMIT", STATE)
  if not ok and why ~= "FOREIGN KEY constraint failed" then
    halt(self, why)
  end
  return ok, ok and answers or why
end

-- Begins the transaction of an entry.
local function begin(self, entry)
  must(self, "BEGIN IMMEDIATE")
  if must(self, ("UPDATE raft_applied SET at = %d WHERE at = %d"):format(
      entry.index, self.held)) ~= 1 then
    halt(self, "another member works on it: each needs a file of its own")
  end
  if entry.version and entry.version ~= self.held_version then
    must(self, ("PRAGMA user_version = %d"):format(entry.version))
  end
  self.held, self.held_version = entry.index, entry.version or self.held_version
end

function SQLite:apply(command, entry)
  local is_list = type(command) == "table" and type(command[1]) == "table"
  begin(self, entry)
  must(self, "SAVEPOINT command")
  local ok, answers = pcall(run_all, self, is_list and command or { command },
    { time = entry.time, random = entry.random(2 ^ 53 - 1) })
  if ok then
    ok, answers = commit(self, answers)
  elseif statement.OURS[answers] then
    halt(self, answers)
  end
  if not ok then
    must(self, "ROLLBACK TO command")
    must(self, "COMMIT")
    error(answers, 0)
  end
  return is_list and answers or answers[1]
end

--- For the method migrate of a later version: runs statements in one
--- transaction with the new version's number. An error refuses the upgrade.
---@param image function? as migrate gets it; nil if the database has a path
---@param entry table as migrate gets it
---@param statements table as in a command with several
function SQLite:convert(image, entry, statements)
  if image then
    self:restore(image)
  end
  begin(self, entry)
  local ok, why = pcall(run_all, self, statements,
    { time = entry.time, random = entry.random(2 ^ 53 - 1) })
  if ok then
    ok, why = commit(self, why)
  elseif statement.OURS[why] then
    halt(self, why)
  end
  if not ok then
    must(self, "ROLLBACK")
    error(why, 0)
  end
end

function SQLite:query(query)
  local sql, word = statement.bind(
    type(query) == "table" and query or { query }, {})
  if not READS[word] then
    error("expected SELECT, VALUES or WITH as a query, got '" .. word .. "'", 0)
  end
  must(self, "PRAGMA query_only = ON")
  local rows, why = execute(self, sql, ANSWER)
  must(self, "PRAGMA query_only = OFF")
  return rows or error(why, 0)
end

-- ---- snapshots --------------------------------------------------------------

function SQLite:snapshot()
  local name = self.path and self.path .. ".snapshot" or os.tmpname()
  os.remove(name)
  local ok, why = execute(self, "VACUUM INTO " .. quoted(name, "'"), STATE)
  local file = ok and assert(io.open(name, "rb")) or error(why, 0)
  os.remove(name) -- the file exists until it is closed
  return function()
    local piece = file and file:read(65536)
    if file and not piece then
      file:close()
      file = nil
    end
    return piece
  end
end

function SQLite:restore(next_piece)
  local name = self.path and self.path .. ".new" or os.tmpname()
  local file = assert(io.open(name, "wb"))
  for piece in next_piece do
    assert(file:write(piece))
  end
  assert(file:close())
  self:close()
  if self.path then
    -- A commit syncs the new file before it replaces the old one.
    local fresh = assert(driver.sqlite3():connect(name))
    assert(fresh:execute "UPDATE raft_applied SET at = at")
    fresh:close()
    assert(os.rename(name, self.path))
  end
  open(self, self.path or name)
end

--- The content of all tables, for the state hash; at most 16 MiB.
function SQLite:digest()
  local state = {}
  for i, row in ipairs(must(self, SCHEMA)) do
    local rows, why = {}, nil
    if row.type == "table" then
      rows, why = execute(self, "SELECT * FROM " .. quoted(row.name, '"'),
        STATE)
    end
    state[i] = { row.name, row.sql or "", rows or error(why, 0) }
  end
  return state
end

-- A random command, for luaraft lint and the simulator.
function SQLite.commands(random)
  local key, n = random(9), random(100)
  local insert = { "INSERT INTO t VALUES (?, ?, :time)", key, n }
  return ({
    "CREATE TABLE IF NOT EXISTS t (k INTEGER PRIMARY KEY, n UNIQUE, at)",
    insert,
    { "INSERT OR REPLACE INTO t VALUES (?, ?, :random)", key, n },
    { "UPDATE t SET n = n + ? WHERE k > ?", n, key },
    { { "DELETE FROM t WHERE k = ?", key }, insert, insert },
    { insert, "SELECT * FROM t ORDER BY n" },
  })[random(6)]
end

return SQLite
