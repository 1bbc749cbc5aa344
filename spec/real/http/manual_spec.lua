-- SPDX-License-Identifier: MIT
--
-- Runs the commands shown in docs/reference/http.md.

local Cluster = require "spec.real.cluster"
local page = require "spec.real.page"
local web = require "spec.real.http.web"

-- This prelude repeats each curl call until it succeeds. A call can fail for
-- two reasons: on a busy computer the leader may change, and idempotency keys
-- are refused until the last member has started. curl's own --retry would wait
-- at least a second between attempts.
local PRELUDE = [[
set -e
trap 'kill -KILL $(jobs -p); wait' EXIT
export PATH=$PWD:$PATH no_proxy='*'
chmod +x luaraft
curl() {
  until command curl -fs "$@" --retry 0; do sleep 0.05; done
}
sleep() { command sleep 0.05; }
]]

-- Runs shell commands in a new directory. @return what they printed
local function run(commands)
  local dir, _, root = Cluster.folder(), web.run { "pwd" }
  finally(function ()
    Cluster.sh("rm -rf " .. dir)
  end)
  local function absolute(paths)
    return (paths:gsub("[^;]+", function (path)
      return path:find "^/" and path or root .. "/" .. path
    end))
  end
  web.write(dir .. "/luaraft", ("#!/bin/sh\nexport LUA_PATH='%s' LUA_CPATH='%s'"
    .. "\nexec %s '%s/scripts/luaraft' \"$@\"\n"):format(
    absolute(package.path), absolute(package.cpath),
    Cluster.COMMAND:match "%S+", root))
  web.write(dir .. "/page", PRELUDE .. commands)
  local ok, text = web.run { "-C", dir, "timeout", "120", "bash", "page" }
  assert.is_true(ok, text)
  return text
end

describe("the commands of #once", function ()
  it("docs/reference/http.md print what it says", function ()
    local commands = page.after_start("docs/reference/http.md", "raft.kv")
    local text = run(commands)
    assert.matches('"result":3}.*"result":4}.*"result":4}.*"result":6}.*'
      .. '"result":true}.*"result":0}.*raft_term', text)
  end)
end)
