-- SPDX-License-Identifier: MIT
--
-- words_1.lua - a file that requires this module gets the records.words of
-- luaraft 1.3.0. See docs/reference/records.md#words.

require("raft.records.words").ask_for(1)

return true
