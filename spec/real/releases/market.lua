-- SPDX-License-Identifier: MIT
--
-- market.lua - the service of comparison_spec.lua. It runs from 1.3.0 on.

require "raft.atomic"
local records = require "raft.records"
local S = require("raft.service").new()

local function without_tags(text)
  return records.words((text:gsub("%b<>", " ")))
end

records.define(S, "users", { key = { "handle" } })
records.define(S, "pages", {
  indexes = { words = { records.from("text", without_tags) } } })
records.define(S, "ads", { indexes = {
  words = { records.from("title", records.words) },
  own = { records.from("title", without_tags), "price" },
  tag = { records.from "tags" }, price = { "price" } } })

function S:init()
  self.funds, self.met, self.ends = 3, {}, {}
end

records.task(S, "visit", function(self, ad, key)
  if key == "refund" then
    if self.funds == 0 then
      self:refuse("funds", "top up, and retry")
    end
    self.funds = self.funds - 1
  end
  table.insert(self.met[key], ad.id)
end, function(self, key)
  self.ends[key] = (self.ends[key] or 0) + 1
end)

function S.command:start(key, index, value, options)
  self.met[key] = {}
  records.start(self, "visit", key, self.ads:by(index, value),
    options or { reverse = false })
end

function S.command:top_up()
  self.funds = 1000
end

function S.command:register(name)
  local handle = table.concat(records.words(name), "-")
  if self.users:get(handle) then
    self:refuse("taken", name)
  end
  self.users:put { handle = handle }
  return handle
end

function S.command:import(pages)
  for _, page in ipairs(pages) do
    self.pages:put(page)
  end
  return #pages
end

function S.command:put(ad)
  return self.ads:put(ad)
end

function S.command:update(id, changes)
  return self.ads:update(id, changes)
end

function S.command:delete(id)
  return self.ads:delete(id)
end

local queries = rawget(S, "question") or S.query -- in any release

function queries:search(index, text, options)
  local selection = self.ads:by(index, records.words(text))
  return { selection:count(), selection:page(options) }
end

function queries:outcome(key)
  local progress = records.progress(self, "visit", key)
  return { met = self.met[key], ends = self.ends[key],
    has_failed = progress and progress.error ~= nil }
end

function queries:is_running(kind, key)
  return records.progress(self, kind, key) ~= nil
end

return S
