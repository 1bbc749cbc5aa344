-- SPDX-License-Identifier: MIT
--
-- Builds the bakery of docs/services.md block by block, as its reader does, and
-- checks what the page says after each. Also runs the lease and the database of
-- docs/reference/machines.md.

local input = require "raft.internal.support.input"
local raft = require "raft"
local shell_page = require "spec.real.page"
local sim_command = require "spec.support.sim_command"

local HOUR = 3600 * 1000000
local MACHINES = "docs/reference/machines.md"

describe("the examples of #once", function()
  local page = assert(input.read "docs/services.md")
  local folder

  before_each(function() folder = sim_command.open() end)
  after_each(function() folder:close() end)

  -- Writes the file as it is before a heading. A later handler replaces an
  -- earlier one of its name.
  local function bakery_before(heading)
    local text, blocks = assert(page:match("^(.-)\n## " .. heading)), {}
    for block in text:gmatch "```lua\n(.-)```" do
      blocks[#blocks + 1] = block:gsub("return Bakery\n", "")
    end
    return folder:write("bakery.lua", table.concat(blocks) .. "return Bakery\n")
  end

  local function check_dev(text, file)
    local shown, typed = "", ""
    for block in text:gmatch "```\n(> .-)```" do
      shown = shown .. block
    end
    for line in shown:gmatch "> ([^\n]*\n)" do
      typed = typed .. line
    end
    folder:write("typed", typed)
    local code, out, err = folder:shell("luaraft dev " .. file .. " < typed")
    assert.equal(0, code, out .. err)
    assert.matches("refused", shown)
    assert.matches(shown, out, 1, true)
  end

  it("docs/services.md answer in luaraft dev as shown", function()
    check_dev(page, bakery_before "Timers")
  end)

  it("docs/services.md discard after the last batch", function()
    local bakery = raft.unit(bakery_before "Commands that wait")
    for _ = 1, 2 do
      assert(bakery:propose { "bake", "rolls", 2 })
      bakery:advance "7h"
      bakery:restart()
    end
    assert.same({ true, 4 }, { bakery:query { "left", "rolls" } })
    bakery:advance "1h"
    assert.same({ true, 0 }, { bakery:query { "left", "rolls" } })
  end)

  it("docs/services.md restock every morning", function()
    local bakery = raft.unit(bakery_before "Commands that wait",
      { time = "2027-11-30" })
    bakery:advance "299min"
    assert.same({ true, 0 }, { bakery:query { "left", "bread" } })
    for _, time in ipairs { "2min", "24h" } do
      bakery:advance(time)
      assert.same({ true, 20 }, { bakery:query { "left", "bread" } })
    end
  end)

  it("docs/services.md let a command and a query wait", function()
    local bakery = raft.unit(bakery_before "Events")
    assert.equal("not_ready", (select(3, bakery:propose { "buy", "cake" })))
    local buy = bakery:send_propose({ "buy", "cake" }, { wait = "1h" })
    local more = bakery:send_query({ "more", "pie", 0 }, { wait = "1h" })
    bakery:advance "1s"
    assert.is_false(buy:is_done() or more:is_done())
    assert(bakery:propose { "bake", "cake", 1 })
    assert(bakery:propose { "bake", "pie", 3 })
    bakery:advance "1s"
    assert.is_true(buy:is_done() and more:is_done())
    assert.equal(0, (select(2, buy:wait())))
    assert.equal(3, (select(2, more:wait())))
  end)

  it("docs/services.md publish the waste", function()
    local bakery = raft.unit(bakery_before "Leases")
    assert(bakery:propose { "bake", "rolls", 2 })
    bakery:advance "8h"
    assert.same({ key = "rolls", count = 2 }, bakery:events("waste")[1].value)
  end)

  it("docs/reference/machines.md end a lease, and wake its query", function()
    local lease = raft.unit(folder:write("lease.lua",
      input.read(MACHINES):match "## Ticks.-```lua\n(.-)```"))
    assert.same({ true, true }, { lease:propose { "acquire", "ann", HOUR } })
    lease:advance "3599s"
    assert.same({ true, false }, { lease:propose { "acquire", "bob", HOUR } })
    local owner = lease:send_query("owner", { wait = "30s" })
    assert.is_false(owner:is_done())
    lease:advance "1s"
    assert.is_true(owner:is_done())
    assert.same({ true, true }, { lease:propose { "acquire", "bob", HOUR } })
  end)

  it("docs/reference/machines.md keep a database", function()
    local code, out = shell_page.run(table.concat(shell_page.blocks(MACHINES)))
    assert.equal(0, code, out)
    assert.matches('0\n1\n[1,[{"n":2}]]\n[{"n":2,"name":"apples"}]\n', out, 1,
      true)
  end)
end)
