-- SPDX-License-Identifier: MIT
--
-- seeds.lua FIRST LAST - runs seeds of storm.lua. Prints a line for each
-- failure, and then in how many runs each situation occurred.
--
--   RAFT_LUA=jit scripts/lua spec/services/seeds.lua 1 1000

local compiled = require "spec.services.compiled"
local situations = require "spec.services.situations"

local first, last = tonumber(arg[1]), tonumber(arg[2])
local storm = dofile "spec/services/storm.lua"
local counts, failures = {}, 0

collectgarbage("setpause", 800)
compiled.run(function()
  for seed = first, last do
    local result = situations.run(storm, seed, counts)
    if not result.ok then
      failures = failures + 1
      print(("FAILED seed %d: %s"):format(seed, result.violation
        and result.violation.text or result.unknown or result.not_applicable))
    end
  end
end)
local words = { ("seeds %d..%d failures=%d"):format(first, last,
  failures) }
for _, name in ipairs(situations.NAMES) do
  words[#words + 1] = ("%s=%d"):format(name, counts[name] or 0)
end
print(table.concat(words, " "))
os.exit(failures == 0 and 0 or 1)
