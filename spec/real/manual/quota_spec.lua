-- SPDX-License-Identifier: MIT
--
-- Runs docs/examples/quota in three HAProxies.

local Cluster = require "spec.real.cluster"
local web = require "spec.real.http.web"

local MODULES = (os.getenv "RAFT_BUILD" or "build/gcc") .. "/lua-"
local PATHS, QUOTA = 4, 50

describe("three HAProxies share an exact quota #once #all", function ()
  local cluster, proxies

  local function start_proxy(id, modules, variable)
    -- HAProxy then preempts each call many times.
    local tuning = web.write(("%s/%d.cfg"):format(cluster.dir, id),
      "global\n  tune.lua.forced-yield 97\n")
    proxies[id] = tonumber((select(2, Cluster.sh(([[
      export LUA_PATH="$PWD/lua/?.lua;$PWD/lua/?/init.lua" PATH=$PATH:/usr/sbin
      export LUA_CPATH="$(realpath %s)/?.so"; cd docs/examples/quota
      BIND=%s:808%d %s haproxy -db -f %s -f haproxy.cfg > %s 2>&1 & echo $!]])
      :format(modules, cluster.host, id, variable, tuning,
        ("%s/proxy%d.log"):format(cluster.dir, id))))))
  end

  -- Sends 'count' requests for each path to each of the proxies 'ids'. Runs the
  -- shell command 'fault' after the first answer. Counts the answers in 'seen'.
  local function ask(seen, ids, count, fault)
    local dir = ("%s/answers%d"):format(cluster.dir, count)
    local _, out = Cluster.sh(([[mkdir %s; cd %s
      curl -q --no-progress-meter -Z --parallel-immediate --noproxy '*' -m 60 \
        'http://%s:808{%s}/[1-%d]?[1-%d]' -o '#2-#1-#3' \
        -w '%%{filename_effective} %%{http_code}\n' &
      while [ -z "$(ls)" ] && kill -0 $!; do sleep 0.01; done; %s; wait]])
      :format(dir, dir, cluster.host, table.concat(ids, ","), PATHS, count,
        fault))
    for file, path, status in out:gmatch "((%d)%-%S+) (%d+)\n" do
      local answer = path .. ": "
        .. (status == "200" and web.read(dir .. "/" .. file) or status)
      seen[answer] = (seen[answer] or 0) + 1
    end
  end

  before_each(function ()
    cluster = Cluster.new { member = { machine = "raft.services" } }
    proxies = {}
  end)

  after_each(function ()
    Cluster.sh("kill -9 " .. table.concat(proxies, " "))
    cluster:close()
  end)

  for _, place in ipairs { "outside", "inside" } do
    it("and lose the leader, with the members " .. place, function ()
      local _, about = Cluster.sh "PATH=$PATH:/usr/sbin haproxy -vv"
      local modules = MODULES .. assert(about:match "Lua (5%.%d)", about)
      if Cluster.sh("test -e " .. modules .. "/raft/core.so") ~= 0 then
        pending("needs " .. modules)
        return
      end
      local ids, pids, seen, wanted = { 1, 2, 3 }, proxies, {}, {}
      for id = 1, 3 do
        if place == "inside" then
          start_proxy(id, modules, "MEMBER_DIR=" .. cluster:dir_of(id))
        else
          cluster:start(id)
          start_proxy(id, modules,
            "MEMBERS=" .. table.concat(cluster.addresses, ","))
          pids = cluster.pids
        end
      end
      for id = 1, 3 do
        web.wait_for(cluster, ("%s:808%d/ready%d"):format(cluster.host, id, id))
      end
      ask(seen, ids, 3, ":")
      local leader = cluster:wait("a leader", function ()
        return (cluster:status(1) or {}).leader
      end)
      if place == "inside" then
        table.remove(ids, leader)
      end
      ask(seen, ids, 24, "kill -9 " .. pids[leader])
      for path = 1, PATHS do
        for left = 0, QUOTA - 1 do
          wanted[("%d: %d left\n"):format(path, left)] = 1
        end
        wanted[path .. ": 429"] = 3 * 3 + #ids * 24 - QUOTA
      end
      assert.same(wanted, seen,
        (select(2, Cluster.sh("tail " .. cluster.dir .. "/proxy*.log"))))
      assert.is_true(Cluster.has_ended(pids[leader]))
    end)
  end
end)
