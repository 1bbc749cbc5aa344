-- SPDX-License-Identifier: MIT
--
-- impatient.lua - overloads a member through our Python and JavaScript clients.
--
-- A load generator takes "ADDRESS TLS SECONDS single|batch CLIENTS
-- cancel|timeout FACTOR". It prints the capacity, and the calls per second that
-- were answered within 0.3 s, from the third second of the overload on.

local Cluster = require("cluster")
local arguments = require("lib.arguments")
local raft = require("raft")
local shell = require("raft.internal.support.shell")

local unpack = rawget(table, "unpack")

local impatient = {}

-- Each row takes one word of each column.
local COLUMNS = { { "javascript", "asyncio" }, { "single", "batch" },
  { "one", "ten" }, { "cancel", "timeout" }, { "1.5x", "3x", "10x" } }
local CLIENTS = { one = "1", ten = "10" }
local GENERATORS = {
  javascript = { "node", "scripts/bench.d/clients/impatient.mjs" },
  asyncio = { "env", "PYTHONPATH=bindings/python", "/usr/bin/python3", "-B",
    "scripts/bench.d/clients/impatient.py" },
}
local ROW = "%-12s%-8s%-9s%-10s%5s"

-- Returns the columns with only the given words. A column without any is whole.
local function select_words(words)
  local unused, columns = {}, {}
  for _, word in ipairs(words) do
    unused[word] = true
  end
  for i, column in ipairs(COLUMNS) do
    local chosen = {}
    for _, word in ipairs(column) do
      if unused[word] then
        chosen[#chosen + 1], unused[word] = word, nil
      end
    end
    columns[i] = #chosen > 0 and chosen or column
  end
  if next(unused) then
    arguments.refuse("a word of the table, such as asyncio, batch, ten, timeout"
      .. " or 10x", next(unused) --[[@as string]])
  end
  return columns
end

local function start_member(dir)
  local tls = dir .. "/tls"
  assert(shell.run("mkdir -- %s", dir))
  local cluster = Cluster.new { dir = dir, count = 1, flags = { "--tls", tls },
    machine = "scripts/bench.d/lib/busy.lua" }
  local address = cluster.addresses[1]
  local function cert(...)
    assert(shell.finish("%s cert %s --tls %s", cluster.command, { ... }, tls))
  end
  cert("authority", "--name", "demo")
  cert("client", "app", "--role", "write")
  cert("member", "1", "--host", address:match("(.*):"))
  cluster:start(1)
  cluster.watcher:close()
  cluster.watcher = assert(raft.client { tls = tls, address })
  cluster:wait_leader()
  cluster.watcher:close()
  return address, tls
end

local function measure(dir, seconds, row)
  local client, sends, count, ends, factor = unpack(row)
  local address, tls = start_member(dir)
  io.write(ROW:format(client, sends, count, ends, factor)):flush()
  local ok, text = shell.finish("%s", { GENERATORS[client], address, tls,
    tostring(seconds), sends, CLIENTS[count], ends, factor:sub(1, -2) })
  local capacity, rate = assert(ok and text, text):match("(%S+) (%S+)%s*$")
  print(("%10.0f%12.0f,%4.0f %%"):format(capacity, rate, 100 * rate / capacity))
  shell.run("kill -KILL $(cat %s/*.pid); rm -rf -- %s", dir, dir)
end

--- Prints the table. Each row has a new member.
---@param dir string
---@param seconds integer how long each row counts answers
---@param words string[] select the rows
function impatient.run(dir, seconds, words)
  local columns, row = select_words(words), {}
  local function fill(at)
    if at > #columns then
      return measure(dir .. "/" .. table.concat(row, "-"), seconds, row)
    end
    for _, word in ipairs(columns[at]) do
      row[at] = word
      fill(at + 1)
    end
  end
  print((ROW .. "%10s%19s"):format("calls per s", "", "clients", "ended by",
    "load", "capacity", "answered in time"))
  fill(1)
end

return impatient
