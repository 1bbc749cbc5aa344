-- SPDX-License-Identifier: MIT
--
-- ids.lua - sorted lists of member ids. No function changes its argument.

local ids = {}

---@param list integer[]
---@param keeps fun(id: integer): any
---@return integer[]
function ids.filter(list, keeps)
  local kept = {}
  for _, id in ipairs(list) do
    if keeps(id) then
      kept[#kept + 1] = id
    end
  end
  return kept
end

---@param list integer[]
---@param id integer|false|nil
---@return integer[]
function ids.without(list, id)
  return ids.filter(list, function (other)
    return other ~= id
  end)
end

---@param list integer[]
---@param id integer
---@return integer[]
function ids.with(list, id)
  local longer = ids.without(list, id)
  longer[#longer + 1] = id
  table.sort(longer)
  return longer
end

---@param list integer[]
---@param id integer
---@return boolean
function ids.has(list, id)
  return #ids.without(list, id) < #list
end

---@param last integer
---@return integer[] list from 1 to 'last'
function ids.up_to(last)
  local list = {}
  for id = 1, last do
    list[id] = id
  end
  return list
end

---@param list integer[]
---@return string text such as "{1 2 3}"
function ids.text(list)
  return "{" .. table.concat(list, " ") .. "}"
end

return ids
