-- SPDX-License-Identifier: MIT
--
-- A new data directory survives a power failure only if its parent is synced.

local Cluster = require "spec.real.cluster"

describe("luaraft init #once", function ()
  local dir

  lazy_setup(function ()
    dir = Cluster.folder()
    local code, out = Cluster.sh(("cc -shared -fPIC"
      .. " spec/fixture/fsync_log.c -o %s/fsync.so"):format(dir))
    assert.equal(0, code, out)
  end)

  lazy_teardown(function ()
    Cluster.sh("rm -rf " .. dir)
  end)

  local function init(path)
    return Cluster.sh(("env LD_PRELOAD=%s/fsync.so"
      .. " ASAN_OPTIONS=$ASAN_OPTIONS:verify_asan_link_order=0 %s init --id 1"
      .. " --dir %s/%s --members 1=127.0.0.1:7101")
      :format(dir, Cluster.COMMAND, dir, path))
  end

  local function syncs(path, parents)
    local code, out = init(path)
    assert.equal(0, code, out)
    for _, parent in ipairs(parents) do
      assert.matches(dir:match "[^/]+$" .. parent .. "\n", out, 1, true)
    end
  end

  it("syncs the parent of each directory that it creates", function ()
    syncs("a/b/c/", { "", "/a", "/a/b" })
  end)

  it("syncs the parent of a directory that the user has created", function ()
    assert.equal(0, (Cluster.sh("mkdir -p " .. dir .. "/own/1")))
    syncs("own/1", { "/own" })
  end)

  it("fails if that sync fails, also when it is repeated", function ()
    for _ = 1, 2 do
      local code, out = init "failing/1"
      assert.not_equal(0, code, out)
      assert.matches("/failing\n", out)
    end
  end)

  it("accepts a parent that does not support syncs", function ()
    syncs("unsupported/1", { "/unsupported" })
  end)
end)
