-- SPDX-License-Identifier: MIT
--
-- figures.lua - measures what Maelstrom's challenges set goals for.

local objects = require "raft.check.promises.objects"

local figures = {}

-- The time from each acknowledgement to the last read that lacks the element.
local function stable_latencies(object)
  local late = {}
  for _, read in ipairs(object.reads) do
    local has = objects.set_of(read.output)
    for i, add in ipairs(object.acknowledged) do
      late[i] = late[i] or 0
      if not has[add.input] then
        late[i] = math.max(late[i], read.call_time - add.end_time)
      end
    end
  end
  table.sort(late)
  return late[1] and ("; stable after: median %.0f ms, most %.0f ms"):format(
    late[math.ceil(#late / 2)] / 1000, late[#late] / 1000) or ""
end

---@param history History
---@param result SimResult
---@param has_stable_set boolean?
---@return string
function figures.text(history, result, has_stable_set)
  local count, good = 0, 0
  for _, op in ipairs(history.operations) do
    if op.f ~= "commit_offsets" then -- Maelstrom counts it as part of a poll
      count, good = count + 1, good + (op.outcome == "ok" and 1 or 0)
    end
  end
  local text = ("%d of %d succeeded, %.2f messages per operation"):format(good,
    count, (result.messages + result.cut + 2 * result.service_calls) / count)
  if has_stable_set then
    text = text .. stable_latencies(objects.of(history.operations)[1])
  end
  return text
end

return figures
