-- SPDX-License-Identifier: MIT
--
-- maelstrom_machine.lua - a machine that answers all of Maelstrom's workloads.

local Machine = {}
Machine.__index = Machine

local SERVE = { commit_offsets = function() end,
  list_committed_offsets = function() end }

local function append(data, key, value)
  data[key] = data[key] or {}
  table.insert(data[key], value)
  return #data[key]
end

function SERVE.echo(_, body)
  return { echo = body.echo }
end

function SERVE.generate(data)
  return { id = append(data, "ids", true) }
end

function SERVE.broadcast(data, body)
  append(data, "set", body.message)
end

function SERVE.add(data, body)
  if body.element then
    append(data, "set", body.element)
  else
    data.sum = (data.sum or 0) + body.delta
  end
end

function SERVE.read(data, body)
  if body.workload:find "counter" then
    return { value = data.sum or 0 }
  end
  return { messages = data.set, value = data[body.key or "set"] }
end

function SERVE.write(data, body)
  data[body.key] = body.value
end

function SERVE.cas(data, body)
  if data[body.key] ~= body.from then
    return { type = "error", code = 22 }
  end
  data[body.key] = body.to
end

function SERVE.send(data, body)
  return { offset = append(data, body.key, body.msg) }
end

function SERVE.poll(data, body)
  local msgs = {}
  for key, from in pairs(body.offsets) do
    for offset = math.max(from, 1), #(data[key] or {}) do
      append(msgs, key, { offset, data[key][offset] })
    end
  end
  return { msgs = msgs }
end

function SERVE.txn(data, body)
  for _, step in ipairs(body.txn) do
    local verb, key = step[1], step[2]
    if verb == "append" then
      append(data, key, step[3])
    elseif verb == "w" then
      data[key] = step[3]
    elseif type(data[key]) == "table" then
      step[3] = {}
      for i, value in ipairs(data[key]) do
        step[3][i] = value
      end
    else
      step[3] = data[key] or step[3]
    end
  end
  return { txn = body.txn }
end

function Machine.new()
  return setmetatable({ data = {} }, Machine)
end

function Machine:apply(body)
  local answer = SERVE[body.type](self.data, body) or {}
  answer.type = answer.type or body.type .. "_ok"
  return answer
end

Machine.query = Machine.apply

function Machine:snapshot()
  return self.data
end

function Machine:restore(data)
  self.data = data
end

return Machine
