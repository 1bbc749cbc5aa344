-- SPDX-License-Identifier: MIT
--
-- boards.lua - the service of follow.lua: boards of ten cards each.

require "raft.atomic"
local records = require "raft.records"
local Boards = require("raft.service").new()

records.define(Boards, "cards", { indexes = { board = { "board", "id" } } })

function Boards.command:add(board)
  for _ = 1, 10 do
    self.cards:put { board = board, title = "a card", stamp = 0 }
  end
end

function Boards.command:stamp(board, stamp)
  local card = self.cards:by("board", board):first()
  self.cards:update(card.id, { stamp = stamp })
end

function Boards.question:cards(board)
  local cards = {}
  for card in self.cards:by("board", board):range() do
    cards[#cards + 1] = card
  end
  return cards
end

return Boards
