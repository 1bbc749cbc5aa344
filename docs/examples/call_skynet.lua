-- SPDX-License-Identifier: MIT
--
-- A module with which a service of Skynet calls a cluster over HTTP. A call
-- suspends only its own coroutine. See docs/clients/hosts.md.

local httpc = require "http.httpc"
local json = require "dkjson"
local skynet = require "skynet"

-- Skynet counts hundredths of a second.
local PAUSE, PATIENCE = 10, 1500
httpc.timeout = 300 -- for the whole service; longer than the member's 2 s

local Cluster = {}
Cluster.__index = Cluster

-- Tries the members in turn. Each attempt has the same body and the same key.
local function post(self, path, call, key)
  local body, deadline = json.encode(call), skynet.now() + PATIENCE
  local message, in_doubt = "no member has answered", false
  repeat
    local at = self.at
    local ok, status, text = pcall(httpc.request, "POST", self.addresses[at],
      path .. "?timeout=2s", {}, { ["Content-Type"] = "application/json",
        ["Luaraft-Forward"] = "1", ["Idempotency-Key"] = key }, body)
    local answer = ok and json.decode(text)
    if answer then
      -- 410 and 422 are the command's outcome. Any other 4xx says only that
      -- this attempt has not applied it, whereas an earlier one may have.
      local is_refused = status >= 400 and status < 500 and status ~= 408
      if status == 200 then
        return true, answer.result
      elseif status == 410 or status == 422 or is_refused and not in_doubt then
        return nil, answer.message, answer.error, answer.refused
      end
      message = answer.message or message
    end
    in_doubt = key ~= nil -- a query changes nothing
    self.at = at % #self.addresses + 1
    skynet.sleep(PAUSE)
  until skynet.now() > deadline
  return nil, message, "unknown"
end

-- Applies the command once, however often it is sent with this key.
function Cluster:propose(command, key)
  return post(self, "/propose", command, (assert(key, "expected a key")))
end

function Cluster:query(query)
  return post(self, "/query", query)
end

return function(addresses)
  return setmetatable({ addresses = addresses, at = 1 }, Cluster)
end
