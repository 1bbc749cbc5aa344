-- SPDX-License-Identifier: MIT
--
-- http.lua - HTTP/1.1 requests for drivers.

local connection = require "raft.chaos.driver.connection"
local ordered = require "raft.ordered"

local http = {}

local function size_of(conn, digits, base)
  digits = digits and digits:match "^0*(.+)"
  local size = digits and #digits <= 12 and tonumber(digits, base)
  return size or conn:fail "expected the size of an HTTP body"
end

-- Joins the lines of one name (RFC 9110, 5.3). A mere repetition is dropped, so
-- that Content-Length stays a number (8.6). Cookies have commas of their own,
-- so they get a list too. pairs skips that list, since callers expect strings.
local function read_headers(conn)
  local headers, cookies, line = {}, {}, conn:line()
  while line ~= "" do
    local following = conn:line()
    while following:find "^[ \t]" do -- a folded line (RFC 9112, 5.2)
      line, following = line .. following:gsub("^%s+", " "), conn:line()
    end
    local name, value = line:match "^([^:]*):?%s*(.-)%s*$"
    local earlier = headers[name:lower()]
    local is_cookie = name:lower() == "set-cookie"
    if is_cookie then
      table.insert(cookies, value)
    end
    if earlier and earlier ~= value then
      value = is_cookie and value .. ", " .. earlier or earlier .. ", " .. value
    end
    headers[name:lower()], line = value, following
  end
  return setmetatable(headers, { __index = { cookies = cookies } })
end

local function read_chunks(conn)
  local parts = {}
  while true do
    local size = size_of(conn, conn:line():match "^%s*(%x+)", 16)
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

local EXPECTS_BODY = { PATCH = true, POST = true, PUT = true }

-- Lists the header lines of a request. The caller's replace the default ones.
local function header_lines(conn, method, body, headers)
  local lines = { "Host: " .. conn.place.host }
  if conn.port then -- the functions of bytes.offer know no member
    lines[1] = ("%s:%d"):format(lines[1], conn.port)
  end
  local has_length, has_encoding = false, false
  for name, value in ordered.pairs(headers) do
    local lower = name:lower()
    if lower == "host" then
      lines[1] = "Host: " .. value
    else
      table.insert(lines, name .. ": " .. value)
    end
    if lower == "content-length" or lower == "transfer-encoding" then
      has_length = true
    elseif lower == "accept-encoding" then
      has_encoding = true
    end
  end
  if not has_encoding then -- or the server may compress (RFC 9110, 12.5.3)
    table.insert(lines, 2, "Accept-Encoding: identity")
  end
  if not has_length and (body or EXPECTS_BODY[method]) then
    table.insert(lines, "Content-Length: " .. #(body or ""))
  end
  return lines
end

--- Sends a request and reads the response.
---@param conn DriverConnection the connection to the member
---@param method string such as "GET"
---@param path string the path, with any query
---@param body string? the body of the request
---@param headers table<string, string>? further headers, by name
---@return number status such as 200
---@return string body the body of the response
---@return table<string, any> headers those of the response, with names in
--- lower case. The values of a repeated header are joined by commas.
--- "set-cookie" begins with the last cookie, and 'cookies' lists all in order.
function http.request(conn, method, path, body, headers)
  local lines = header_lines(conn, method, body, headers or {})
  table.insert(lines, 1, ("%s %s HTTP/1.1"):format(method, path:match "^[^#]*"))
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
