-- SPDX-License-Identifier: MIT
--
-- The verdicts of chaos on correct and broken services.
-- Some specs get the tag #full. scripts/test looks for that word in this file.

describe("the corpus:", function()
  require("spec.support.corpus").define("chaos", it)
end)
