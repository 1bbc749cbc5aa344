-- SPDX-License-Identifier: MIT
--
-- Runs the example clients, which rely only on docs/reference/protocol.md,
-- against three members of which one is down.

local Cluster = require "spec.real.cluster"
local needs = require "spec.support.needs"
local raft = require "raft"

local NPM = "build/javascript" -- its node_modules has what client.mjs needs

local function line_count(path)
  local count = 0
  for _ in io.lines(path) do
    count = count + 1
  end
  return count
end

local EXAMPLES = {
  { name = "Python", file = "client.py", command = "python3 %s %s",
    needs = "/usr/bin/python3", first = "PATH=/usr/bin:$PATH" },
  { name = "Node.js #all", file = "client.mjs", needs = "node",
    download = NPM .. "/node_modules/@msgpack",
    command = "cp %s " .. NPM .. " && node " .. NPM .. "/client.mjs %s" },
  { name = "Neovim #all", file = "client_nvim.lua", needs = "nvim",
    by_name = true,
    command = "nvim --headless -u NONE -c 'luafile %s' -c qa 2>&1" },
}

describe("docs/reference/protocol.md #once", function ()
  it("has the numbers and names of errors as they are", function ()
    local count = 0
    for line in io.lines "docs/reference/protocol.md" do
      local number, name = line:match "^| (%d+) | `([%w_]+)` |"
      if number then
        count = count + 1
        assert.equal(tonumber(number), raft.errors[name].number)
      end
    end
    assert.equal(9, count)
  end)
end)

describe("docs/examples #once", function ()
  it("has clients of at most 20 lines, comments and all, each run here",
    function ()
      local is_run = {}
      for _, example in ipairs(EXAMPLES) do
        is_run["docs/examples/" .. example.file] = true
      end
      local code, out = Cluster.sh "ls docs/examples/client*"
      assert.equal(0, code)
      for path in out:gmatch "[^\n]+" do
        assert.is_true(is_run[path], path)
        local count = line_count(path)
        assert.is_true(count <= 20, ("%s: %d lines"):format(path, count))
      end
    end)
end)

describe("a third-party client #once", function ()
  local cluster, addresses, running

  lazy_setup(function ()
    cluster = Cluster.new { steady = true, member = { machine = "raft.kv" } }
    cluster:start_all()
    local leader = cluster:ready()
    local gone = leader % 3 + 1
    cluster:kill(gone)
    cluster:wait_end(gone)
    -- The client tries the stopped member first, and then a follower.
    addresses = { cluster.addresses[gone], cluster.addresses[gone % 3 + 1],
      cluster.addresses[leader] }
    running = table.concat(addresses, ",")
  end)

  lazy_teardown(function ()
    cluster:close()
  end)

  for _, example in ipairs(EXAMPLES) do
    local case = needs.program(example.needs, it, pending)
    if example.download then
      case = needs.download(example.download, case, pending)
    end
    case("in " .. example.name .. " proposes a command and reads its effect",
      function ()
        local path = "docs/examples/" .. example.file
        local client = cluster:client()
        local before = select(2, assert(client:query { "get", "visits" })) or 0
        local command = (example.by_name and "MEMBERS=" .. running
          or example.first or "") .. " "
          .. example.command:format(path, running)
        local code, out = Cluster.sh(("out=$(%s); code=$?; echo \"$out\";"
          .. " (exit $code)"):format(command))
        assert.same({ 0, ("%d"):format(before + 5) },
          { code, (out:gsub("%s+$", "")) })
        assert.same({ true, before + 5 },
          { client:query { "get", "visits" } })
        client:close()
      end)
  end
end)
