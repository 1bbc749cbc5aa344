-- SPDX-License-Identifier: MIT
--
-- http.lua - HTTP/1.1 requests for drivers.

local connection = require "raft.chaos.driver.connection"
local ordered = require "raft.ordered"

local http = {}

local function size_of(conn, digits, base)
  local size = digits and #digits <= 12 and tonumber(digits, base)
  return size or conn:fail "expected the size of an HTTP body"
end

local function read_headers(conn)
  local headers, line = {}, conn:line()
  while line ~= "" do
    local name, value = line:match "^([^:]*):?%s*(.-)%s*$"
    headers[name:lower()], line = value, conn:line()
  end
  return headers
end

local function read_chunks(conn)
  local parts = {}
  while true do
    local size = size_of(conn, conn:line():match "^%x+", 16)
    if size == 0 then
      read_headers(conn)
      return table.concat(parts)
    end
    parts[#parts + 1] = conn:read(size)
    conn:line()
  end
end

-- RFC 9112, 9.3.
local function is_last(status_line, headers)
  local options = (headers.connection or ""):lower()
  if status_line:find "^HTTP/1%.0" then
    return not options:find("keep-alive", 1, true)
  end
  return options:find "close" ~= nil
end

---@param conn any
---@return number status
---@return table<string, string> headers
local function read_head(conn)
  local line = conn:line()
  local digits = line:match "^HTTP/1%.%d (%d%d%d)"
    or conn:fail("expected an HTTP response, got " .. line)
  local headers = read_headers(conn)
  if is_last(line, headers) then
    connection.spend(conn)
  end
  return tonumber(digits) --[[@as number]], headers
end

--- Sends a request and reads the response.
---@param conn DriverConnection the connection to the member
---@param method string such as "GET"
---@param path string the path, with any query
---@param body string? the body of the request
---@param headers table<string, string>? further headers, by name
---@return number status such as 200
---@return string body the body of the response
---@return table<string, string> headers those of the response, with names in
--- lower case
function http.request(conn, method, path, body, headers)
  local lines = { ("%s %s HTTP/1.1"):format(method, path),
    "Host: " .. (headers and headers.Host or conn.place.host) }
  for name, value in ordered.pairs(headers or {}) do
    lines[#lines + 1] = name ~= "Host" and name .. ": " .. value or nil
  end
  lines[#lines + 1] = body and "Content-Length: " .. #body
  if table.concat(lines):find "[\r\n]" or path:find " " then
    error("http.request: expected no line break in the path and the headers,"
      .. " and no space in the path", 2)
  end
  conn:send(table.concat(lines, "\r\n") .. "\r\n\r\n" .. (body or ""))
  local status, got = read_head(conn)
  while status < 200 do
    status, got = read_head(conn)
  end
  if method == "HEAD" or status == 204 or status == 304 then
    return status, "", got
  elseif (got["transfer-encoding"] or ""):lower():find "chunked" then
    return status, read_chunks(conn), got
  elseif got["content-length"] then
    return status,
      conn:read(size_of(conn, got["content-length"]:match "^%d+$", 10)), got
  end
  connection.spend(conn)
  return status, conn:read_all(), got
end

return http
