-- SPDX-License-Identifier: MIT
--
-- luaraft bugs: lists the patches of spec/bugs and prints one.

local bugs = require "raft.internal.cli.test.bugs.run"

local function run(given, folder)
  local out, err = {}, {}
  local code = bugs.run({
    out = function (text) out[#out + 1] = text end,
    err = function (text) err[#err + 1] = text end,
  }, given, folder or "spec/bugs")
  return code, table.concat(out), table.concat(err)
end

describe("luaraft bugs", function ()
  it("lists each bug by subject, and where it was seen", function ()
    local code, out = run {}
    assert.equal(0, code)
    assert.matches("\nvotes\n", out)
    assert.matches("\n  stale_vote +Xraft#33 +votes of an earlier term are"
      .. " counted\n", out)
  end)

  it("shows one as a patch", function ()
    local code, out = run { verb = "show", name = "stale_vote" }
    assert.equal(0, code)
    assert.matches("^Bug: stale_vote\nSeen: Xraft#33\nDoes: [^\n]+\n"
      .. "Caught: elected\n\n%-%-%- a/", out)
    assert.matches("\n@@ [^\n]+ @@ static bool vote_is_mine ", out)
  end)

  it("suggests a name for an unknown bug", function ()
    local code, _, err = run { verb = "show", name = "stale_votes" }
    assert.equal(2, code)
    assert.matches('there is no "stale_votes", did you mean "stale_vote"?', err,
      1, true)
    code, _, err = run { verb = "show" }
    assert.equal(2, code)
    assert.matches("expected the NAME of a bug, got none", err)
    code, _, err = run({}, "spec/nowhere")
    assert.equal(1, code)
    assert.matches("expected patches in spec/nowhere, got none", err)
  end)
end)
