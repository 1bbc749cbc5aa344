-- SPDX-License-Identifier: MIT
--
-- Users and specs get each client as one file, which scripts/join writes.

local Cluster = require "spec.real.cluster"

describe("the modules of the clients #once", function ()
  it("are what the joined files have", function ()
    assert.same({ 0, "" }, { Cluster.sh "scripts/join --check" })
  end)

  it("can be loaded without being joined", function ()
    assert.same({ 0, "" }, { Cluster.sh("env PYTHONPATH=bindings/python "
      .. "/usr/bin/python3 -B -c 'from modules import AsyncClient'") })
    assert.same({ 0, "" },
      { Cluster.sh "node bindings/javascript/modules/index.mjs" })
  end)
end)
