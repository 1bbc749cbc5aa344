-- SPDX-License-Identifier: MIT
--
-- Runs the commands of docs/monitoring.md and of its reference, one after
-- another in one shell.

local page = require "spec.real.page"

describe("docs/monitoring.md #once", function ()
  it("does what it says, command for command", function ()
    local blocks =
      page.after_apples("docs/monitoring.md", "docs/reference/monitoring.md")
    local start, script = table.remove(blocks, 1), ""
    blocks[1] = start .. blocks[1]
    blocks[5] = blocks[5] .. "cat shop.prom\n"
    for i, block in ipairs(blocks) do
      script = script .. ("echo '@@ %d'\n"):format(i) .. block
    end
    local code, text = page.run(script)
    assert.equal(0, code, text)
    local parts = {}
    for part in (text .. "@@ "):gmatch "%d\n(.-)\n?@@ " do
      parts[#parts + 1] = part
    end
    assert.equal(#blocks, #parts)
    assert.matches("\naddress +id +role .* leader ", parts[1])
    assert.truthy(parts[2]:find "\n  sync +p50 ", parts[2])
    assert.truthy(parts[2]:find '"sync_us":%[')
    assert.truthy(parts[2]:find "configuration 1")
    assert.truthy(parts[3]:find 'raft_term{[^\n]+} %d+', parts[3])
    assert.truthy(parts[4]:find '^raft_term{[^\n]+} %d+', parts[4])
    assert.equal("# TYPE shop_apples gauge\nshop_apples 3", parts[5])
    assert.truthy(parts[6]:find "all intact\n")
    assert.truthy(parts[6]:find '"value":%["set","apples",3%]')
    assert.truthy(parts[7]:find("log-0000000001: damaged at offset 1024", 1,
      true), parts[7])
    assert.truthy(parts[7]:find "1 damaged\n.*code 1\n.*code 1", parts[7])
    assert.truthy(parts[7]:find('"kind":"configuration"', 1, true))
  end)
end)
