-- SPDX-License-Identifier: MIT
--
-- The verdicts of chaos on correct and broken services.

describe("the corpus:", function()
  require("spec.support.corpus").define("chaos", it)
end)
