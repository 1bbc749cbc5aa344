-- SPDX-License-Identifier: MIT
--
-- Tests joiners that are processes: killed ones, luaraft serve, and 1.3.0.

local Cluster = require "spec.real.cluster"
local Site = require "spec.real.membership.site"
local raft = require "raft"

local LUA = Cluster.COMMAND:match "%S+"

-- Kills itself when it calls a function.
local VICTIM = [[
local raft, Job = require "raft",
  require "raft.internal.member.node.membership.job"
local core, join = raft.core,
  require "raft.internal.member.node.membership.join"
%s = function () core.posix.kill(core.posix.getpid(), 9) end
raft.node { dir = %q, listen = %q, join = %q, machine = "raft.kv",
  limits = { segment_bytes = 65536 }, %s }:run()
]]

-- Joins a member that never answers. Each turn of the loop must return.
local PATIENT = [[
local raft, uv = require "raft", require "luv"
local mute, node = uv.new_tcp(), nil
assert(mute:bind(arg[2], 7101))
mute:listen(1, function ()
  print("in flight", select(2, next(node.jobs[1].clients)):outstanding())
  mute:close()
  node:close()
end)
node = raft.node { dir = arg[1], listen = arg[2] .. ":7102",
  join = arg[2] .. ":7101" }
node:attach(uv, error):close()
uv.run()
]]

describe("a joiner's process", function ()
  local site

  before_each(function () site = Site.new() end)
  after_each(function () site:close() end)

  local function run(source)
    Site.write(site.dir .. "/main.lua", source)
    return Cluster.sh(("timeout 60 %s %s/main.lua %s %s"):format(LUA, site.dir,
      site:dir_of(2), site.host))
  end

  for _, mode in ipairs { "without TLS", "with TLS" } do
    it("continues after a kill at each step, #long #all " .. mode, function ()
      site.is_secure = mode == "with TLS"
      site:grow(1, { check_quorum = "2s" })
      for i, step in ipairs { "Job.set_self", "core.file_store",
        "core.node_join", "core.node_start", "join.become_voter", "os.remove" }
      do
        local n = i + 1
        assert(raft.cert.member { tls = site.tls, id = n })
        assert.equal(137, (run(VICTIM:format(step, site:dir_of(n), site:at(n),
          site:at(1), site.is_secure
            and ("tls = %q, id = %d"):format(site.tls, n) or ""))))
        assert(site:run(n))
        assert.matches("^1" .. (" %d+"):rep(i) .. "$", site:settle())
        assert.same({ true, i },
          { site:client_of(n):propose { "set", "x", n } })
      end
    end)
  end

  it("keeps the loop of luv running, and leaves no handle #once", function ()
    assert.same({ 0, "in flight\t1\n" }, { run(PATIENT) })
  end)

  it("is started by the flags of serve #once", function ()
    local code, out = Cluster.sh(([[
      serve="timeout 60 %s serve raft.kv --admit --join %s"; dir=%s
      $serve --dir $dir/2 --listen %s & joiner=$!
      $serve --dir $dir/1 --listen %s --create & founder=$!
      until [ -e $dir/2/admin.sock -a ! -e $dir/2/joining ]; do
        kill -0 $joiner || break; sleep 0.1
      done
      %s members --dir $dir/1 --remove 2
      wait $joiner; code=$?; kill $founder; wait; (exit $code)]]):format(
      Cluster.COMMAND, site:at(1), site.dir, site:at(2), site:at(1),
      Cluster.COMMAND):gsub(".+", "(%0)"))
    assert.equal(5, code, out)
    assert.matches("voters=2", out)
  end)
end)
