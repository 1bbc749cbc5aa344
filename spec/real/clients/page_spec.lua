-- SPDX-License-Identifier: MIT
--
-- Runs the programs of docs/clients.md, while one member does not answer.

local rig = require "spec.real.clients.rig"
local web = require "spec.real.http.web"

describe("docs/clients.md #once", function ()
  for _, language in ipairs(rig.LANGUAGES) do
    it("has a program in " .. language.name .. " that runs with TLS",
      function ()
        local cluster = rig.cluster { tls = true, steady = true }
        finally(function ()
          cluster:close()
        end)
        cluster:kill(3, "STOP")
        cluster.to = table.concat({ cluster.addresses[3],
          cluster.addresses[2] }, ",")
        local program = web.read "docs/clients.md"
          :match("```" .. language.block .. "\n(.-)```")
        assert.equal("up\nto ann\n",
          rig.finish(rig.start(cluster, language, program, {})))
      end)
  end
end)
