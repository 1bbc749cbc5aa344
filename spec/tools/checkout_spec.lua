-- SPDX-License-Identifier: MIT
--
-- Tests the scripts that a newcomer runs first. They must install only what
-- they need, and must find a Lua interpreter whatever the PATH contains.

local Cluster = require "spec.real.cluster"
local modules = require "spec.support.modules"
local whole_file = require "spec.support.whole_file"

local VERSION = require("raft")._VERSION .. "\n"

local sh = Cluster.sh

local function line(command)
  local _, text = sh(command)
  return text:match("^[^\n]*")
end

local read = whole_file.read
local write = whole_file.write

local HERE = line "pwd"

describe("a checkout #once", function ()
  local dir, bin

  -- Installs a shell script as a program on the spec's PATH.
  local function program(name, text)
    write(bin .. "/" .. name, "#!/bin/sh\n" .. text .. "\n")
    sh("chmod +x " .. bin .. "/" .. name)
  end

  before_each(function ()
    dir = Cluster.folder()
    bin = dir .. "/bin"
    sh("mkdir " .. bin)
  end)

  after_each(function ()
    sh("rm -r " .. dir)
  end)

  describe("where no package is installed", function ()
    before_each(function ()
      program("dpkg-query", "exit 1")
      program("apt-get", ("echo $* >> %s/installed; [ $1 = update ]")
        :format(dir))
      program("sudo", 'exec "$@"')
    end)

    local function missing(group)
      local code, text = sh(("PATH=%s:$PATH scripts/setup --check %s"):format(
        bin, group))
      assert.equal(1, code)
      local set, count = {}, 0
      for name in assert(text:match "^setup: missing:([^\n]+)"):gmatch "%S+" do
        set[name], count = true, count + 1
      end
      return set, count
    end

    it("lists more missing packages for each larger group", function ()
      local last, last_count = {}, 0
      for _, group in ipairs { "demo", "quick", "test" } do
        local set, count = missing(group)
        assert.is_true(count > last_count)
        for name in pairs(last) do
          assert.is_true(set[name], name)
        end
        last, last_count = set, count
      end
      assert.same(last, (missing ""))
    end)

    it("needs servers, a browser and MkDocs only from --all on", function ()
      local usual, all = missing "test", missing "all"
      for _, name in ipairs { "nginx-light", "haproxy", "prometheus", "mkdocs",
        "etcd-server", "redis-server", "chromium-headless-shell" } do
        assert.same({ true }, { all[name], usual[name] }, name)
      end
    end)

    for _, code in ipairs { 0, 100 } do
      it("leaves services alone if apt-get exits with " .. code, function ()
        sh(("cd %s; mkdir -p etc/rc2.d etc/systemd/system; ln -s x"
          .. " etc/rc2.d/S01old; ln -s x etc/systemd/system/old"):format(dir))
        for _, name in ipairs { "invoke-rc.d", "deb-systemd-invoke",
          "update-rc.d" } do
          program(name, "echo called: ${0##*/} $*")
        end
        program("apt-get", [[
          [ $1 = install ] || exit 0
          PATH=$(echo "$*" | sed 's/.*DPkg::Path=//; s/:.*//'):$PATH
          invoke-rc.d new start; deb-systemd-invoke restart old
          ln -s x $DPKG_ROOT/etc/rc2.d/S01new
          ln -s x $DPKG_ROOT/etc/systemd/system/new
          exit ]] .. code)
        local status, text = sh(("DPKG_ROOT=%s PATH=%s:$PATH scripts/setup all")
          :format(dir, bin))
        assert.equal(code, status)
        assert.equal("called: update-rc.d new disable\n",
          (text:gsub("setup: [^\n]*\n", "")))
        assert.same({ 0, "old\n" }, { sh("ls " .. dir .. "/etc/systemd/*") })
      end)
    end

    it("has for each level of scripts/test only what that needs", function ()
      local below = missing "demo"
      for _, row in ipairs { { "quick", "lua-busted" }, { "test", "curl" },
        { "all", "clang" }, { "full", "postgresql" } } do
        local set = missing(row[1])
        assert.same({ true }, { set[row[2]], below[row[2]] }, row[1])
        for name in pairs(below) do
          assert.is_true(set[name], name)
        end
        below = set
      end
      assert.is_true(missing "bench"["etcd-server"])
    end)

    it("lacks as many packages for the demo as the README says", function ()
      assert.matches("# install " .. select(2, missing "demo") .. " packages,",
        read "README.md")
    end)

    for _, script in ipairs { "demo", "build", "bench" } do
      it("installs for scripts/" .. script .. " what that needs", function ()
        local code = sh(("PATH=%s:$PATH RAFT_BUILD=%s/build scripts/%s")
          :format(bin, dir, script))
        assert.not_equal(0, code)
        local words = {}
        for word in read(dir .. "/installed"):gmatch " (%l%S*)" do
          words[word] = true
        end
        for name in pairs((missing "demo")) do
          assert.is_true(words[name], name)
          words[name] = nil
        end
        assert.same({}, words)
      end)
    end
  end)

  it("keeps the settings of a build directory for scripts/test", function ()
    program("cmake", "echo $*")
    local configure = ("cd %s; PATH=%s:$PATH %s/scripts/lib/suite/steps"
      .. " configure_gcc"):format(dir, bin, HERE)
    assert.matches("-DCMAKE_C_COMPILER=gcc", line(configure), 1, true)
    sh(("cd %s; mkdir -p build/gcc; touch build/gcc/build.ninja"):format(dir))
    assert.equal("-S . -B build/gcc -G Ninja", line(configure))
  end)

  it("refuses a group that it does not know", function ()
    assert.same(
      { 2, "usage: scripts/setup [--check] [demo|build|quick|test|all|full|"
        .. "bench|platforms|kernel|upload]\n" },
      { sh "scripts/setup --check tests" })
  end)

  describe("that was built for Lua 5.4 only", function ()
    local environment

    -- The PATH contains only these programs, and no Lua module path is set.
    before_each(function ()
      for _, name in ipairs { "sh", "readlink", "dirname", "printenv", "tr",
        "grep", "rm", "lua5.4" } do
        sh(("ln -s $(command -v %s) %s"):format(name, bin))
      end
      sh(("mkdir -p %s/build/lua-5.4/raft; ln -s $(readlink -f %s)"
        .. " %s/build/lua-5.4/raft/core.so"):format(dir, modules.core(), dir))
      environment = ("env -i PATH=%s RAFT_BUILD=%s/build "):format(bin, dir)
    end)

    for _, name in ipairs { "none", "lua5.1", "lua5.3", "lua5.4", "luajit" } do
      local tag = (name == "none" or name == "lua5.4") and "" or " #all"
      it("runs whatever lua is: " .. name .. tag, function ()
        if name ~= "none" then
          sh(("ln -s $(command -v %s) %s/lua"):format(name, bin))
        end
        local version = { 0, VERSION }
        sh(("ln -s %s/scripts/luaraft %s/link"):format(HERE, dir))
        assert.same(version, { sh(environment
          .. "scripts/luaraft --version") })
        assert.same(version, { sh("cd scripts; " .. environment
          .. "./luaraft --version") })
        assert.same(version, { sh(("cd %s; %s %s/scripts/luaraft --version")
          :format(dir, environment, HERE)) })
        assert.same(version, { sh(environment .. dir .. "/link --version") })
        assert.same({ 0, "Lua 5.4 " .. VERSION }, { sh(environment
          .. "scripts/lua -e 'print(_VERSION .. \" \" "
          .. ".. require(\"raft\")._VERSION)'") })
      end)
    end

    it("also runs with an explicitly named Lua", function ()
      sh(("ln -s %s/scripts/luaraft %s/link"):format(HERE, dir))
      for _, command in ipairs { "lua5.4 scripts/luaraft",
        "lua5.4 " .. dir .. "/link" } do
        assert.same({ 0, VERSION },
          { sh(environment .. command .. " --version") })
      end
      assert.same({ 0, VERSION }, { sh("cd scripts; " .. environment
        .. "lua5.4 luaraft --version") })
    end)

    it("says how to build for another Lua", function ()
      assert.same({ 1, ("luaraft: nothing is built for Lua jit in %s/build;"
        .. " run %s/scripts/build jit\n"):format(dir, HERE) },
        { sh(environment .. "RAFT_LUA=jit scripts/lua example.lua") })
    end)

    it("runs with scripts/ on the PATH", function ()
      assert.same({ 0, VERSION }, { sh("timeout 20 env "
        .. environment:gsub("%f[%w_]PATH=", "%0" .. HERE .. "/scripts:")
        .. "scripts/luaraft --version") })
    end)

    it("says which Lua is missing", function ()
      sh("rm " .. bin .. "/lua5.4")
      assert.same({ 1, ("luaraft: %s/build is built for Lua 5.4, and there is"
        .. " no such interpreter on the PATH; run %s/scripts/setup build\n")
        :format(dir, HERE) }, { sh(environment .. "scripts/luaraft") })
    end)

    it("keeps the paths that were set", function ()
      for _, name in ipairs { "LUA_PATH", "LUA_PATH_5_4" } do
        local _, text = sh(environment .. name .. "='/x/?.lua;;' scripts/lua"
          .. " -e 'print(package.path)'")
        assert.matches("/lua/%?/init%.lua;/x/%?%.lua;[^;]+", text)
      end
    end)
  end)

  it("runs a spec with a plain busted, and fails if that fails", function ()
    write(dir .. "/a_spec.lua", [[
      it("loads", function () assert(require "raft.core") end)
      it("is left out #full", function () error "ran" end)
      it("fails", function () assert(not os.getenv "FAIL") end)]])
    local command = "env -u SPEC_STARTED -u LUA_PATH -u LUA_CPATH %s busted "
      .. dir .. "/a_spec.lua"
    local code, text = sh(command:format "")
    assert.equal(0, code, text)
    assert.matches("2 successes / 0 failures / 0 errors", text)
    assert.equal(1, (sh(command:format "FAIL=1")))
  end)

  it("passes the arguments of a plain busted unchanged", function ()
    write(dir .. "/a b_spec.lua", [[
      it("isn't $split; at all", function () end)
      it("isn't chosen", function () error "ran" end)]])
    local code, text = sh(([[env -u SPEC_STARTED -u LUA_PATH -u LUA_CPATH \
      busted --filter "isn't \$split; at" '%s/a b_spec.lua']]):format(dir))
    assert.equal(0, code, text)
    assert.matches("1 success / 0 failures / 0 errors", text)
  end)

  it("without busted says how to install it", function ()
    assert.same({ 1, "scripts/spec: none/busted is missing; run scripts/setup"
      .. " test\n" }, { sh "BUSTED=none/busted scripts/spec 5.4" })
  end)

  it("starts scripts/seeds only with known options", function ()
    -- The spec runs a copy of the script with a cmake that fails, so that no
    -- real run can start.
    sh(("cp scripts/seeds %s/seeds"):format(bin))
    program("cmake", "exit 9")
    local function seeds(words)
      return sh(("PATH=%s:$PATH seeds %s"):format(bin, words))
    end
    for words, expected in pairs { ["--help"] = 0, ["--to 5 -h"] = 0,
      ["--job 2"] = 2, ["5"] = 2, ["--to"] = 2, ["--to --coverage"] = 2,
      ["--to 5"] = 2 } do
      local code, text = seeds(words)
      assert.equal(expected, code, words)
      assert.matches("usage: scripts/seeds", text)
    end
    assert.equal("bin", line("ls " .. dir))
    assert.equal(9, (seeds("--from 1 --to 2 --profile disks --jobs 1"
      .. " --coverage")))
  end)

  it("is linted also when links in build/ lead in circles", function ()
    sh(("cd %s && mkdir build && ln -s . build/a && ln -s . build/b")
      :format(dir))
    for name in ("core bindings lua scripts spec docs"):gmatch "%S+" do
      sh(("mkdir %s/%s"):format(dir, name))
      write(("%s/%s/slip.lua"):format(dir, name), "local unused\n")
    end
    local code, text = sh(("cd %s && timeout 30 %s/scripts/lib/suite/steps"
      .. " lint"):format(dir, HERE))
    assert.equal(1, code)
    assert.matches("6 warnings / 0 errors in 6 files", text)
  end)

  it("that was not built says how to build it", function ()
    assert.same({ 1, ("luaraft: nothing is built in %s/none; run"
      .. " %s/scripts/build\n"):format(dir, HERE) },
      { sh("RAFT_BUILD=" .. dir .. "/none scripts/luaraft --version") })
  end)

  it("has a command that runs alone, with an installed rock", function ()
    sh(("cp scripts/luaraft %s/luaraft"):format(dir))
    local _, text = sh("env -i PATH=$PATH " .. dir .. "/luaraft --version")
    assert.equal("luaraft: no Lua on the PATH has the module raft.core;"
      .. " install it: luarocks install luaraft\n", text)
    assert.same({ 0, VERSION },
      { sh(dir .. "/luaraft --version") })
  end)
end)
