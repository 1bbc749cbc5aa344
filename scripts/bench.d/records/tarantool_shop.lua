-- SPDX-License-Identifier: MIT
--
-- tarantool_shop.lua ADDRESS DIR - the work of shop.lua, in Tarantool.
--
-- A space checks the types of its fields. The functions check what else
-- shop.lua declares: bounds, choices and the items of a list.
--
-- luacheck: globals box shop

box.cfg { work_dir = arg[2], memtx_memory = 4 * 2 ^ 30, wal_mode = "fsync",
  checkpoint_interval = 0 }

local NAMED = { names_only = true }
local STATES = { open = true, sold = true }

local function define(name, ...)
  local space = box.schema.space.create(name, { format = { { "id", "unsigned" },
    { "account", "string" }, { "item", "string" }, { "price", "unsigned" },
    { "quantity", "unsigned" }, { "state", "string" }, { "code", "string" },
    ... } })
  space:create_index "id"
  space:create_index("account", { parts = { "account", "id" } })
  space:create_index("price", { parts = { "item", "price" }, unique = false })
  space:create_index("code", { parts = { "code" } })
end

box.once("schema", function()
  define "orders"
  define("offers", { "tags", "array" },
    { "note", "string", is_nullable = true },
    { "buyer", "string", is_nullable = true })
  box.schema.user.grant("guest", "read,write,execute", "universe")
end)

local orders, offers = box.space.orders, box.space.offers

local function name_of(value)
  assert(type(value) == "string" and #value <= 40)
  return value
end

local function order_tuple(id, order)
  assert(order.quantity >= 1 and order.quantity <= 1000 and STATES[order.state])
  return { id, name_of(order.account), name_of(order.item), order.price,
    order.quantity, order.state, name_of(order.code) }
end

local function offer_tuple(id, offer)
  local tuple = order_tuple(id, offer)
  assert(#offer.tags <= 10)
  for _, tag in ipairs(offer.tags) do
    name_of(tag)
  end
  tuple[8] = offer.tags
  tuple[9] = offer.note ~= nil and name_of(offer.note) or box.NULL
  tuple[10] = offer.buyer ~= nil and name_of(offer.buyer) or box.NULL
  return tuple
end

-- Counting the ids here is cheaper than a sequence.
local function put_all(space, list, tuple_of)
  local last = space:len()
  for i, record in ipairs(list) do
    space:insert(tuple_of(last + i, record))
  end
  return #list
end

shop = {}

function shop.put_orders(list)
  return box.atomic(put_all, orders, list, order_tuple)
end

function shop.put_offers(list)
  return box.atomic(put_all, offers, list, offer_tuple)
end

function shop.put_tuples(list)
  return box.atomic(put_all, orders, list, function(_, tuple) return tuple end)
end

function shop.sell(id)
  return orders:update(id, { { "=", "state", "sold" } }):tomap(NAMED)
end

function shop.order(id)
  return orders:get(id):tomap(NAMED)
end

function shop.offer(id)
  return offers:get(id):tomap(NAMED)
end

function shop.page(account)
  local list = orders.index.account:select(account,
    { iterator = "REQ", limit = 50 })
  for i, tuple in ipairs(list) do
    list[i] = tuple:tomap(NAMED)
  end
  return { records = list, cursor = list[#list].id }
end

function shop.snapshot()
  box.snapshot()
  return 0
end

box.cfg { listen = arg[1] } -- last, so that an answer ends the restart
