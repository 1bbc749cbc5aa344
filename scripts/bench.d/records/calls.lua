-- SPDX-License-Identifier: MIT
--
-- calls.lua - the calls that both systems get. Tarantool loads this file too.

local calls = { BATCH = 500 }

local PER_ACCOUNT = 100 -- orders, so that each page is full

local function order_of(id, size)
  return { account = "user" .. id % math.floor(size / PER_ACCOUNT),
    item = "item" .. id * 31 % 5003, price = id * 48271 % 100003,
    quantity = 1 + id % 9, state = "open",
    code = "c" .. id * 48271 % 2147483647 }
end

local function offer_of(id, size, null)
  local offer = order_of(id, size)
  offer.tags = { "new", "size" .. id % 7, "color" .. id % 11 }
  offer.buyer = id % 3 == 0 and null or "user" .. id % 997
  if id % 2 == 0 then
    offer.note = "leave it at door " .. id % 100
  end
  return offer
end

local function advert_of(id, size, null)
  local advert = offer_of(id, size, null)
  advert.note = "Red bicycle, model " .. id % 5003 .. ", used"
  return advert
end

local function tuple_of(id, size)
  local order = order_of(id, size)
  return { id, order.account, order.item, order.price, order.quantity,
    order.state, order.code }
end

local function batches(record_of)
  return function(number, size, null)
    local list = {}
    for i = 1, calls.BATCH do
      list[i] = record_of((number - 1) * calls.BATCH + i, size, null)
    end
    return list
  end
end

local function any_id(number, size)
  return number * 48271 % 2147483647 % size + 1
end

local function any_account(number, size)
  return order_of(any_id(number, size), size).account
end

---@class bench.Task
---@field method "propose"|"query"|nil nil: only Tarantool has this task
---@field in_flight integer
---@field argument fun(number: integer, size: integer, null: any): any # 'size'
--- is the number of records once the collection is full

---@type table<string, bench.Task> by the name of the handler
calls.TASKS = {
  put_orders = { method = "propose", in_flight = 4,
    argument = batches(order_of) },
  put_offers = { method = "propose", in_flight = 4,
    argument = batches(offer_of) },
  put_adverts = { method = "propose", in_flight = 4,
    argument = batches(advert_of) },
  put_tuples = { in_flight = 4, argument = batches(tuple_of) },
  sell = { method = "propose", in_flight = 1, argument = any_id },
  order = { method = "query", in_flight = 64, argument = any_id },
  offer = { method = "query", in_flight = 64, argument = any_id },
  page = { method = "query", in_flight = 64, argument = any_account },
  snapshot = { in_flight = 1, argument = any_id },
}

--- Returns a number that is the same if both systems give the same answer.
---@param answer number|table a count, a record or a page
---@return number
function calls.checksum(answer)
  if type(answer) == "number" then
    return answer
  elseif answer.records then
    return #answer.records + calls.checksum(answer.records[#answer.records])
  end
  return answer.id + answer.price + #(answer.tags or "")
end

return calls
