-- SPDX-License-Identifier: MIT
--
-- Link-time and profile-guided optimisation (scripts/compile).

local Cluster = require "spec.real.cluster"
local shell = require "raft.support.shell"
local sim = require "raft.sim"

-- Stands for the compiler and for Lua. It fails if its arguments match the
-- pattern in REFUSE. Otherwise it writes them into its output file, after the
-- contents of its input objects. So a module shows how it was made.
local STUB = [[
#!/bin/sh
if echo "$*" | grep -q -E -e "$REFUSE"; then
  exit 1
fi
case $1 in *train.lua) : > core/raft/a.gcda ;; esac
words=$* output=/dev/null objects=/dev/null
while [ $# -gt 0 ]; do
  case $1 in
    -o) output=$2; shift ;;
    *.o) objects="$objects $1" ;;
  esac
  shift
done
{ cat $objects; echo "$words"; } > "$output"
]]

describe("scripts/compile #once", function ()
  local dir

  before_each(function ()
    dir = Cluster.folder()
    assert(shell.run([[cp scripts/compile %s && cd %s &&
      mkdir -p scripts core/raft bindings && mv compile scripts &&
      touch core/raft/a.c bindings/b.c && printf %%s %s > stub &&
      chmod +x stub]], dir, dir, STUB))
  end)

  after_each(function ()
    assert(shell.run("rm -r %s", dir))
  end)

  -- Returns the exit code, the module (nil if there is none) and the output.
  local function compile(flags, refuse)
    local code, text = Cluster.sh(([[cd %s; printf 'CC=%%s\nLUA=%%s\n' \
      "$PWD/stub" "$PWD/stub" | REFUSE='%s' scripts/compile . %s]])
      :format(dir, refuse or "nothing", flags))
    assert.is_nil(io.open(dir .. "/core/raft/a.gcda"), "counts were left")
    local file = io.open(dir .. "/raft/core.so")
    local module = file and file:read "*a"
    return code, file and file:close() and module, text
  end

  local function assert_plain(flags, refuse)
    local code, module, text = compile(flags, refuse)
    assert.equal(0, code, text)
    assert.matches("compiling without link-time", text, 1, true)
    assert.matches("-c bindings/b.c.*-c core/raft/a.c", module)
    assert.is_nil(module:find "%-flto" or module:find "%-fprofile")
    return text
  end

  it("uses the counts for the code that the training runs", function ()
    local code, module, text = compile "-O2"
    assert.equal(0, code, text)
    local untrained, trained, linked = module:match "(.-)\n(.-)\n(.-)\n"
    assert.matches("-flto=auto .* -c bindings/b.c", untrained)
    assert.is_nil(untrained:find "%-O0" or untrained:find "probabilities")
    assert.matches("-flto=auto .*-probabilities .* -c core/raft/a.c", trained)
    assert.matches("-flto=auto", linked, 1, true)
    assert.is_nil(module:find "profile%-generate")
  end)

  it("obeys flags that ask for less", function ()
    for _, flags in ipairs { "-O2 -fno-lto", "-O2 -O0", "-Os", "-g" } do
      assert_plain(flags)
    end
  end)

  it("does not try with a compiler that lacks the options", function ()
    assert.is_nil(assert_plain("-O2", "partial-training"):find "failed")
  end)

  for step, refuse in pairs {
    ["compiling with counters"] = "-fprofile-generate.*-c ",
    ["linking the counters"] = "core.so -fprofile-generate",
    training = "train.lua",
    ["compiling with counts"] = "-fbranch-probabilities",
    ["optimised linking"] = "core.so.*-flto=auto",
  } do
    it("builds plainly if " .. step .. " fails", function ()
      assert.matches("the optimised build failed", assert_plain("-O2", refuse))
    end)
  end

  it("leaves no module with counters if it fails", function ()
    local code, module = compile("-O2", "-flto=auto|^-O2")
    assert.is_true(code ~= 0)
    assert.is_nil(module)
  end)
end)

local RUN = [[
  package.path, package.cpath = "lua/?.lua;lua/?/init.lua;;", %q
  local sim = require "raft.sim"
  local result = sim.run(sim.mix(sim.profiles.everything, { seed = 1 }))
  assert(result.ok and result.trace_hash == %q)]]

local function assert_optimised(lua, modules)
  local own = sim.run(sim.mix(sim.profiles.everything, { seed = 1 }))
  assert(shell.run("nm %s/raft/core.so | grep -q lto_priv", modules))
  assert(shell.run("%s -e %s", lua,
    RUN:format(modules .. "/?.so", own.trace_hash)))
end

describe("an optimised module simulates alike #full #once", function ()
  it("from scripts/build --lto", function ()
    assert(shell.run "env -u RAFT_BUILD scripts/build --lto > /dev/null")
    assert_optimised("lua5.4", "build/lto/lua-5.4")
  end)

  for version, lua in pairs { ["5.1"] = "lua5.1", ["5.3"] = "lua5.3",
    jit = "luajit" } do
    it("in the rock for " .. lua, function ()
      assert(shell.run("mkdir -p build && env -u RAFT_CC scripts/rock %s"
        .. " build/rock-lto > build/rock-lto.log 2>&1", version))
      assert_optimised(lua,
        "build/rock-lto/tree/lib/lua/" .. version:gsub("jit", "5.1"))
    end)
  end
end)
