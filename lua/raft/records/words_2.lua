-- SPDX-License-Identifier: MIT
--
-- words_2.lua - a file that requires this module gets the records.words of
-- luaraft 1.4.0. See docs/reference/records.md#words.

require("raft.records.words").ask_for(2)

return true
