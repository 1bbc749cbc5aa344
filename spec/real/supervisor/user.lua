-- SPDX-License-Identifier: MIT
--
-- user.lua - runs luaraft chaos as an ordinary user.

local Cluster = require "spec.real.cluster"

local user = {}

local NOBODY = "env PATH=/usr/local/bin:/usr/bin:/bin setpriv --reuid=65534"
  .. " --regid=65534 --clear-groups"

user.PYTHON = "/usr/bin/python3"
user.ROOT = select(2, Cluster.sh "pwd"):gsub("%s+$", "")

--- Returns the words that make root run a command as the user "nobody", or ""
--- if this is not root or that user cannot read the checkout.
function user.prefix()
  return Cluster.sh(("%s test -r %s/scripts/luaraft"):format(NOBODY, user.ROOT))
    == 0 and NOBODY or ""
end

--- Lets that user write to the folder of the runs.
function user.give(runs)
  if user.prefix() ~= "" then
    Cluster.sh(("mkdir -p %s/tmp; chown -R 65534 %s"):format(runs.dir,
      runs.dir))
  end
end

--- Like runs:run, as that user.
function user.run(runs, arguments)
  user.give(runs)
  return runs:run(arguments, user.prefix())
end

return user
