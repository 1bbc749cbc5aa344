-- SPDX-License-Identifier: MIT
--
-- Builds and installs the package of the client for Python, without a network.

local Cluster = require "spec.real.cluster"
local raft = require "raft"
local web = require "spec.real.http.web"

local PIP = "venv/bin/python -m pip --isolated install --no-index"
  .. " --no-cache-dir --no-build-isolation "

describe("the package for Python #once", function ()
  it("has luaraft's version and licence", function ()
    local text = web.read "bindings/python/luaraft_client/__init__.py"
    assert.equal(raft.version, text:match '__version__ = "(.-)"')
    assert.equal(web.read "LICENSE", web.read "bindings/python/LICENSE")
  end)

  describe("is installed #all", function ()
    local dir

    local function run(command)
      local code, printed = Cluster.sh(("(cd %s && %s)"):format(dir, command))
      assert(code == 0, printed)
      return printed
    end

    local function check_installed()
      assert.equal(raft.version .. "\n", run [[venv/bin/python -c '
import importlib.metadata, luaraft_client
print(importlib.metadata.version("luaraft-client"))']])
      assert.matches("LICENSE", run "find venv/lib")
    end

    before_each(function ()
      dir = Cluster.folder()
      assert.equal(0, (Cluster.sh("cp -r --parents bindings/python " .. dir)))
      run "/usr/bin/python3 -m venv --without-pip --system-site-packages venv"
    end)

    after_each(function ()
      Cluster.sh("rm -rf " .. dir)
    end)

    it("from the wheel of its source archive, with types", function ()
      run "venv/bin/python -m build --no-isolation -o dist bindings/python"
      run(PIP .. "dist/*.whl")
      check_installed()
      local worker = web.read "docs/clients/python.md":match "```python\n(.-)``"
      web.write(dir .. "/user.py", worker .. "reveal_type(job.attempt)\n")
      assert.matches('Revealed type is "[%a.]*int"',
        run "mypy --strict --python-executable venv/bin/python user.py")
    end)

    it("from a git repository", function ()
      run("git init -q && git add bindings && git -c user.name=spec"
        .. " -c user.email=spec@example.org commit -qm spec")
      run(PIP .. '"git+file://$PWD#subdirectory=bindings/python"')
      check_installed()
    end)
  end)
end)
