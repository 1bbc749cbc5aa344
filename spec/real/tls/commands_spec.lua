-- SPDX-License-Identifier: MIT
--
-- Tests TLS between processes by running the commands of docs/secure.md and
-- luaraft chaos.

local Cluster = require "spec.real.cluster"
local Runs = require "spec.real.chaos_runs"
local Site = require "spec.real.tls.site"
local helper = require "spec.support.helper"

-- The commands of the page run in a folder of their own, so this prologue makes
-- Lua's module paths absolute.
local PROLOGUE = [[
set -e
root=$PWD
absolute() { echo "$1" | sed -E "s,(^|;)([^/;]),\1$root/\2,g"; }
export LUA_PATH=$(absolute "$LUA_PATH") LUA_CPATH=$(absolute "$LUA_CPATH")
cd "$(dirname "$0")"
shopt -s expand_aliases
alias luaraft="%s"
trap 'kill -KILL $(jobs -p); wait' EXIT
]]

-- The expected output names a leader, so no election may happen after the first
-- one. With this flag of luaraft serve, only member 1 starts elections.
local STEADY = [[ --timings '{"check_quorum":"1h","election_spread":"']]
  .. [[$([ $n = 1 ] && echo 10ms || echo 1h)'"}']]

describe("TLS #once", function ()
  local runs

  before_each(function () runs = Runs.new() end)
  after_each(function () runs:close() end)

  it("is set up by the commands of docs/secure.md", function ()
    local script = PROLOGUE:format((Cluster.COMMAND:gsub(" ", " $root/")))
    local pages = Site.read "docs/secure.md"
      .. Site.read "docs/reference/security.md"
    local blocks = {}
    for block in pages:gmatch "\n```sh\n(.-\n)```" do
      blocks[#blocks + 1] = block
    end
    local start = Site.read "docs/deploy.md":match "\n```sh\n(.-\n)```"
      :gsub("serve raft.kv", "%0 --tls tls" .. STEADY)
    table.insert(blocks, 2, start)
    script = script .. table.concat(blocks)
    Site.write(runs.dir .. "/page", (script:gsub("127.0.0.1", Cluster.host())))
    local code, out = Cluster.sh(("bash %s/page 2> %s/log"):format(
      runs.dir, runs.dir))
    assert.equal(0, code, out .. runs:read "log")
    assert.matches("voter +leader\n.*certificate expires 2.*\nlocked out\n"
      .. ".*tls%-restored/member%-1.crt.*\n3\n$", out)
    assert.matches("client%-intern.crt: [^\n]* was revoked", runs:read "log")
  end)

  it("holds in luaraft chaos, while certificates are renewed", function ()
    local machine = runs:write("names", [[
      return { new = function ()
        local names = ""
        return { query = function () return names end,
          apply = function (_, _, entry) names = names .. entry.client end }
      end }]])
    local path = runs:scenario("tls", ([[
      return raft.scenario { members = 3, machine = %q,
        run = function (cluster)
          local client, long = cluster:client(), { timeout = "60s" }
          for i = 1, %d do
            client:propose({}, long)
            -- The first certificate is renewed 250 ms after the start.
            assert(cluster:wait_until(function ()
              return cluster:now() > 250000
            end))
            local leader = cluster:await_leader()
            cluster:kill(leader)
            cluster:start(leader)
            assert(client:query({}, long) == ("chaos"):rep(i))
          end
        end }]]):format(machine, helper.full and 30 or 1))
    local code, out = runs:run(path .. " --tls")
    assert.equal(0, code, out)
    assert.matches("renewed certificates %d", out)
  end)
end)
