-- SPDX-License-Identifier: MIT
--
-- Users and specs get each client as one file, which scripts/join writes.

local Cluster = require "spec.real.cluster"
local whole_file = require "spec.support.whole_file"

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

  for _, case in ipairs {
    { "python/modules/window.py", "members",
      "if TYPE_CHECKING:\n    from .members import _Members" },
    { "python/modules/aio/batches.py", "aio/client",
      "from .client import AsyncClient" },
    { "javascript/modules/queue.mjs", "stop",
      'import { Stop } from "./stop.mjs";' },
    { "javascript/modules/streams.mjs", "client",
      '/** @typedef {import("./client.mjs").Client} Client */' },
  } do
    local file, later, line = case[1], case[2], case[3]
    it("are refused if " .. file .. " imports " .. later, function ()
      local dir = Cluster.folder()
      finally(function () Cluster.sh("rm -rf " .. dir) end)
      assert.same({ 0, "" }, { Cluster.sh("cp -R --parents scripts/join"
        .. " bindings/python bindings/javascript " .. dir) })
      local path = dir .. "/bindings/" .. file
      whole_file.write(path, whole_file.read(path) .. line .. "\n")
      local code, said = Cluster.sh(dir .. "/scripts/join")
      assert.equal(1, code, said)
      assert.matches(file .. ": expected imports of earlier modules, got "
        .. later .. ";", said, 1, true)
    end)
  end
end)
