-- SPDX-License-Identifier: MIT
--
-- Tests each rule of scripts/tidy with a good sample and a bad one.
local include = require "scripts.lib.rules.include"
local layout = require "scripts.lib.rules.layout"
local object = require "scripts.lib.rules.object"
local source = require "scripts.lib.rules.source"
local text = require "scripts.lib.rules.text"

-- Returns a rule's complaints about a file, each as "line: text".
local function said(rule, path, content)
  local lines = {}
  for _, one in ipairs(rule { path = path, text = content }) do
    lines[#lines + 1] = ("%d: %s"):format(one.line, one.text)
  end
  return table.concat(lines, "\n")
end

local function refuses(rule, path, content, expected)
  local message = said(rule, path, content)
  assert.is_truthy(message:find(expected, 1, true), '"' .. message .. '"')
end

local function accepts(rule, path, content)
  assert.equal("", said(rule, path, content))
end

describe("tidy: reading C", function ()
  it("takes comments, strings and directives out, and keeps lines", function ()
    local bare = source.bare_c('a /* {\n} */ b "{" c // }\n#define X \\\n {\n'
      .. "d '{' e\n")
    assert.equal("a  \n b   c  \n \n\nd   e\n", bare)
  end)

  it("finds functions, their lines and parameters", function ()
    local found = source.c_functions [[
struct point {
  int x;
};
static const int table[] = { 1, 2 };
int first (void) {
  return 0;
}

static void *second (struct point *a, int (*call) (int, int),
                     int c) {
  if (c) {
    call (1, 2);
  }
}
]]
    assert.equal(2, #found)
    assert.equal("first", found[1].name)
    assert.equal(0, found[1].parameters)
    assert.equal(3, found[1].lines)
    assert.equal("second", found[2].name)
    assert.equal(9, found[2].line)
    assert.equal(6, found[2].lines)
    assert.equal(3, found[2].parameters)
  end)
end)

describe("tidy: reading Lua", function ()
  it("finds functions, their lines and parameters", function ()
    local found = source.lua_functions [==[
-- function comment() end
local s = "function x() " .. [[ function
y() ]]
local function first(a, b)
  for i = 1, 2 do if a then b() elseif b then a() end end
  while a do repeat a() until b end
  return function (...) return ... end
end
]==]
    assert.equal(2, #found)
    assert.equal("function", found[1].name)
    assert.equal(1, found[1].lines)
    assert.equal("first", found[2].name)
    assert.equal(4, found[2].line)
    assert.equal(5, found[2].lines)
    assert.equal(2, found[2].parameters)
  end)
end)

describe("tidy: sizes", function ()
  local function c_function(lines, head)
    return (head or "int f (void)") .. " {\n" .. ("  g ();\n"):rep(lines - 2)
      .. "}\n"
  end

  it("bounds lines at 80 columns, not bytes", function ()
    accepts(text.line_length, "a.c", ("é"):rep(80) .. "\n")
    refuses(text.line_length, "a.c", "x\n" .. ("é"):rep(81) .. "\n",
      "2: 81 columns")
    refuses(text.line_length, "scripts/x", "#!/bin/sh\n" .. ("x"):rep(81),
      "2: 81 columns")
    accepts(text.line_length, "README.md", ("x"):rep(200))
  end)

  it("bounds functions at 70 lines", function ()
    accepts(text.function_size, "a.c", c_function(70))
    refuses(text.function_size, "a.c", "\n" .. c_function(71),
      "2: f: 71 lines, the limit is 70")
    refuses(text.function_size, "a.lua", "function M.f()\n"
      .. ("  g()\n"):rep(69) .. "end\n", "1: M.f: 71 lines")
    refuses(text.function_size, "scripts/x", "#!/usr/bin/env lua5.4\n"
      .. "function M.f()\n" .. ("  g()\n"):rep(69) .. "end\n", "2: M.f: 71")
  end)

  it("allows 100 lines for a function that only dispatches", function ()
    local function dispatch(rows, before)
      return "int f (int x) {\n" .. ("  g ();\n"):rep(before)
        .. "  switch (x) {\n" .. ("    case 1: return 2;\n"):rep(rows)
        .. "  }\n}\n"
    end
    accepts(text.function_size, "a.c", dispatch(96, 0))
    refuses(text.function_size, "a.c", dispatch(97, 0), "the limit is 100")
    refuses(text.function_size, "a.c", dispatch(60, 12), "the limit is 70")
  end)

  it("limits the length of 'it' blocks, but not of 'describe' blocks",
      function ()
    local body = ("  x()\n"):rep(80)
    accepts(text.function_size, "spec/a_spec.lua",
      'describe("a", function ()\n' .. body .. "end)\n")
    refuses(text.function_size, "spec/a_spec.lua",
      'it("a", function ()\n' .. body .. "end)\n", "82 lines")
  end)

  it("bounds parameters at 6", function ()
    accepts(text.parameters, "a.c", "int f (A a, B b, C c, D d, E e, F f) {\n}")
    refuses(text.parameters, "a.c",
      "int f (A a, B b, C c, D d,\n       E e, F f, G g) {\n}",
      "1: f: 7 parameters, the limit is 6")
    refuses(text.parameters, "a.lua", "local function f(a, b, c, d, e, f, g)"
      .. "\nend", "7 parameters")
  end)
end)

describe("tidy: the layout of C", function ()
  it("wants braces around each body", function ()
    for word, sample in pairs { ["if"] = "if (f (a))\n  g ();",
      ["else"] = "if (a) {} else g ();", ["for"] = "for (;;) g ();",
      ["while"] = "{} while (g ());", ["do"] = "do g (); while (a);" } do
      refuses(layout.braces, "a.c", "\n" .. sample,
        "2: expected braces around the body of " .. word)
    end
    accepts(layout.braces, "a.c", [[
#if A
if (f (')') &&
    b) { /* if (a) b; */
} else if (motif (a)) {
  do { do_it (if_a, "else"); } while (a);
} else {
}
#else
]])
    accepts(layout.braces, "a.lua", "if (a) then b() end")
  end)

  it("wants a space between a keyword and its condition", function ()
    refuses(layout.braces, "a.h", "if(a) {}", "1: expected a space after if")
    refuses(layout.braces, "a.c", "do {} while(a);", "a space after while")
  end)

  it("wants blocks indented by two spaces", function ()
    accepts(layout.indentation, "a.c",
      "int f (void) {\n  if (a &&\n      b) {\n    g ();\n  }\n}\n")
    refuses(layout.indentation, "a.c", "int f (void) {\n    g ();\n}\n",
      "2: expected 2 spaces, got 4")
    refuses(layout.indentation, "a.c", "  } else {\n  g ();\n  }\n",
      "2: expected 4 spaces, got 2")
  end)
end)

describe("tidy: words", function ()
  it("wants a licence line near the top", function ()
    accepts(text.licence, "a.c", "/* SPDX-License-Identifier: MIT\n")
    refuses(text.licence, "a.c", "\n\n\n/* SPDX-License-Identifier: MIT\n",
      "no SPDX-License-Identifier")
    refuses(text.licence, "scripts/x", "#!/bin/sh\nset -e\n", "no SPDX")
    accepts(text.licence, "README.md", "text\n")
  end)

  it("refuses unfinished work and paths of one machine", function ()
    for _, sample in ipairs {
      "/* TO" .. "DO: later */", "// FIX" .. "ME", "-- XX" .. "X", "HA" .. "CK",
      "a Place" .. "holder", "not " .. "implemented yet", "empty for " .. "now",
      "cd /ho" .. "me/someone", "/wo" .. "rk/main/core", "/Us" .. "ers/x",
    } do
      refuses(text.banned_words, "docs/a.md", "x\n" .. sample .. "\n", "2: ")
    end
    for _, sample in ipairs {
      "XX" .. "XH3", "for nowhere", "a to" .. "do list", "network/maintain",
    } do
      accepts(text.banned_words, "docs/a.md", sample .. "\n")
    end
  end)

  it("refuses tabs, trailing white space and a missing newline", function ()
    accepts(text.white_space, "a", "a b\n\nc\n")
    refuses(text.white_space, "a", "a\tb\n", "1: a tab")
    refuses(text.white_space, "a", "a\nb \n", "2: white space at the end")
    refuses(text.white_space, "a", "a\r\n", "1: a carriage return")
    refuses(text.white_space, "a", "a\nb", "2: no newline at the end")
  end)

  it("refuses clocks in specs of the simulator", function ()
    local bad = "local t = os" .. ".time()\n"
    refuses(text.clock_in_spec, "spec/a_spec.lua", "\n" .. bad, "2: a wall")
    accepts(text.clock_in_spec, "spec/real/a_spec.lua", bad)
    accepts(text.clock_in_spec, "lua/raft/a.lua", bad)
    accepts(text.clock_in_spec, "spec/unit/a_spec.lua", "-- " .. bad)
  end)

  it("refuses a .gitignore that hides lua/", function ()
    accepts(text.ignored_sources, ".gitignore", "/build/\n*.o\n/lua_modules\n")
    refuses(text.ignored_sources, ".gitignore", "*.o\n/lua\n", "2: lua/ holds")
    refuses(text.ignored_sources, ".gitignore", "lua/\n", "1: lua/ holds")
  end)
end)

describe("tidy: includes", function ()
  local DOCUMENT = [[
| directory | subject |
|---|---|
| `core/base` | errors |
| `core/wal` | the log |
| `core/wal/recovery` | reading it |
| `lua/raft/check` | histories |
]]

  -- Returns all complaints as one string. 'texts' maps paths to file contents.
  local function dependencies(texts, document)
    local files, lines = {}, {}
    for path, content in pairs(texts) do
      files[#files + 1] = { path = path, text = content }
    end
    for i, one in ipairs(include.dependencies(document or DOCUMENT, files)) do
      lines[i] = ("%s:%d: %s"):format(one.path, one.line, one.text)
    end
    table.sort(lines)
    return table.concat(lines, "\n")
  end

  local GOOD = {
    ["core/base/error.h"] = "",
    ["core/wal/log.c"] = '#include "base/error.h"\n#include <string.h>\n'
      .. '#include "wal/log.h"\n#include "wal/recovery/read.h"\n',
    ["core/wal/recovery/read.c"] = '#include "wal/log.h"\n',
    ["lua/raft/check.lua"] = 'local core = require "raft.core"\n'
      .. 'local search = require "raft.check.search"\n',
    ["lua/raft/check/search.lua"] = '-- see require "raft.kv"\n'
      .. "local text = 'require \"raft.kv\"'\n",
    ["bindings/module.c"] = "",
  }
  local BINDINGS = DOCUMENT:gsub("| `lua", "| `bindings` | Lua |\n%0")

  local function changed(path, content)
    local files = { [path] = content }
    for name, other in pairs(GOOD) do
      files[name] = files[name] or other
    end
    return dependencies(files, BINDINGS)
  end

  it("allows includes of earlier rows, or of the same module", function ()
    assert.equal("", dependencies(GOOD, BINDINGS))
    assert.equal("core/base/a.c:2: core/base must not include core/wal, "
      .. "which comes later in docs/internals/directories.md",
      changed("core/base/a.c", '\n#include "wal/log.h"\n'))
    assert.equal("lua/raft/check/b.lua:1: lua/raft/check must not include "
      .. "bindings, which comes later in docs/internals/directories.md",
      dependencies({ ["lua/raft/check/b.lua"] = 'require "raft.core"',
        ["bindings/module.c"] = "" },
        "| `lua/raft/check` | a |\n| `bindings` | b |\n"))
    assert.is_truthy(changed("core/base/a.c", '#include "log.h"\n')
      :find("core/log.h has no row", 1, true))
  end)

  it("finds a cycle through a module whose rows are apart", function ()
    assert.matches("^core/b/b.h:1: core/b must not include core/a/low,",
      dependencies({ ["core/a/low/low.h"] = "",
        ["core/b/b.h"] = '#include "a/low/low.h"',
        ["core/a/a.c"] = '#include "b/b.h"' },
        "| `core/a/low` | x |\n| `core/b` | x |\n| `core/a` | x |\n"))
  end)

  it("finds a cycle between packages, also through public modules", function ()
    local rows = "| `lua/raft/internal/a/low`, `lua/raft/low` | x |\n"
      .. "| `lua/raft/internal/b` | x |\n| `lua/raft/internal/a/high` | x |\n"
    for _, name in ipairs { "raft.internal.a.low", "raft.low" } do
      assert.matches("^lua/raft/internal/b.lua:1: [^\n]* comes later[^\n]*$",
        dependencies({ ["lua/raft/internal/a/low.lua"] = 'require "raft.low"',
          ["lua/raft/low.lua"] = 'require "raft.internal.a.low"',
          ["lua/raft/internal/b.lua"] = ("require %q"):format(name),
          ["lua/raft/internal/a/high.lua"] = 'require "raft.internal.b"' },
          rows))
    end
  end)

  it("finds directories without a row, and rows without files", function ()
    assert.is_truthy(changed("core/new/a.c", ""):find("core/new/a.c:1: its "
      .. "directory has no row", 1, true))
    assert.is_truthy(changed("core/wal/new/a.c", "")
      :find("directory has no row", 1, true))
    assert.equal("docs/internals/directories.md:1: core/wal has no files",
       dependencies({}, "| `core/wal` | the log |\n"))
  end)

  it("keeps lua.h in bindings/, and the system in core/uv", function ()
    accepts(include.outside, "bindings/engine/engine.c", "#include <lua.h>\n")
    accepts(include.outside, "core/uv/loop.c", "#include <uv.h>\n")
    refuses(include.outside, "core/uv/loop.c", "#include <lua.h>\n",
      "1: <lua.h> is for bindings/ only")
    refuses(include.outside, "core/uv/loop.c", "#include <sim/queue.h>\n",
      '1: write "sim/queue.h", so that the dependency is checked')
    for _, name in ipairs { "uv.h", "time.h", "unistd.h", "pthread.h",
      "sys/socket.h" } do
      refuses(include.outside, "core/sim/simulation.c",
        "# include <" .. name .. ">\n", "must not use <" .. name .. ">")
    end
    refuses(include.outside, "core/raft/raft.c", "#include <stdio.h>\n",
      "core/raft must not use <stdio.h>")
  end)

  it("keeps tests for an operating system in core/os", function ()
    accepts(include.system, "core/os/macos.c", "#ifdef __APPLE__\n")
    accepts(include.system, "core/uv/runner.c", "#if OS_HAS_EPOLL\n")
    refuses(include.system, "core/uv/disk/disk.c", "#ifdef __APPLE__\n",
      "1: __APPLE__: use os/os.h")
    refuses(include.system, "bindings/module.c", "\nif (OS_LINUX) {\n",
      "2: OS_LINUX: use os/os.h")
  end)

  it("keeps known bugs out of the product", function ()
    local line = "  if (raft_bug (STALE_VOTE)) {\n"
    accepts(include.bug_build, "spec/bugs/switch/bug.h", line)
    refuses(include.bug_build, "core/raft/vote.c", line, "a patch in spec/bugs")
  end)
end)

describe("tidy: objects", function ()
  local function texts(found)
    local lines = {}
    for i, one in ipairs(found) do
      lines[i] = one.text
    end
    return lines
  end

  it("reads what nm prints", function ()
    assert.same({
      { file = "core/raft/log.o", kind = "T", name = "raft_log_append" },
      { file = "core/raft/log.o", kind = "U", name = "memcpy" },
    }, object.symbols("core/raft/log.o:\n0000000000000010 T raft_log_append\n"
      .. "                 U memcpy\n"))
  end)

  it("finds impure calls in the engine", function ()
    local base = object.symbols "0 T raft_allocate\n U malloc\n"
    local function purity(lines)
      return texts(object.purity(object.symbols(lines), base))
    end
    assert.same({}, purity("0 T raft_step\n U raft_allocate\n U memcpy\n"
      .. "0 r table\n0 t help\n"))
    assert.same({ "core/raft asks for rand" }, purity " U rand\n")
    assert.same({ "core/raft asks for malloc" }, purity " U malloc\n")
    for _, kind in ipairs { "b", "B", "d", "D", "C" } do
      assert.same({ "core/raft has state: count" },
        purity("0 " .. kind .. " count\n"))
    end
  end)

  it("finds variables outside structs, but not constants", function ()
    assert.same({}, object.state(object.symbols
      "0 r names\n0 D raft_memory_plain\n"))
    assert.same({ "a variable outside every struct: calls.0" },
      texts(object.state(object.symbols "0 b calls.0\n")))
  end)

  it("tells constant tables from variables in a rock's objects", function ()
    local path = os.tmpname()
    local pipe = assert(io.popen(([[
      echo 'char *const names[] = { "a" }, *changing[] = { "b" };
        int rand (void); int f (void) { return rand (); }' |
      gcc -fPIC -x c -c -o %s - && nm -f sysv %s]]):format(path, path)))
    local symbols = object.symbols((pipe:read "*a":gsub(path, "core/wal/a.o")))
    pipe:close()
    os.remove(path)
    assert.same({ "a variable outside every struct: changing" },
      texts(object.state(symbols)))
    assert.same({ "core/wal must not call rand" }, texts(object.calls(symbols)))
  end)

  it("finds calls to the operating system", function ()
    local function calls(dir, name, more)
      return texts(object.calls(object.symbols("core/" .. dir .. "/a.o:\n U "
        .. name .. "\n" .. (more or ""))))
    end
    for _, name in ipairs { "printf", "exit", "getenv", "time", "rand",
      "clock_gettime", "fopen", "malloc", "abort" } do
      assert.same({ "core/wal must not call " .. name }, calls("wal", name))
    end
    assert.same({ "core/sim must not call getrandom" },
      calls("sim", "getrandom"))
    assert.same({}, calls("uv", "getenv"))
    assert.same({}, calls("sim", "malloc"))
    assert.same({}, calls("wire", "msgpack_pack_object"))
    assert.same({}, calls("wal", "strlen"))
    assert.same({}, calls("base", "malloc"))
    assert.same({}, calls("wal", "raft_checksum",
      "core/base/c.o:\n0 T raft_checksum\n"))
  end)

  it("finds the folder of a checkout in an object", function ()
    assert.same({}, object.directory("a.o", "\0log.c\0core/raft\0", "/a/b"))
    assert.equal("a.o",
      object.directory("a.o", "\0/a/b/core/raft/log.c\0", "/a/b")[1].path)
  end)

  it("lets a module export only its luaopen function", function ()
    local function exports(lines)
      return texts(object.exports(object.symbols(lines)))
    end
    assert.same({}, exports "0 T luaopen_raft_core\n")
    assert.same({ "exports raft_step" },
      exports "0 T luaopen_raft_core\n0 T raft_step\n")
    assert.same({ "exports nothing: it cannot be opened" }, exports "")
  end)
end)
