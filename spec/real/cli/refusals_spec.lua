-- SPDX-License-Identifier: MIT
--
-- Invalid input to a real member must give a one-line error and a non-zero exit
-- code.

local Cluster = require "spec.real.cluster"
local raft = require "raft"
local whole_file = require "spec.support.whole_file"

local LUA = rawget(_G, "jit") and "luajit" or "lua" .. _VERSION:match "%d.%d"

describe("luaraft init and serve", function ()
  local folder, host

  local function write(name, text)
    return whole_file.write(folder .. "/" .. name, text)
  end

  -- Runs luaraft. Returns its exit code and its output lines.
  local function luaraft(...)
    local code, text = Cluster.sh(table.concat({ LUA, "scripts/luaraft", ... },
      " ") .. " < /dev/null")
    local lines = {}
    for line in text:gmatch "[^\n]+" do
      lines[#lines + 1] = line
    end
    return code, lines
  end

  -- Asserts that the last output line contains 'text', and that all earlier
  -- lines are log records.
  local function refuses(expected_code, text, ...)
    local code, lines = luaraft(...)
    local last = lines[#lines] or ""
    assert.truthy(last:find(text, 1, true), last)
    for i = 1, #lines - 1 do
      assert.truthy(lines[i]:find "^%d%d%d%d%-", lines[i])
    end
    assert.equal(expected_code, code)
  end

  local function members(port)
    return ("1=%s:%d"):format(host, port)
  end

  local function make(name)
    assert(raft.init { id = 1, dir = folder .. "/" .. name,
      members = { host .. ":7101" } })
    return folder .. "/" .. name
  end

  before_each(function ()
    folder, host = Cluster.folder(), Cluster.host()
  end)

  after_each(function ()
    Cluster.sh("rm -rf " .. folder)
  end)

  it("refuse a directory that is not empty, and change nothing", function ()
    write("precious", "x")
    refuses(1, 'expected an empty directory, got one with "precious"',
      "init --id 1 --dir", folder, "--members", members(7101))
    assert.equal("x\n", select(2, Cluster.sh("cat " .. folder
      .. "/precious; echo")))
  end)

  it("accept a directory in which only the file results is left", function ()
    write("results", "")
    assert.equal(0, (Cluster.sh(("%s init --id 1 --dir %s --members %s"):format(
      Cluster.COMMAND, folder, members(7101)))))
  end)

  it("refuse a directory that cannot be made", function ()
    write("file", "x")
    for _, name in ipairs { "/file", "/file/1" } do
      refuses(1, name .. ": the directory cannot be made: already exists",
        "init --id 1 --dir", folder .. name, "--members", members(7101))
    end
    refuses(1, "(invalid)", "init --id 1 --dir", folder .. "/"
      .. ("x"):rep(256), "--members", members(7101))
    refuses(1, "/proc/none: the directory cannot be made",
      "init --id 1 --dir /proc/none --members", members(7101))
  end)

  it("refuse id 0, an unlisted id and an invalid member list",
    function ()
      refuses(2, "expected a member id, an integer from 1",
        "init --id 0 --dir", folder .. "/1", "--members", members(7101))
      refuses(1, "expected the id of one of the 1 members, got 2",
        "init --id 2 --dir", folder .. "/1", "--members", members(7101))
      refuses(2, "expected a member id", "init --id 1 --dir", folder .. "/1",
        "--members 0=a:1")
    end)

  it("refuse to serve a directory without a log", function ()
    refuses(1, folder .. "/none: expected a member's log, got none; for a first"
      .. " start, give --peers", "serve raft.kv --dir", folder .. "/none")
    refuses(1, "or run luaraft init; if this member has run before, check --dir"
      .. " (not_initialised)", "serve raft.kv --dir", folder)
    assert.equal("", (select(2, Cluster.sh("ls -A " .. folder))))
  end)

  it("refuse a machine with a syntax error, without apply, or not there",
    function ()
      local dir = make "1"
      refuses(2, "bad.lua:2:", "serve", write("bad.lua", "return {\n]"),
        "--dir", dir)
      refuses(2, "apply", "serve", write("none.lua",
        "return { new = function () return {} end }"), "--dir", dir)
      refuses(2, "nowhere.lua", "serve", folder .. "/nowhere.lua", "--dir",
        dir)
    end)

  it("refuse an address in use, and a directory in use", function ()
    local dir = make "1"
    local node = assert(raft.node { dir = dir, machine = "raft.kv" })
    finally(function ()
      node:close()
    end)
    refuses(1, ("cannot listen at %s:7101: address already in use "
      .. "(address_in_use)"):format(host), "serve raft.kv --dir", make "2")
    local me = io.open "/proc/self/stat"
    refuses(1, dir .. ": the directory is in use" .. (me and " by process "
      .. me:read "*n" .. " (locked)" or ""), "serve raft.kv --dir", dir)
    if me then
      me:close()
    end
  end)

  it("refuse to listen beyond this computer unless it is allowed", function ()
    local dir = make "1"
    refuses(1, "expected a loopback address such as 127.0.0.1, or insecure = "
      .. "true (serve --insecure), got 0.0.0.0:7199",
      "serve raft.kv --listen 0.0.0.0:7199 --dir", dir)
    -- Pick a port from a range that concurrently running specs do not use.
    local anywhere = "0.0.0.0:" .. 10000 + math.random(9000)
    local node = assert(raft.node { dir = dir, machine = "raft.kv",
      listen = anywhere, insecure = true })
    assert.equal(anywhere, node:address())
    node:close()
  end)

  it("refuse a damaged log, naming file and offset", function ()
    local dir = make "1"
    local node = assert(raft.node { dir = dir, machine = "raft.kv" })
    node:close()
    local code, names = Cluster.sh("ls " .. dir)
    assert.equal(0, code)
    local path = dir .. "/" .. names:match "%S+"
    local file = assert(io.open(path, "r+b"))
    file:seek("set", 0)
    file:write(("\255"):rep(64))
    file:close()
    refuses(1, path:gsub("/([^/]+)$", ": %1: expected the magic of a log at "
      .. "offset 0 (corrupt)"), "serve raft.kv --dir", dir)
  end)

  it("name the cause also after a long path", function ()
    local dir = folder .. ("/long"):rep(40)
    assert.matches(dir .. ": expected a directory",
      (select(2, raft.node { dir = dir, machine = "raft.kv" })), 1, true)
  end)
end)

describe("raft.node", function ()
  it("raises at the caller's level for a mistake in its options", function ()
    local ok, message = pcall(function ()
      raft.node { dirr = "x", machine = "raft.kv" }
    end)
    assert.is_false(ok)
    assert.truthy(message:find("refusals_spec.lua", 1, true), message)
    assert.truthy(message:find('did you mean "dir"?', 1, true), message)
  end)

  it("supports status and step, and closes once", function ()
    local folder = Cluster.folder()
    finally(function ()
      Cluster.sh("rm -rf " .. folder)
    end)
    assert(raft.init { id = 7, dir = folder .. "/7",
      members = { [7] = Cluster.host() .. ":7107" } })
    local told = {}
    local node = assert(raft.node { dir = folder .. "/7",
      machine = "raft.kv", on_log = function (record)
        told[#told + 1] = record.text
      end })
    local ok, status
    repeat
      assert(node:step "10ms")
      ok, status = node:status { state_hash = true }
      assert(ok, status)
    until status.role == "leader"
    assert.equal(7, status.id)
    assert.equal(16, #status.state_hash)
    assert.equal(24, #status.turn_us)
    assert(node:step()) -- delivers the log records of the election
    assert.truthy(table.concat(told, "\n"):find("to=leader", 1, true))
    assert.is_number(node:fd())
    node:close()
    node:close()
    assert.has_error(function ()
      node:step()
    end)
  end)

  it("goes on if its machine has no state hash", function ()
    local folder = Cluster.folder()
    assert(raft.init { id = 1, dir = folder .. "/1",
      members = { Cluster.host() .. ":7101" } })
    local node = assert(raft.node { dir = folder .. "/1", sandbox = false,
      machine = "spec/fixture/entry_time.lua" })
    local client = assert(raft.client { node:address(), timeout = "60s" })
    finally(function ()
      client:close()
      node:close()
      Cluster.sh("rm -rf " .. folder)
    end)
    assert(client:propose(1))
    local _, message, code = node:status { state_hash = true }
    assert.equal("apply_failed", code)
    assert.matches("no method 'digest' or 'snapshot'", message)
    assert(client:propose(1))
  end)

  it("is ended by the collector without a call into Lua", function ()
    local folder = Cluster.folder()
    finally(function ()
      Cluster.sh("rm -rf " .. folder)
    end)
    assert(raft.init { id = 1, dir = folder .. "/1",
      members = { Cluster.host() .. ":7101" } })
    local told = 0
    local function start()
      return assert(raft.node { dir = folder .. "/1", machine = "raft.kv",
        on_log = function ()
          told = told + 1
        end })
    end
    assert.is_table(start())
    collectgarbage()
    collectgarbage()
    assert.equal(0, told)
    start():close() -- the directory and the port are free again
  end)
end)
