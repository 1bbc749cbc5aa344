-- SPDX-License-Identifier: MIT
--
-- Tests how the patches of known bugs are applied, alone and together, and the
-- source that is generated from them.

local diff = require "scripts.lib.patches.diff"
local patches = require "scripts.lib.patches.patches"
local whole_file = require "spec.support.whole_file"
local workshop = require "spec.support.workshop"

local SOURCE = [[
#include "base/types.h"

static bool is_mine (int a) {
  int b = a;
  return a == b;
}

void other (int a) {
  int b = a;
  call (b);
}
]]

local function patch_of(name, hunk)
  return ("Bug: %s\nSeen: somewhere\nDoes: something\n\n--- a/core/a/one.c\n"
    .. "+++ b/core/a/one.c\n%s"):format(name, hunk)
end

local EQUAL = patch_of("equal", [[
@@ -3,4 +3,4 @@ static bool is_mine (int a) {
 static bool is_mine (int a) {
   int b = a;
-  return a == b;
+  return a != b;
 }
]])
local LATE = patch_of("late", [[
@@ -9,2 +9,1 @@ void other (int a) {
   int b = a;
-  call (b);
]])
local ALWAYS = patch_of("always", [[
@@ -5,1 +5,1 @@ static bool is_mine (int a) {
-  return a == b;
+  return b == b;
]])

local read = whole_file.read

local folders = {}

-- Creates a temporary checkout with one C file and the patches in 'texts'.
-- Returns its path.
local function checkout(source, texts)
  local root = os.tmpname()
  os.execute(("rm %s && mkdir %s"):format(root, root))
  folders[#folders + 1] = root
  os.execute(("cd %s && mkdir -p core/a bindings spec/bugs/some"
    .. " && touch CMakeLists.txt"):format(root))
  workshop.write(source, root .. "/core/a/one.c")
  for name, text in pairs(texts) do
    workshop.write(text, ("%s/spec/bugs/some/%s.patch"):format(root, name))
  end
  return root
end

local function complaints(root)
  local lines = {}
  for i, one in ipairs(patches.check(root, patches.list(root))) do
    lines[i] = one.path .. ": " .. one.text
  end
  return table.concat(lines, "\n")
end

describe("patches of known bugs", function ()
  after_each(function ()
    for _, root in ipairs(folders) do
      os.execute("rm -r " .. root)
    end
    folders = {}
  end)

  it("apply alone and together, also to the same line", function ()
    local root = checkout(SOURCE,
      { equal = EQUAL, late = LATE, always = ALWAYS })
    assert.equal("", complaints(root))
    assert.same({}, patches.copy(root, root .. "/copy"))
    assert.equal([[
#include "base/types.h"

static bool is_mine (int a) {
  if (raft_bug (ALWAYS)) {
    int b = a;
    return b == b;
  }
  if (raft_bug (EQUAL)) {
    int b = a;
    return a != b;
  }
  int b = a;
  return a == b;
}

void other (int a) {
  if (raft_bug (LATE)) {
    int b = a;
    return;
  }
  int b = a;
  call (b);
}
]], read(root .. "/copy/core/a/one.c"))
  end)

  it("are not copied into an unrelated folder", function ()
    local root = checkout(SOURCE, { equal = EQUAL })
    os.execute("mkdir " .. root .. "/mine")
    workshop.write("x", root .. "/mine/notes")
    local found = patches.copy(root, root .. "/mine")
    assert.equal("expected a new directory, or a copy made before, got one"
      .. " with notes", found[1].text)
    assert.equal("x", read(root .. "/mine/notes"))
  end)

  it("are found where their function has moved to", function ()
    local root = checkout("int x;\n\n" .. SOURCE, { equal = EQUAL })
    assert.equal("", complaints(root))
    assert.equal(1, (patches.refresh(root)))
    assert.matches("\n@@ %-4,7 %+4,7 @@ static bool is_mine ",
      read(root .. "/spec/bugs/some/equal.patch"))
  end)

  it("apply to the function in their header, not to a similar one", function ()
    local root = checkout(SOURCE, { more = patch_of("more", [[
@@ -4,1 +4,2 @@ void other (int a) {
   int b = a;
+  b++;
]]) })
    assert.equal("", complaints(root))
    assert.same({}, patches.copy(root, root .. "/copy"))
    assert.matches("void other [^\n]+\n  if %(raft_bug %(MORE%)%) {\n",
      read(root .. "/copy/core/a/one.c"))
  end)

  it("are refused where the lines around have changed, until refreshed",
  function ()
    local root = checkout(SOURCE:gsub("int b", "long b"), { equal = EQUAL })
    assert.equal("spec/bugs/some/equal.patch: core/a/one.c has other lines in"
      .. " is_mine: run scripts/bugs refresh", complaints(root))
    assert.equal(1, (patches.refresh(root)))
    assert.equal("", complaints(root))
  end)

  it("follow a function into another file", function ()
    local root = checkout(SOURCE, { late = LATE })
    os.rename(root .. "/core/a/one.c", root .. "/core/a/two.c")
    assert.matches("there is no core/a/one.c, with other: run",
      complaints(root))
    assert.equal(1, (patches.refresh(root)))
    assert.equal("", complaints(root))
  end)

  it("need a manual update if the patched lines have changed", function ()
    local root = checkout(SOURCE:gsub("a == b", "b == a"), { equal = EQUAL })
    local count, found = patches.refresh(root)
    assert.equal(0, count)
    assert.equal("core/a/one.c: what it changes in is_mine has changed itself:"
      .. " edit the patch by hand", found[1].text)
  end)

  it("may only add lines outside functions, and need a description", function ()
    local text = patch_of("equal", "@@ -1,1 +1,1 @@\n"
      .. '-#include "base/types.h"\n+#include "other.h"\n')
    assert.equal("spec/bugs/some/equal.patch: core/a/one.c: it changes what is"
      .. " outside of functions",
      complaints(checkout(SOURCE, { always = ALWAYS, equal = text })))
    assert.matches("expected the lines Bug:",
      complaints(checkout(SOURCE, { another = EQUAL })))
  end)

  it("are written as git reads them, without white space at ends", function ()
    local lines = diff.lines(SOURCE)
    assert.equal("--- a/x.c\n+++ b/x.c\n@@ -5,6 +5,7 @@ void other"
      .. " (int a) {\n   return a == b;\n }\n\n+int y;\n void other (int a) {\n"
      .. "   int b = a;\n   call (b);\n",
      diff.write("x.c", lines, { { at = 8, removed = 0, added = { "int y;" } } }
      ))
  end)
end)
