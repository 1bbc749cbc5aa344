-- SPDX-License-Identifier: MIT
--
-- LuaJIT's compiler allocates from a machine's memory. If an allocation fails,
-- the compiler reports nothing, and may leave the machine's stack changed.

local workshop = require "spec.support.workshop"

local MIB = 1024 * 1024

-- Returns the result of one command, or the code with which the machine has
-- halted. Also returns the peak of its memory use.
local function run(body, memory)
  local machine = assert(workshop.open(workshop.around(body),
    { sandbox = false, memory = memory }))
  local results, _, code = machine:apply { { index = 1, command = 1 } }
  local peak = machine:status().peak
  machine:close()
  return results and results[1].value or code, peak
end

describe("a machine at its memory limit", function ()
  it("can catch the refusal of a large block without the sandbox", function ()
    assert.equal("false", (run("return tostring((pcall(string.rep, 'x', 9e6)))",
      4 * MIB)))
  end)
end)

if not rawget(_G, "jit") then
  return
end

describe("a machine on LuaJIT that lacks a small block", function ()
  -- Hides the refusal, as the compiler does.
  local HIDING = [[
    jit.off()
    pcall(function ()
      local list = {}
      for i = 1, 1e6 do list[i] = ("x"):rep(1e5 + i) end
    end)
    collectgarbage()
    return "went on"]]

  it("gives the right result of a hot loop, or halts #slow", function ()
    -- The string puts the peak of the memory use into the loop. The branch
    -- makes a buffer of the compiler grow at the call of gsub.
    local body = [[
      jit.on()
      collectgarbage()
      collectgarbage "stop"
      self.held = ("x"):rep(3e5)
      local n = 0
      for _ = 1, 200 do
        n = n + 1
        if n < 0 then n = 0.5 end
        n = n + #("a.b"):gsub("%.", "/")
      end
      return n]]
    local _, peak = run(body)
    local results = {}
    for limit = peak - 10000, peak + 20000, 200 do
      results[run(body, limit)] = true
    end
    assert.same({ [800] = true, no_memory = true }, results)
  end)

  it("halts, and gets 1 MiB beyond its limit to end the call", function ()
    local result, peak = run(HIDING, 4 * MIB)
    assert.equal("no_memory", result)
    assert.is_true(peak > 4.5 * MIB and peak <= 5 * MIB, tostring(peak))
  end)

  it("halts if the system refuses that block #slow", function ()
    local script = workshop.write(([[
      local workshop = require "spec.support.workshop"
      print((select(3, workshop.try(%q, { sandbox = false }))))
    ]]):format(HIDING))
    finally(function () os.remove(script) end)
    local pipe = assert(io.popen("ulimit -v 600000; " .. workshop.interpreter()
      .. " " .. script))
    local text = pipe:read "*a"
    pipe:close()
    assert.equal("no_memory\n", text)
  end)
end)
