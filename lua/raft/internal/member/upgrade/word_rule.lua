-- SPDX-License-Identifier: MIT
--
-- word_rule.lua - lets an upgrade keep the rule of records.words, since a
-- service may have stored its results. Only the code tells which rule that is.

local word_rule = {}

local MODULE = "raft.records.word_rule"
local FIRST = "return 1\n" -- stored versions have this text: never change it

---@param sources table<string, string> of a version, by module
---@return boolean
function word_rule.has_first(sources)
  if sources["raft.records.words_2"] then
    return false
  elseif sources[MODULE] then
    return sources[MODULE] == FIRST or sources["raft.records.words_1"] ~= nil
  end
  -- Words came with 1.3.0. Each service of 1.4.0 has the second module.
  return sources["raft.records.words"] ~= nil
    and not sources["raft.service.downgrade"]
end

--- Gives the sources of a new version the first rule, unless they ask for one.
---@param new table<string, string>
---@return boolean has_changed
function word_rule.use_first(new)
  local asks = new["raft.records.words_1"] or new["raft.records.words_2"]
  if asks or not new[MODULE] then
    return false
  end
  new[MODULE] = FIRST
  return true
end

return word_rule
