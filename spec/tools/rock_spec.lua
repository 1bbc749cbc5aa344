-- SPDX-License-Identifier: MIT
--
-- Tests the rock's build dependencies, and where luarocks gets its sources.
-- These specs compile nothing; scripts/test builds rocks.

local Cluster = require "spec.real.cluster"
local modules = require "spec.support.modules"
local shell = require "raft.internal.support.shell"
local whole_file = require "spec.support.whole_file"

-- A stub for the compiler and the linker, which logs its arguments and creates
-- an empty output file.
local COMPILER = [[
#!/bin/sh
printf '%s\n' "$@" >> "$0.log"
while [ $# -gt 0 ]; do
  [ "$1" != -o ] || : > "$2"
  shift
done
]]

local function run(format, ...)
  local code, text = Cluster.sh(format:format(...))
  assert.equal(0, code, text)
  return text
end

local write = whole_file.write

describe("the rock #once", function ()
  -- The rock avoids linking msgpack-c, because the library's name varies: it is
  -- msgpackc before version 6, and msgpack-c since.
  it("needs the header of msgpack-c only", function ()
    local symbols = run("nm --dynamic --undefined-only '%s'", modules.core())
    assert.matches("uv_loop_init", symbols)
    assert.is_nil(symbols:find "msgpack")
  end)

  describe("of a repository #all", function ()
    local dir, luarocks

    lazy_setup(function ()
      dir = Cluster.folder()
      write(dir .. "/cc", COMPILER)
      run("chmod +x %s/cc", dir)
      -- To keep the spec quick, the copy of the checkout gets only a few files.
      local files = { "bindings/module.c", "core/base/slice.c",
        "core/base/release.h",
        "lua/raft/init.lua", "spec/bugs/clients",
        "scripts/rock", "scripts/lib", "scripts/luaraft",
        "scripts/luarocks-offline.lua", "luaraft-scm-1.rockspec", "LICENSE",
        "README.md", "docs/reference/formats.md", "docs/reference/errors.md",
        "core/wal/record.h", "scripts/chaos/bridge.lua", "spec/tla/Model.cfg",
        "scripts/machines/plain.lua", "scripts/paper/terms.lua",
        "scripts/gallery/install", "spec/tla/Raft.tla", "docs/clients",
        "bindings/python", "bindings/javascript", "lua/raft/lab/stages/01",
        "lua/raft/internal/cli/project/template", "docs/examples/exchange",
        "docs/examples/registry", "docs/examples/quota",
        "spec/fixture/services/1.8.0.tar.gz" }
      run("mkdir %s/checkout; tar -cf - %s | tar -xf - -C %s/checkout", dir,
        table.concat(files, " "), dir)
      write(dir .. "/checkout/lua/raft/page.md", "not a module")
      write(dir .. "/checkout/lua/raft/init.lua~", "an editor's copy")
      run("cd %s/checkout; git init -q; git add .; git -c user.name=spec"
        .. " -c user.email=spec@localhost commit -q -m spec", dir)
      -- Debian's command luarocks-5.4 would split arguments at spaces.
      luarocks = ("LUAROCKS_CONFIG=%s/checkout/scripts/luarocks-offline.lua"
        .. " lua5.4 $(command -v luarocks) --lua-version=5.4 --tree %s/tree")
        :format(dir, dir)
    end)

    lazy_teardown(function ()
      run("rm -r %s", dir)
    end)

    -- Runs the luarocks command 'what' in 'folder', and checks that it installs
    -- luaraft.
    local function builds(folder, what, linker)
      run("rm -rf %s/tree; cd %s/%s; %s %s CC=%s/cc LD=%s/%s", dir, dir,
        folder, luarocks, what, dir, dir, linker or "cc")
      local wrapper = run("cat %s/tree/bin/luaraft", dir)
      assert.matches("/usr/bin/lua5.4' -e", wrapper, 1, true)
      run("test -e %s/tree/share/lua/5.4/raft/init.lua", dir)
      run("test -e %s/tree/lib/lua/5.4/raft/core.so", dir)
      run("diff -r -x __pycache__ docs/clients"
        .. " %s/tree/lib/luarocks/rocks-5.4/luaraft/*/doc/docs/clients", dir)
      run("test -s %s/tree/lib/luarocks/rocks-5.4/luaraft/*/doc/docs/clients/"
        .. "luaraft_client.d.mts", dir)
    end

    it("is built in the checkout", function ()
      builds("checkout", "make")
      builds("checkout", "build luaraft-scm-1.rockspec")
    end)

    it("has the modules and the manual", function ()
      builds("checkout", "make")
      run("cd %s/tree/share/lua/5.4/raft; test -e page.md -a ! -e init.lua~",
        dir)
      run("cd %s/tree/lib/luarocks/rocks-5.4/luaraft/scm-1/doc; test -e LICENSE"
        .. " -a -e scripts/paper/terms.lua -a -e core/wal/record.h"
        .. " -a -s docs/examples/quota/haproxy.cfg"
        .. " -a -s docs/examples/registry/.busted -a ! -e core/base"
        .. " -a ! -e spec/fixture/services/1.8.0.tar.gz", dir)
    end)

    it("passes a directory's name to the compiler as it is", function ()
      local odd = dir .. [[/it's "a" $HOME `b`]]
      assert(shell.run("mkdir -- %s && touch -- %s/xxhash.h", odd, odd))
      builds("checkout", shell.line("make XXHASH_INCDIR=%s", odd).text)
      assert.matches("\n-I" .. odd .. "\n", run("cat %s/cc.log", dir), 1, true)
    end)

    it("passes on the linker and the libraries' directories", function ()
      run("cd %s; cp cc ld; mkdir uv; touch uv/libuv.so", dir)
      builds("checkout", ("make LIBUV_LIBDIR=%s/uv"):format(dir), "ld")
      assert.matches(("\n-L%s/uv\n"):format(dir), run("cat %s/ld.log", dir), 1,
        true)
    end)

    it("searches the prefixes that luarocks would", function ()
      run("cd %s; mkdir -p own/include own/lib64 own/lib;"
        .. " touch own/include/uv.h own/lib64/libuv.so; cp cc own/ld", dir)
      local config = dir .. "/checkout/scripts/luarocks-offline.lua"
      local before = whole_file.read(config)
      finally(function () write(config, before) end)
      local function finds_own(variables)
        builds("checkout", "make " .. variables, "own/ld")
        assert.matches(("\n-Wl,-rpath,%s/own/lib64\n"):format(dir),
          run("cat %s/own/ld.log; rm %s/own/ld.log", dir, dir), 1, true)
      end
      finds_own(("LIBUV_DIR=%s//own/"):format(dir))
      write(config, before .. ("external_deps_dirs = { '/absent', '%s/own' }")
        :format(dir))
      finds_own ""
      -- The named directory is also the first that luarocks would guess.
      write(config, before .. ("external_deps_dirs = { '%s/own', '/usr' };"
        .. " external_deps_subdirs = { lib = { 'lib64', 'lib', 'lib/%s' } }")
        :format(dir, run "gcc -print-multiarch":match "%S*"))
      finds_own(("LIBUV_DIR=/usr LIBUV_LIBDIR=%s/own/lib64"):format(dir))
      run("cd %s/own; mkdir -p deep/h; mv include/uv.h deep/h", dir)
      write(config, before .. ("external_deps_dirs = { '%s/own/deep' };"
        .. " external_deps_subdirs = { include = { 'none', 'h' },"
        .. " lib = { 'none', '../lib64' } }"):format(dir))
      builds("checkout", "make", "own/ld")
      assert.matches("/own/deep/../lib64\n", run("cat %s/own/ld.log", dir), 1,
        true)
    end)

    it("names each library that is not where the user says", function ()
      local code, text = Cluster.sh(("cd %s/checkout; %s make CC=%s/cc LD=%s/cc"
        .. " LIBUV_DIR=/absent OPENSSL_LIBDIR=/absent XXHASH_INCDIR=/absent")
        :format(dir, luarocks, dir, dir))
      assert.equal(1, code)
      assert.matches("too old:\n  libuv [^\n]*\n  OpenSSL [^\n]*\n  xxHash ",
        text)
    end)

    it("takes LDFLAGS, and /usr/include after the compiler's own", function ()
      run("rm -f %s/cc.log", dir)
      assert.is_nil(run("cd %s/checkout; LDFLAGS=-Wl,-O1 %s make CC=%s/cc"
        .. " LD=%s/cc 2>&1", dir, luarocks, dir, dir):find "unmatched")
      local log = run("cat %s/cc.log", dir)
      assert.matches("\n-Wl,-O1\n", log, 1, true)
      assert.matches("\n-idirafter\n/usr/include\n", log, 1, true)
      assert.is_nil(log:find("\n-I/usr/include\n", 1, true))
    end)

    it("is released as an archive with a checksum", function ()
      local name = "luaraft-" .. require("raft").version
      for _, folder in ipairs { "first", "out" } do
        run("%s/checkout/scripts/rock --release file://%s/out %s/%s", dir, dir,
          dir, folder)
      end
      run("cd %s; %s lint out/*.rockspec", dir, luarocks)
      run("diff -r %s/first %s/out && mkdir %s/elsewhere", dir, dir, dir)
      builds("elsewhere", ("install ../out/%s-1.rockspec"):format(name))
      run("echo >> %s/out/%s.tar.gz", dir, name)
      local _, text = Cluster.sh(("cd %s; %s install out/*.rockspec"):format(
        dir, luarocks))
      assert.matches("MD5 check", text)
    end)

    it("is built and packed from a URL", function ()
      run("%s/checkout/scripts/rock --source git+file://%s/checkout %s/url",
        dir, dir, dir)
      run("cd %s/url; %s lint luaraft-scm-1.rockspec", dir, luarocks)
      builds("url", "build luaraft-scm-1.rockspec")
      run("cd %s/url; %s pack luaraft-scm-1.rockspec", dir, luarocks)
      builds("url", "build luaraft-scm-1.src.rock")
    end)
  end)
end)
