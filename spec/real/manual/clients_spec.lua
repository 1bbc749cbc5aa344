-- SPDX-License-Identifier: MIT
--
-- Runs the shell commands and the Lua program of docs/clients.md, and the
-- commands of docs/reference/reads.md. spec/real/clients/page_spec.lua runs the
-- examples in Python and JavaScript.

local page = require "spec.real.page"
local web = require "spec.real.http.web"

-- The page names this flag without an example. The command for "milk" does not
-- change the answer, so it must print no line.
local FOLLOW = [[
luaraft query --follow '["get","cups"]' > answers &
until grep -qs revision answers; do sleep 0.1; done
luaraft propose '["set","milk",1]'
luaraft propose '["set","cups",3]'
until grep -q '"value":3' answers; do sleep 0.1; done
kill $!
echo followed
cat answers
]]

describe("the commands of #once", function ()
  it("docs/clients.md succeed", function ()
    local program = web.read "docs/clients.md":match "\n```lua\n(.-)```"
    local code, out = page.run("export no_proxy='*'\n"
      .. page.after_start("docs/clients.md", "raft.services")
      .. "test -s luaraft_client.py -a -s luaraft_client.mjs\n"
      .. "(cd $CHECKOUT && $LUA -) <<'END'\n" .. program .. "END\n" .. FOLLOW)
    assert.equal(0, code, out)
    assert.matches('\n{"revision":%d+,"value":3}\n'
      .. '.*{"result":{"revision":%d+,"value":3}}%s*4\n', out)
    assert.matches('\nfollowed\n{"revision":0}\n{"revision":%d+,"value":3}\n$',
      out)
  end)

  it("docs/reference/reads.md succeed", function ()
    local code, out =
      page.run(table.concat(page.after_apples "docs/reference/reads.md"))
    assert.equal(0, code, out)
    assert.truthy(out:find("null\n3\n3\n3\n3\n3\n", 1, true), out)
    assert.matches("\nconfiguration %d+, leases of 200 ms\n", out)
    assert.matches("expected index 9999 to be applied, this member has %d+ "
      .. "%(too_stale%)", out)
  end)
end)
