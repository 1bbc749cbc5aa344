-- SPDX-License-Identifier: MIT
--
-- Runs the registry, with the commands of docs/embed.md and
-- docs/reference/by-hand.md.

local Cluster = require "spec.real.cluster"
local Site = require "spec.real.membership.site"
local raft = require "raft"

local DIR = "docs/examples/registry/"
local PAGE = Site.read "docs/reference/by-hand.md":match "\n## Create and.*"

-- With TLS, a copy's id is the name of its directory.
local PRELUDE = [[
set -e; root=$PWD; export RAFT_BUILD=$(realpath ${RAFT_BUILD:-build/gcc}); cd %s
export RAFT_LUA=%s; unset LUA_PATH LUA_CPATH
ln -s $(command -v lua5.4) lua-5.4 # for scripts/lua
luaraft() { $root/scripts/lua $root/scripts/luaraft "$@"; }
cat > lua5.4 <<END
#!/bin/sh
exec env \${TLS:+ID=\${2#data/}} $root/scripts/lua "\$@"
END
chmod +x lua5.4; PATH=$PWD:$PATH
trap 'kill $(jobs -p) 2> /dev/null || true; wait' EXIT
]]

describe("the embedded registry", function ()
  -- luacheck: read globals getfenv setfenv _ENV
  if setfenv then
    setfenv(assert(loadfile(DIR .. "registry_spec.lua")), getfenv(1))()
  else
    assert(loadfile(DIR .. "registry_spec.lua", "t", _ENV))()
  end

  local site

  before_each(function () site = Site.new() end)
  after_each(function () site:close() end)

  local function run(commands)
    Site.write(site.dir .. "/page", PRELUDE:format(site.dir,
      rawget(_G, "jit") and "jit" or _VERSION:match "%d.%d") .. commands)
    local code, out = Cluster.sh(("timeout 150 bash %s/page"):format(site.dir))
    assert.equal(0, code, out)
    return out
  end

  it("has at most 15 lines of glue, which the page shows", function ()
    local glue = Site.read(DIR .. "regd.lua"):match "\n%-%- Raft\n(.-\n)\n"
    assert.is_true(select(2, glue:gsub("\n", "")) <= 15)
    assert.matches(glue:gsub("[^\n]+", "    %0"), PAGE, 1, true)
  end)

  it("bootstraps a cluster of peers, as the guide shows #long", function ()
    local guide = Site.read "docs/embed.md":gsub("127%.0%.0%.1", site.host)
    Site.write(site.dir .. "/app.lua", guide:match "```lua\n(.-)```")
    local out = run(guide:match "```sh\n(.-)```"
      :gsub("lua5.4 app.lua $port", "%0 > $port.log") .. [[
      for port in 7101 7102 7103; do
        until [ $(grep -c ^added $port.log) = 3 ]; do sleep 0.1; done
      done
      for pid in $(jobs -p); do kill $pid; wait $pid; done
      cat 710?.log]])
    for port = 7101, 7103 do
      assert.equal(3, select(2, out:gsub("added\thost%-" .. port, "")), out)
    end
    assert.matches("leads\ttrue", out)
  end)

  for _, mode in ipairs { "without TLS", "with TLS" } do
    it("starts, joins, reads and leaves #long #all " .. mode, function ()
      local commands = PAGE:match "```sh\n(.-)```"
        :gsub("127%.0%.0%.1", site.host)
      if mode == "with TLS" then
        local tls = site.dir .. "/own"
        assert(raft.cert.authority { tls = tls, name = "raft" })
        for id = 1, 3 do
          assert(raft.cert.member { tls = tls, id = id })
        end
        commands = ("export TLS=%s\n%s"):format(tls, commands)
      end
      -- The mirror may ask once more after its member's removal.
      local out = run(commands .. "wait $!; grep ^added 3.log")
        :gsub("luaraft: client:mirror has ended[^\n]* got 3 [^\n]*\n", "")
      assert.matches("\nok \nok 10.0.0.7:80\nok \nadded\tweb", out)
    end)
  end

  local COPY = "cp $root/" .. DIR .. "* $root/spec/real/membership/churn.lua .;"

  it("passes its own tests #full", function ()
    run(COPY .. "luaraft lint registry.lua; luaraft chaos chaos.lua")
  end)

  it("loses nothing while copies join and leave amid faults #full", function ()
    assert.matches("left:.*left:", run(COPY .. "luaraft chaos churn.lua"))
  end)
end)
