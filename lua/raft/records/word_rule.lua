-- SPDX-License-Identifier: MIT
--
-- word_rule.lua - the rule of records.words for a file that asks for none. An
-- upgrade replaces this text to keep an earlier rule (upgrade/word_rule.lua).

return 2
