-- SPDX-License-Identifier: MIT
--
-- Tests the rule of scripts/tidy for the parts of bindings/machine.

local machine = require "scripts.lib.rules.machine"

local DOCUMENT = [[
| `bindings/machine` | one state |
| `requests/` | requests |
| `call/` | calls |
| `common/`, `requests/low` | halting |

| call/ | `job`, `spent` | requests/ resets them |
]]
local FILES = {
  ["internal.h"] = '#include "bindings/machine/requests/apply.h"\n',
  ["requests/apply.h"] = "\nvoid apply (int n);\n",
  ["requests/apply.c"] = "\nvoid apply (int n) {\n  call (n);\n}\n",
  ["call/call.c"] = "\nstruct job *call (\n  int n) {\n}\n",
}
local INCLUDE = '#include "bindings/machine/requests/apply.h"\n'

local function body(statement)
  return "\nvoid f (struct lua_machine *state) {\n  " .. statement .. "\n}\n"
end

-- Returns the complaints about FILES and one more file.
local function said(name, text, row)
  local files = { { path = "bindings/machine/" .. name, text = text } }
  for other, its in pairs(FILES) do
    files[#files + 1] = { path = "bindings/machine/" .. other, text = its }
  end
  local lines = {}
  for _, one in ipairs(machine.check(DOCUMENT .. (row or ""), files)) do
    lines[#lines + 1] = one.text
  end
  return table.concat(lines, "\n")
end

describe("tidy: the parts of a Lua machine", function ()
  it("accepts what points down, and the open headers", function ()
    assert.equal("", said("open.c", INCLUDE .. body "apply (1);"))
    assert.equal("", said("common/halt.c",
      '#include "bindings/machine/internal.h"\n' .. body "/* apply (1); */"))
  end)

  it("refuses a call or a function's address that points up", function ()
    for _, statement in ipairs { "apply (1);", "run (apply);" } do
      assert.equal("uses apply of requests/, which lies above call/",
        said("call/hook.c", body(statement)))
    end
  end)

  it("refuses an include that points up", function ()
    assert.equal("includes requests/apply.h, which lies above call/",
      said("call/hook.h", INCLUDE))
  end)

  it("accepts both with a reason, as long as the call exists", function ()
    local row = "| `call/hook.c` | `apply` | because |\n"
    assert.equal("", said("call/hook.c", INCLUDE .. body "apply (1);", row))
    assert.matches("no such reference", said("call/hook.c", INCLUDE, row))
  end)

  it("places a named file apart from its directory", function ()
    assert.equal("uses call of call/, which lies above requests/low",
      said("requests/low.c", body "call (1);"))
  end)

  it("refuses a directory without a place", function ()
    assert.matches("lacks timers/", said("timers/tick.c", body ""))
  end)

  it("lets only the named parts change a field", function ()
    for _, statement in ipairs { "state->spent = 0;", "job->self->spent++;",
      "int *n = &job->self->spent;", "memset (&state->spent, 0, 8);" } do
      for _, name in ipairs { "open.c", "call/hook.c", "requests/inspect.c" } do
        assert.equal("", said(name, body(statement)))
      end
      assert.matches("^common/ does not own 'spent'",
        said("common/halt.c", body(statement)))
    end
    assert.equal("", said("common/halt.c", body "g (&state->job, state->n);"))
  end)
end)
