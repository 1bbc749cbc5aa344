-- SPDX-License-Identifier: MIT
--
-- Tests luaraft completion and luaraft man, and the files that repeat the
-- version.

local Cluster = require "spec.real.cluster"
local raft = require "raft"

local function run(format)
  local code, text = Cluster.sh(format:format(Cluster.COMMAND))
  assert.equal(0, code, text)
  return text
end

local function complete(words)
  return run([[bash -c 'eval "$(%s completion bash)"; COMP_WORDS=(luaraft ]]
    .. words .. [[); COMP_CWORD=$((${#COMP_WORDS[@]} - 1)); _luaraft;]]
    .. [[ echo "${COMPREPLY[@]}"']])
end

describe("the command's help #once", function ()
  it("completes commands and options in bash", function ()
    assert.equal("propose\n", complete "prop")
    assert.equal("--strict\n", complete "sim --str")
    assert.equal("--no-search --no-sandbox --no-shrink\n", complete "sim --no-")
  end)

  it("completes fixed words, and leaves files to bash #slow", function ()
    assert.equal("check\n", complete "lab ch")
    assert.equal("lease\n", complete "query --read le")
    assert.equal("\n", complete "status --dir do")
  end)

  it("offers the verbs of lab in zsh #all", function ()
    assert.matches(":(new check solution)", run [[%s completion zsh | zsh -fc '
      _arguments() { print -l -- "$@"; false }
      words=(lab ch); eval "$(cat)"; true']], 1, true)
  end)

  it("of scripts/reference is its usage", function ()
    assert.matches("\n  scripts/reference  +all pages\n",
      run "scripts/reference --help")
    local code, text = Cluster.sh "scripts/reference lua erors"
    assert.equal(2, code)
    assert.matches("expected the name of a generator, got erors", text)
  end)

  it("dates the man page by SOURCE_DATE_EPOCH", function ()
    assert.matches("^.TH LUARAFT 1 2001%-09%-09",
      run "env SOURCE_DATE_EPOCH=1000000000 %s man")
  end)

  it("has scripts for zsh and fish", function ()
    assert.matches("^#compdef luaraft", run "%s completion zsh")
    assert.matches("complete %-c luaraft", run "%s completion fish")
  end)

  it("has a man page with inner commands", function ()
    local page = run "%s man"
    assert.matches('.SS "\\&luaraft cert member"', page, 1, true)
    assert.matches("\\-\\-hold\\-features", page, 1, true)
  end)

  it("names the version of openapi.yaml", function ()
    assert.equal("  version: " .. raft.version .. "\n",
      run "grep '^  version:' docs/openapi.yaml")
  end)
end)
