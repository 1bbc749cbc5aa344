-- SPDX-License-Identifier: MIT
--
-- bank.lua - the examples of docs/callers.md.

local input = require "raft.internal.support.input"

local PAGE = input.read "docs/callers.md"

-- Lets lint and the simulator call the bank.
local GENERATOR = [[
function Bank.commands(random, earlier)
  local id, _, owner = earlier "open"
  local kind = random(6)
  if kind == 1 or not id then
    return { "open" }
  elseif kind == 2 then
    return { "appoint", "bob", random(2) == 1 }
  elseif kind == 3 then
    return { "balance", id }, "query"
  elseif kind == 4 then
    return { "events", random(2) == 1 and "audit" or "ledger", "0-0" }, "query"
  end
  return { "deposit", id, random(100) }, "propose", owner
end

return Bank
]]

local bank = {
  SHOP = PAGE:match "\n```lua\n(.-)```",
  SOURCE = PAGE:match "`bank.lua`:\n\n```lua\n(.-)return Bank\n```"
    .. GENERATOR,
  DIALOGUE = PAGE:match "\n```text\n(.-)```",
}

--- Returns the bank without its defaults, so without rollback, and with further
--- code at its end.
function bank.with(code)
  local source = bank.SOURCE:gsub(' { defaults = "1%.9" }', "()")
  return source:match "^(.*)return Bank" .. code .. "\nreturn Bank\n"
end

return bank
