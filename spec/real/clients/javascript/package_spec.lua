-- SPDX-License-Identifier: MIT
--
-- Installs the package luaraft-client as docs/clients/javascript.md says, and
-- runs the worker of that page.

local Cluster = require "spec.real.cluster"
local json = require "raft.internal.support.json"
local needs = require "spec.support.needs"
local raft = require "raft"
local rig = require "spec.real.clients.rig"
local web = require "spec.real.http.web"

local PAGE = web.read "docs/clients/javascript.md"
local NODE = os.getenv "SPEC_NODE" or "node"

local DELIVER = [[
import { once } from "node:events";
console.log(process.pid);
export async function deliver(value, signal) {
  if (value === "poison") throw new Error("bad address");
  setImmediate(console.log, `begins ${value}`);
  if (value === "endless") await once(signal, "abort");
  if (value === "last") await once(process, "SIGTERM");
  signal.throwIfAborted();
}
]]

describe("the package luaraft-client #once #all", function ()
  local dir, installed

  local function run(command)
    local code, out = Cluster.sh(("(root=$PWD; cd %s && %s)")
      :format(dir, command))
    assert(code == 0, out)
    return out
  end

  lazy_setup(function ()
    dir = Cluster.folder()
    installed = dir .. "/node_modules/luaraft-client/"
    web.write(dir .. "/package.json", "{}")
    run("export npm_config_offline=true npm_config_cache=$PWD/cache "
      .. "npm_config_update_notifier=false; "
      .. PAGE:match "```sh\n(.-)\n```":gsub("path/to/luaraft", '"$root"'))
  end)

  lazy_teardown(function ()
    Cluster.sh("rm -rf " .. dir)
  end)

  it("has luaraft's version and licence", function ()
    local _, about = assert(json.decode(web.read(installed .. "package.json")))
    assert.equal(raft._VERSION, "luaraft " .. about.version)
    assert.equal(web.read "LICENSE", web.read(installed .. "LICENSE"))
  end)

  local it_with_tsc = needs.download("build/javascript/node_modules/.bin/tsc",
    it, pending)

  it_with_tsc("has strict types, without the internals", function ()
    assert.equal("", run [[
      cp "$root"/spec/real/clients/javascript/user.mts . &&
      "$root"/build/javascript/node_modules/.bin/tsc --noEmit --strict \
        --skipDefaultLibCheck --target es2022 --lib es2022,webworker \
        --module node16 user.mts]])
  end)

  it("has each of its methods in the manual", function ()
    local types, count = web.read(installed .. "luaraft_client.d.mts"), 0
    local methods = web.read "docs/clients/methods.md"
    for name in types:gmatch "\n    (%l+)[(<]" do
      if name ~= "constructor" then
        assert.matches("[`.]" .. name .. "%(", methods)
        count = count + 1
      end
    end
    assert.is_true(count > 10)
  end)

  it("runs the worker through poison, an outage and SIGTERM", function ()
    local cluster = rig.cluster { count = 1 }
    local client = cluster:client()
    web.write(dir .. "/deliver.mjs", DELIVER)
    web.write(dir .. "/worker.mjs", (PAGE:match "```js\n(.-)```"
      :gsub("ttl: 30000, wait: 30000", "ttl: 9000, wait: 1000")))
    local pipe = assert(io.popen(("LUARAFT_TO=%s timeout -s KILL 120 %s "
      .. "%s/worker.mjs 2>&1; echo exit $?"):format(cluster.to, NODE, dir)))
    local pid, printed = pipe:read "*l", ""
    finally(function ()
      if not printed:find "exit %d" and tonumber(pid) then
        Cluster.sh("kill -KILL " .. pid)
      end
      pipe:close()
      client:close()
      cluster:close()
    end)
    local function await(text)
      while not printed:find(text, 1, true) do
        printed = printed .. assert(pipe:read "*l", printed) .. "\n"
      end
    end

    assert(client:propose { "put", "mail", "poison", { attempts = 2 } })
    await "attempt 2: bad address"
    assert(client:propose { "put", "mail", "endless", { attempts = 1 } })
    await "begins endless"
    cluster:kill(1)
    await "attempt 1: lost"
    await "cluster: "
    cluster:start(1)
    cluster:ready()
    assert(client:propose { "put", "mail", "last" })
    await "begins last"
    run("kill -TERM " .. pid)
    await "exit 0"
    local counts = cluster:wait("two dead jobs", function ()
      local _, counts = assert(client:query { "counts", "mail" })
      return counts.dead == 2 and counts
    end)
    assert.equal(0, counts.free + counts.taken)
  end)
end)
