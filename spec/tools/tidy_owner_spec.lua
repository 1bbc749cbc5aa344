-- SPDX-License-Identifier: MIT
--
-- Tests the rule of scripts/tidy that lets only one directory modify a struct.
local owner = require "scripts.lib.rules.owner"

describe("tidy: owners of state", function ()
  local HEADER = "\nstruct thing {\n  int count;\n  struct part *part;\n};\n"

  -- Returns the complaints about a file, given that core/a/internal.h defines
  -- struct thing.
  local function check(path, content)
    local lines = {}
    for i, one in ipairs(owner.check {
      { path = "core/a/internal.h", text = HEADER },
      { path = path, text = content },
    }) do
      lines[i] = ("%d: %s"):format(one.line, one.text)
    end
    return table.concat(lines, "\n")
  end

  local function body(statement)
    return "void f (struct thing *it, int x) {\n  " .. statement .. "\n}\n"
  end

  it("refuses internal.h of another directory", function ()
    local line = '#include "a/internal.h"\n'
    assert.equal("", check("core/a/a.c", line))
    assert.equal("", check("core/a/b/b.c", line))
    assert.equal("1: a/internal.h is private to its directory",
      check("core/b/b.c", line))
    assert.equal("1: a/internal.h is private to its directory",
      check("spec/probe/b.c", line))
  end)

  it("checks the inline functions of headers", function ()
    assert.matches("only core/a changes 'count'",
      check("core/a/b/b.h", body("it->count = 1;")))
  end)

  it("lets only the owner change a struct", function ()
    for _, statement in ipairs {
      "it->count = 1;", "it->count += 1;", "it->count++;", "--it->count;",
      "it->list[2].count |= x;", "int *p = &it->count;", "g (&it->count);",
      "(*it).count = 1;", "(it)->count = 1;", "it[0].count = 1;",
      "*it = *other;", "memset (it, 0, 8);", "raft_zero (it, sizeof *it);",
      "struct thing *const same = it; same->count = 1;",
      "it->list[x + 1].count = 0;", "memset (it->list, 0, 4);",
      "struct thing *a = it, *b = a; b->count = 0;",
    } do
      assert.equal("", check("core/a/a.c", body(statement)))
      assert.is_truthy(check("core/a/b/b.c", body(statement))
        :find("2: only core/a changes '%w+' of struct thing: call a function"),
        statement)
    end
  end)

  it("lets directories below read it, and change what is theirs", function ()
    for _, statement in ipairs {
      "x = it->count;", "if (it->count == x && it->count <= 2) { }",
      "const int *p = &it->count;", "it->part->count = 1;",
      "struct part *p = &it->part->inner;", "/* it->count = 1; */",
    } do
      assert.equal("", check("core/a/b/b.c", body(statement)), statement)
    end
  end)
end)
