-- SPDX-License-Identifier: MIT

local number = require "raft.internal.support.number"
local whole_file = require "spec.support.whole_file"

-- Tests luaraft in a program whose locale uses a decimal comma.
local PROGRAM = [[
assert(os.setlocale "de_DE", "no such locale")
local json = require "raft.internal.support.json"
local history = require "raft.history"
local number = require "raft.internal.support.number"
-- LuaJIT formats numbers itself, always with a point.
assert(jit or ("%.1f"):format(0.5) == "0,5", "the locale has a point")
assert(number.text(2.5) == "2.5" and number.parse "2.5" == 2.5)
assert(number.parse "x.5" == nil and number.parse "1e3" == 1000)
assert(json.encode { price = { 2.5, 3 } } == '{"price":[2.5,3]}')
assert(select(2, json.decode "[2.5]")[1] == 2.5)
assert(require("raft.internal.support.quantity").duration "2.5s" == 2500000)
local h = history.new { model = "register" }
h:ok(h:invoke(1, "write", "price", 2.5, 1000), 2.5, 1500)
h:ok(h:invoke(2, "read", "price", nil, 2000), 2.5, 2500)
for _, form in ipairs { "edn", "jsonl" } do
  local path = os.tmpname()
  os.remove(path)
  assert(h:write(path, form))
  local again = assert(history.read(path))
  os.remove(path)
  assert(again:check().verdict == "linearizable", form)
end
io.write "fine"
]]

describe("numbers as text", function ()
  it("are short and exact", function ()
    assert.same({ "0.1", "2.5", "0.30000000000000004", "1e+100" },
      { number.text(0.1), number.text(2.5), number.text(0.1 + 0.2),
        number.text(1e100) })
    assert.equal(0.1 + 0.2, number.parse "0.30000000000000004")
  end)

  it("have a point where the program's locale has a comma", function ()
    local dir = os.tmpname()
    os.remove(dir)
    local made = os.execute(("mkdir %s && localedef"
      .. " -i de_DE -f ISO-8859-1 %s/de_DE 2> /dev/null"):format(dir, dir))
    if made ~= true and made ~= 0 then
      os.execute("rm -rf " .. dir)
      pending "the package locales is not installed"
      return
    end
    whole_file.write(dir .. "/program.lua", PROGRAM)
    local lua = rawget(_G, "jit") and "luajit -joff"
      or "lua" .. _VERSION:match "%d.%d"
    local pipe = io.popen(("LOCPATH=%s LC_ALL= %s %s/program.lua 2>&1")
      :format(dir, lua, dir))
    local output = pipe:read "*a"
    pipe:close()
    os.execute("rm -rf " .. dir)
    assert.equal("fine", output)
  end)
end)
