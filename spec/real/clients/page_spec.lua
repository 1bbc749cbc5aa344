-- SPDX-License-Identifier: MIT
--
-- Runs the programs of docs/clients.md, while one member does not answer.

local rig = require "spec.real.clients.rig"
local web = require "spec.real.http.web"

local PRINTED = {
  Python = "4\nchanged\nTrue\n4\n4\n5\nup\nto ann\n",
  JavaScript = "4\nup\nto ann\n",
}

-- Joins the page's examples. The later ones use the client of the first, so
-- they run before that client is closed.
local function program_in(language)
  local blocks = {}
  for block in web.read "docs/clients.md"
    :gmatch("```" .. language.block .. "\n(.-)```") do
    blocks[#blocks + 1] = block
  end
  local later = table.concat(blocks, "", 2)
  if language.name == "Python" then
    return blocks[1] .. later:gsub("[^\n]+", "    %0")
  end
  local before, close = blocks[1]:match "^(.*)(await client%.close.*)$"
  return before .. later .. close
end

describe("docs/clients.md #once", function ()
  for _, language in ipairs(rig.LANGUAGES) do
    it("has examples in " .. language.name .. " that run with TLS",
      function ()
        local cluster = rig.cluster { tls = true, steady = true }
        finally(function ()
          cluster:close()
        end)
        cluster:kill(3, "STOP")
        cluster.to = table.concat({ cluster.addresses[3],
          cluster.addresses[2] }, ",")
        assert.equal(PRINTED[language.name],
          rig.finish(rig.start(cluster, language, program_in(language), {})))
      end)
  end
end)
