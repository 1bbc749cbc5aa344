-- SPDX-License-Identifier: MIT
--
-- The pages of the ready-made services describe exactly their handlers. Each
-- call is sent in the form that its page prints.

local input = require "raft.internal.support.input"
local raft = require "raft"
local workshop = require "spec.support.workshop"

local PAGES = { "lock", "queue", "store" }
local REFERENCE = assert(input.read "docs/reference/services.md")
  .. assert(input.read "docs/reference/monitoring.md")

-- The question "handlers" returns the kind of each handler, in the manual's
-- words. Those that every service has are listed apart.
local LISTING = [[
  local service = require "raft.service"
  local firing = require "raft.service.firing"
  local All, Empty = require "raft.services", service.new()
  local S = service.new(All)
  function S.query.handlers()
    local own, common = {}, {}
    for noun, kind in pairs { command = "Command", query = "Query" } do
      for name in pairs(All[noun]) do
        if Empty[noun][name] then
          common[name] = noun
        else
          own[name] = All.ready[name] and "Command that can wait" or kind
        end
      end
      for name in pairs(firing[noun]) do
        common[name] = noun
      end
    end
    return { own = own, common = common }
  end
  return S]]

local OVERRIDING = [[
  local Part, name = require "raft.services.%s", %q
  local handlers = Part.command[name] and Part.command or Part.query
  local handler = handlers[name]
  handlers[name] = function(...) return handler(...) end
  return (require "raft.services")]]

local function read_page(page)
  return assert(input.read("docs/services/" .. page .. ".md"))
end

