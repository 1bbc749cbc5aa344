-- SPDX-License-Identifier: MIT
--
-- Shell arguments are quoted correctly, whatever characters they contain.
local shell = require "raft.internal.support.shell"

local HOSTILE = { "x' y 'z", "$(touch never)", "`touch never`", 'a"b', "a\\",
  "a\nb", "", "*", "~", "a;b", "#", "é", "-n", "A=b", "%s", "{a,b}" }

-- Returns the arguments that printf receives, each in angle brackets.
local function echoed(...)
  local pipe = shell.open("printf '<%%s>' %s", ...)
  local text = pipe:read "*a"
  pipe:close()
  return text
end

describe("shell", function ()
  it("passes each argument unchanged", function ()
    for _, word in ipairs(HOSTILE) do
      assert.equal("<" .. word .. ">", echoed(word))
    end
    assert.equal("<" .. table.concat(HOSTILE, "><") .. ">", echoed(HOSTILE))
    assert.is_false(pcall(shell.quoted, "a\0b"))
  end)

  it("does not quote simple arguments", function ()
    assert.equal("scripts/chaos/bank.lua", shell.typed "scripts/chaos/bank.lua")
    assert.equal("host:7101,host:7102", shell.typed "host:7101,host:7102")
    assert.equal("'it'\\''s.lua'", shell.typed "it's.lua")
  end)

  it("builds a line of lists, lines and numbers", function ()
    local inner = shell.line("%s | sort", { "ls", "a b" })
    assert.equal("ls 'a b' | sort", inner.text)
    assert.equal("x 7 a b ls 'a b' | sort", shell.line("x %d %s %s", 7,
      { "a", {}, { "b" } }, inner).text)
    assert.equal("${a%%-*}", shell.line("${a%%-*}").text)
  end)

  it("reports that no shell can be started", function ()
    local popen = stub(io, "popen", nil, "true: Too many open files")
    finally(function () popen:revert() end)
    assert.same({ false, "cannot start a shell: Too many open files" },
      { shell.finish "true" })
  end)

  it("says how a line ended, and what it printed", function ()
    assert.same({ true, false }, { shell.run "true", shell.run "exit 3" })
    assert.same({ true, "a\nb" }, { shell.finish "echo a; echo b >&2" })
    assert.same({ true, "7" }, { shell.finish "printf 7" })
    assert.same({ false, "a" }, { shell.finish "echo a\nfalse\necho b" })
  end)
end)
