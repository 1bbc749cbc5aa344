-- SPDX-License-Identifier: MIT
--
-- test.lua - the pages of the Lua functions for tests and for learning.
-- outline.lua describes the form.

return {}