local function sorted_words(text)
  local words = {}
  for word in text:gmatch "[%w_.]+" do
    words[#words + 1] = word
  end
  table.sort(words)
  return words
end

local function new_section(kind, call, body)
  local name, form = call:match '^`%["(.-)"(.-)%]`$'
  return { name = assert(name, call), kind = kind, body = body,
    arguments = form:match "^[^{]*", options = form:match "{(.*)}" }
end

-- Adds the calls of tables such as "| command | result |".
local function add_rows(sections, text)
  local kind
  for cell, result in text:gmatch "\n| ([^|]-) | ([^\n]*)" do
    if cell:find '^`%["' then
      table.insert(sections, new_section(kind, cell, "Returns " .. result))
    else
      kind = cell:gsub("^%l", string.upper)
    end
  end
end

-- Adds the calls that a page describes by naming their models, in order.
local function add_copies(sections, text)
  local names, models = text:match("### ([%l, ]+): [^\n]*\n\nThese have the"
    .. " arguments and results of ([^\n]*)")
  if not names then
    return
  end
  local next_model = models:gmatch "`(.-)`"
  for name in names:gsub(" and ", ", "):gmatch "%l+" do
    local model = next_model()
    for _, section in ipairs(sections) do
      if section.name == model then
        table.insert(sections, { name = name, kind = section.kind,
          body = section.body, arguments = section.arguments })
      end
    end
  end
end

-- Lists the sections and rows that describe a call.
local function sections_of(page)
  local sections, text = {}, read_page(page)
  local parts = text:gsub("\n#", "\f#") .. "\f"
  for name, body in parts:gmatch "### ([%l_.]+): [^\n]*\n\n(.-)\f" do
    local kind, call = body:match "^([%a ]+): (`.-`)\n"
    local section = new_section(kind, assert(call, name), body)
    assert.equal(name, section.name)
    table.insert(sections, section)
  end
  add_rows(sections, text)
  add_copies(sections, text)
  return sections
end

-- A value for each name of an argument.
local function samples()
  return { name = "free", owner = "ann", ttl = "1h", count = 2, token = 1,
    known = 0, every = "1h", id = "id", prefix = "k", after = raft.null,
    queue = "mail", value = true, values = { true }, receipt = 1,
    receipts = { 1 }, attempt = 1, length = 100, period = "1h", key = "key",
    lease = "none", cursor = raft.null, scale = 1 }
end

local function send(unit, section, values, options)
  local call = { section.name }
  for name in section.arguments:gmatch "[%l_]+" do
    call[#call + 1] = assert(values[name], name)
  end
  call[#call + 1] = options or section.options and {}
  if section.kind == "Query" then
    return unit:query(call)
  end
  return unit:propose(call)
end

-- Returns samples that name a taken job, a key and a lease. Calls that take a
-- token also get a held lock and a won election.
local function prepare(unit, section)
  local function run(...)
    return (select(2, assert(unit:propose { ... })))
  end
  local values = samples()
  values.name, values.queue = section.name, section.name
  run("put_many", values.queue, { 1, 2 }, { attempts = 3 })
  values.receipt = run("take", values.queue, "1h").receipt
  values.lease = run("lease.grant", "1h")
  run("set", values.key, 1, { ttl = "1h", lease = values.lease })
  run("claim_period", values.name, "ann", "1h", values.id)
  if section.arguments:find "token" or section.arguments:find "known" then
    local is_election = section.name == "reaffirm" or section.name == "resign"
      or section.name == "leader"
    values.token = run(is_election and "campaign" or "acquire", values.name,
      "ann", "1h")
  end
  return values
end

describe("the manual of services #once #slow", function()
  local unit, path

  local function open(source)
    path = workshop.write(source)
    unit = raft.unit(path)
  end

  after_each(function()
    unit:close()
    os.remove(path)
  end)

  it("has each command and question, and says which can wait", function()
    local own, common = {}, {}
    open(LISTING)
    for _, page in ipairs(PAGES) do
      for _, section in ipairs(sections_of(page)) do
        own[section.name] = section.kind
      end
    end
    for noun, name in REFERENCE:gmatch '(%l+)%s`%["([%l.]+)"' do
      common[name] = noun
    end
    assert.same({ true, { own = own, common = common } },
      { unit:query { "handlers" } })
  end)

  for _, page in ipairs(PAGES) do
    it("has the arguments and results of the " .. page, function()
      open(LISTING)
      for _, section in ipairs(sections_of(page)) do
        local ok, result = send(unit, section, prepare(unit, section))
        assert(ok and result, section.name .. ": " .. tostring(result))
        assert.equal(section.body:find "eturns%swhether" ~= nil, result == true,
          section.name)
        if type(result) == "table" and result[1] == nil then
          local fields = section.body:match "eturns.-`({.-})`"
          for field in pairs(result) do
            assert.matches("[{ ]" .. field .. "[,}]", fields)
          end
        end
      end
    end)

    local rows = read_page(page):match "| you override |.-\n(.-\n)\n"
    for name, cell in rows:gmatch "| `(.-)` |(.-)|\n" do
      it("says what overriding " .. name .. " disables", function()
        local disabled = {}
        open(OVERRIDING:format(page, name))
        assert(unit:propose { "put", "mail", 1 }) -- take_many needs a job
        for _, section in ipairs(sections_of(page)) do
          local values = samples()
          values.name = section.name
          if select(3, send(unit, section, values)) == "unsupported" then
            disabled[#disabled + 1] = section.name
          end
        end
        table.sort(disabled)
        assert.same(disabled, sorted_words(cell))
      end)
    end
  end

  it("has the options that each call accepts", function()
    open(LISTING)
    for _, page in ipairs(PAGES) do
      for _, section in ipairs(sections_of(page)) do
        local ok, message = send(unit, section, samples(), { unknown = 1 })
        local known = not ok and message:match "{(.*)}%], got the unknown"
        assert.same(sorted_words(known or ""),
          sorted_words(section.options or ""), section.name)
      end
    end
  end)

  it("shows how to override a handler", function()
    open(REFERENCE:match "## Override.-```lua\n(.-)```")
    assert(unit:propose { "put", "mail", 1 })
    assert.equal("no_such_queue", (select(3, unit:propose { "put", "x", 1 })))
  end)

  it("is not needed to learn that an integer begins at 0", function()
    open 'return require "raft.services"'
    local _, message = unit:propose { "set_max_length", "mail", -1 }
    assert.matches("an integer from 0", message)
  end)
end)
