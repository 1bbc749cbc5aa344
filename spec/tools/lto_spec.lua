-- SPDX-License-Identifier: MIT
--
-- The builds of scripts/lib/compile: plain, and profile-guided.

local Cluster = require "spec.real.cluster"
local shell = require "raft.internal.support.shell"
local sim = require "raft.sim"

-- Stands for the compiler and for Lua. It fails if its arguments match the
-- pattern in REFUSE. Otherwise it writes them into its output file, after the
-- contents of its input objects. So a module shows how it was made. If DIFFER
-- is set, the training's output depends on the module.
local STUB = [[
#!/bin/sh
if echo "$*" | grep -q -E -e "$REFUSE"; then
  exit 1
fi
case $1 in
  *train.lua)
    [ -z "$LUA_INIT" ] && [ -e raft/core.so ] || exit 1
    [ -z "$DIFFER" ] || cat raft/core.so
    ! grep -q profile-generate raft/core.so || : > core/raft/a.gcda
    ;;
  *) [ ! -e core/raft/old.gcda ] || exit 1 ;;
esac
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

describe("scripts/lib/compile #once", function ()
  local dir

  before_each(function ()
    dir = Cluster.folder()
    assert(shell.run([[cp scripts/lib/compile %s && cd %s &&
      mkdir -p scripts/lib core/raft bindings && mv compile scripts/lib &&
      touch core/raft/a.c bindings/b.c && printf %%s %s > stub &&
      chmod +x stub]], dir, dir, STUB))
  end)

  after_each(function ()
    assert(shell.run("rm -r %s", dir))
  end)

  -- Returns the exit code, the module (nil if there is none) and the output.
  local function compile(flags, refuse, settings)
    assert(shell.run("printf '%%s\\n' %s > %s/settings", {
      "CC=A=1 ./stub", "LUA=" .. dir .. "/stub", "LUA_INIT=error()",
      "REFUSE=" .. (refuse or "nothing"), "RAFT_PGO=yes", settings }, dir))
    local code, text = Cluster.sh(
      ("cd %s; scripts/lib/compile . %s < settings"):format(dir, flags))
    assert.is_nil(io.open(dir .. "/core/raft/a.gcda"), "counts were left")
    local file = io.open(dir .. "/raft/core.so")
    local module = file and file:read "*a"
    return code, file and file:close() and module, text
  end

  local function assert_fails(...)
    local code, module, text = compile(...)
    assert.equal(1, code, text)
    assert.matches("the build with RAFT_PGO failed", text, 1, true)
    assert.is_nil(module)
  end

  it("compiles once and runs nothing, unless it is asked to", function ()
    local code, module, text = compile("-O2", "train.lua", "RAFT_PGO=")
    assert.same({ 0, "compile: 1 of 2 files\ncompile: 2 of 2 files\n" },
      { code, text })
    assert.matches("-c bindings/b.c.*-c core/raft/a.c", module)
    assert.is_nil(module:find "%-flto" or module:find "%-fprofile")
  end)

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

  it("uses the linker and the directories that luarocks names", function ()
    local settings = "LD=./stub own\nLIBFLAG=-shared '$ORIGIN'\n"
      .. "LUA_INCDIR=/a b\nLIBUV_LIBDIR=/opt/uv\nOPENSSL_LIBDIR=/usr/lib"
    for _, pgo in ipairs { "yes", "no" } do
      local _, module = compile("-O2", nil, settings .. "\nRAFT_PGO=" .. pgo)
      assert.equal(pgo == "yes", module:find "%-flto" ~= nil)
      assert.matches(" -I/a b -c ", module, 1, true)
      assert.matches("\nown -shared $ORIGIN -o ./raft/core.so", module, 1, true)
      assert.matches(" -L/opt/uv -L/usr/lib -Wl,-rpath,/opt/uv -luv ", module,
        1, true)
    end
  end)

  it("ignores old counts and an editor's hidden files", function ()
    assert(shell.run("cd %s; touch core/raft/old.gcda core/raft/.#a.c", dir))
    local _, module = compile "-O2"
    assert.matches("-flto", module, 1, true)
    assert.is_nil(module:find "#")
  end)

  it("fails if the optimised module simulates otherwise", function ()
    assert_fails("-O2", nil, "DIFFER=yes")
  end)

  for step, refuse in pairs {
    ["compiling with counters"] = "-fprofile-generate.*-c ",
    ["linking the counters"] = "core.so -fprofile-generate",
    training = "train.lua",
    ["compiling with counts"] = "-fbranch-probabilities",
    ["optimised linking"] = "core.so.*-flto=auto",
  } do
    it("leaves no module if " .. step .. " fails", function ()
      assert_fails("-O2", refuse)
    end)
  end
end)

describe("scripts/build --lto #once", function ()
  -- Stands for scripts/lib/compile, and runs the commands in DURING.
  local COMPILE = [[
    #!/bin/sh
    grep -q RAFT_PGO= && mkdir -p "$1/raft" && : > "$1/raft/core.so" || exit
    echo compiled
    eval "$DURING"]]

  it("compiles unless a build of the same sources has succeeded", function ()
    local dir = Cluster.folder()
    finally(function () shell.run("rm -r %s", dir) end)
    assert(shell.run([[mkdir -p %s/scripts/lib &&
      tar -c scripts/build scripts/lib/outdated scripts/lib/lua54.sh |
        tar -x -C %s &&
      cd %s && mkdir -p core bindings out/lua-5.4/raft &&
      touch core/a.c scripts/lib/train.lua out/lua-5.4/raft/core.so &&
      printf %%s %s > scripts/lib/compile && chmod +x scripts/lib/compile &&
      ln -s /bin/true scripts/lib/stock &&
      ln -s /bin/true scripts/setup]], dir, dir, dir, COMPILE:match "#.*"))
    local function compiles(during, option)
      local _, text = Cluster.sh(("cd %s; DURING='%s' RAFT_BUILD=out"
        .. " scripts/build %s"):format(dir, during, option or "--lto"))
      assert(text == "" or text == "compiled\n", text)
      return text ~= ""
    end
    assert.is_true(compiles "") -- although a module is there
    assert.is_false(compiles "")
    assert(shell.run("echo 1 > %s/core/a.c", dir))
    assert.is_true(compiles ": > core/a.c; exit 1")
    assert.is_true(compiles "echo 2 > core/a.c")
    assert.is_true(compiles("", "5.4")) -- the directory stays optimised
    assert.is_false(compiles "")
    assert(os.remove(dir .. "/out/lua-5.4/raft/core.so"))
    assert.is_true(compiles "")
    assert.is_true(compiles("", "--release"))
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
      assert(shell.run("mkdir -p build && env -u RAFT_CC RAFT_PGO=yes"
        .. " scripts/rock %s build/rock-lto > build/rock-lto.log 2>&1",
        version))
      assert_optimised(lua,
        "build/rock-lto/tree/lib/lua/" .. version:gsub("jit", "5.1"))
    end)
  end
end)
