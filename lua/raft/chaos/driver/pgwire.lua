-- SPDX-License-Identifier: MIT
--
-- pgwire.lua - version 3 of PostgreSQL's protocol: a login without a password,
-- and simple queries.

local binary = require "raft.chaos.driver.binary"

local pgwire = {}

local VERSION = 3 * 65536

local function sized(body)
  return binary.pack(#body + 4, 4) .. body
end

local function row_of(body)
  local row, at = {}, 3
  for i = 1, binary.unpack(body, 1, 2) do
    local size = binary.unpack(body, at, 4)
    row[i] = size >= 0 and body:sub(at + 4, at + 3 + size) or nil
    at = at + 4 + math.max(size, 0)
  end
  return row
end

-- Errors after which the transaction certainly has not committed: a conflict
-- with another one (but not 40003, "completion unknown"), or a standby.
local CONFLICTS, STANDBY = { ["40001"] = true, ["40P01"] = true }, "25006"
local SEES_ROLLBACKS = { list_append = true, rw_register = true } -- workloads

-- Reads messages until the server waits for a query, and returns their rows.
local function read_rows(conn)
  local rows = {}
  while true do
    local kind = conn:read(1)
    local body = conn:read(binary.unpack(conn:read(4)) - 4)
    if kind == "Z" then
      return rows
    elseif kind == "D" then
      rows[#rows + 1] = row_of(body)
    elseif kind == "R" and binary.unpack(body, 1, 4) ~= 0 then
      conn:fail "the server asks for a password"
    elseif kind == "E" then
      local code = body:match "%zC(%w+)" or ""
      local text = ("%s (%s)"):format(body:match "%zM(%Z*)" or "", code)
      -- The checker of transactions must learn of each rollback. Other callers
      -- expect their command to be tried again.
      if CONFLICTS[code] and SEES_ROLLBACKS[conn.place.workload] then
        conn:rollback(text)
      elseif CONFLICTS[code] or code == STANDBY then
        conn:refuse(text)
      end
      conn:fail(text)
    end
  end
end

---@param conn DriverConnection
---@param user string
---@param database string
function pgwire.login(conn, user, database)
  conn:send(sized(binary.pack(VERSION, 4) .. table.concat({ "user", user,
    "database", database, "", "" }, "\0")))
  read_rows(conn)
end

--- Runs statements. An error closes the connection, which rolls back.
---@param conn DriverConnection
---@param sql string
---@return string[][] rows of all statements; NULL is nil
function pgwire.query(conn, sql)
  conn:send("Q" .. sized(sql .. "\0"))
  return read_rows(conn)
end

return pgwire
