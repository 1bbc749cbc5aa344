-- SPDX-License-Identifier: MIT
--
-- bank.lua - the examples of docs/callers.md.

local input = require "raft.support.input"

local PAGE = input.read "docs/callers.md"

local bank = {
  SHOP = PAGE:match "\n```lua\n(.-)```",
  SOURCE = PAGE:match "`bank.lua`:\n\n```lua\n(.-)```",
  DIALOGUE = PAGE:match "\n```text\n(.-)```",
}

--- Returns the bank without raft.atomic, and with further code at its end.
function bank.with(code)
  return bank.SOURCE:match '^require "raft.atomic"\n(.*)return Bank'
    .. code .. "\nreturn Bank\n"
end

return bank
