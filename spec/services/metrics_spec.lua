-- SPDX-License-Identifier: MIT
--
-- Tests the gauges of a service, and the counts of its handlers.

local Cluster = require "spec.real.cluster"
local Commands = require "raft.internal.fuzz.generate.commands"
local exposition = require "spec.support.exposition"
local input = require "raft.internal.support.input"
local metrics = require "raft.internal.member.node.metrics"
local raft = require "raft"
local web = require "spec.real.http.web"
local workshop = require "spec.support.workshop"

local GUIDE = assert(input.read "docs/monitoring.md")
local TOKEN = ("t"):rep(32)

describe("the gauges of a service", function()
  local function open(lines)
    return raft.unit(workshop.write([[
      local service = require "raft.service"
      local S = service.new((require "raft.services.lock"))
      function S:init() self.by = {} end
      function S.command:set(key, value) self.by[key] = value end
      service.gauge(S, "by", function(self) return self.by end)
      ]] .. lines .. "\nreturn S"), { allow = { "error" } })
  end

  local function read(unit)
    return select(2, assert(unit:query { "service.metrics" }))
  end

  it("are added up with those of other parts", function()
    local unit = open [[
      service.gauge(S, "locks", function() return 10 end)
      service.gauge(S, "by", function()
        local made = {}
        made.a, made.b = 0.5, 2
        return made
      end)]]
    assert(unit:propose { "acquire", "a", "ann", "1h" })
    assert(unit:propose { "set", "a", 1 })
    assert.same({ values = { locks = 11, by = { a = 1.5, b = 2 } },
      failed = { locks = false, by = false } }, read(unit))
  end)

  it("keep the text of a key inside its label", function()
    local unit, key = open "", 'ü"} 1\nraft_term{a="\\'
    assert(unit:propose { "set", key, 1 })
    assert(unit:propose { "set", "\255\0", 2 })
    local families = exposition.read(metrics.gauges(read(unit)))
    assert.is_nil(families.raft_term)
    assert.equal(1, exposition.value(families, "service_by", { key = key }))
    assert.equal(2, exposition.value(families, "service_by",
      { key = "\\xFF\\x00" }))
  end)

  it("tell a byte from the text of its escape", function()
    local unit = open ""
    assert(unit:propose { "set", "\255", 1 })
    assert(unit:propose { "set", "\\xFF", 2 })
    local families = exposition.read(metrics.gauges(read(unit)))
    for value, key in ipairs { "\\xFF", "\\x5CxFF" } do
      assert.equal(value,
        exposition.value(families, "service_by", { key = key }))
    end
  end)

  it("take numbers and booleans as keys", function()
    local unit = open ""
    for _, key in ipairs { "north", 7, "7", true } do
      assert(unit:propose { "set", key, 1 })
    end
    assert.same({ { north = 1, ["7"] = 2, ["true"] = 1 }, false },
      { read(unit).values.by, read(unit).failed.by })
  end)

  it("keep their other series beside a bad key, and report it", function()
    for key, value in pairs { [("k"):rep(129)] = 1, a = "1", b = 1 / 0 } do
      local unit = open ""
      assert(unit:propose { "set", key, value })
      assert(unit:propose { "set", "north", 1 })
      assert.same({ { north = 1 }, true },
        { read(unit).values.by, read(unit).failed.by })
    end
  end)

  it("keep 100 series of 101, and report that", function()
    local unit, wanted = open "", {}
    for n = 101, 200 do
      assert(unit:propose { "set", "k" .. n, n })
      wanted["k" .. n] = n
    end
    assert.is_false(read(unit).failed.by)
    assert(unit:propose { "set", "k201", 1 })
    assert.same({ wanted, true },
      { read(unit).values.by, read(unit).failed.by })
  end)

  for how, body in pairs {
    ["raises an error"] = "error 'no'",
    ["returns a string"] = "return '1'",
    ["returns no finite number"] = "return 1 / 0",
    ["never returns"] = "while true do end",
  } do
    it("leave out one that " .. how, function()
      local unit = open(("service.gauge(S, 'bad', function() %s end)")
        :format(body))
      local families = exposition.read(metrics.gauges(read(unit)))
      assert.is_nil(families.service_bad)
      assert.equal(0, exposition.value(families, "service_locks", {}))
      assert.equal(1, exposition.value(families, "raft_metric_failed",
        { metric = "bad" }))
    end)
  end

  it("are among the generated calls, if the user has written one", function()
    for lines, wanted in pairs { [""] = false,
      ["service.gauge(S, 'one', function() return 1 end)"] = true } do
      local commands = Commands.new(workshop.write([[
        local service = require "raft.service"
        local S = service.new((require "raft.services.lock"))
        ]] .. lines .. "\nreturn S"), { seed = 1, sandbox = true })
      assert.equal(wanted,
        commands.handlers:find({ "service.metrics" }, "query") ~= nil)
      commands:close()
    end
  end)

  it("need plain names, and are few", function()
    assert.error_matches(function()
      open "service.gauge(S, 'a b', print)"
    end, "a name such as")
    assert.error_matches(function()
      open "for i = 1, 63 do service.gauge(S, 'g' .. i, print) end"
    end, "at most 64 gauges")
  end)
end)

describe("a member of a service #slow", function()
  local cluster, tls, client

  local function start(source)
    cluster = Cluster.new { count = 1, tls = true, steady = true }
    tls = cluster.member.tls
    cluster.member.machine = web.write(cluster.dir .. "/machine.lua", source)
    cluster.member.http_token_file = web.write(tls .. "/token", TOKEN)
    for name, role in pairs { prometheus = "read", app = "write",
                              ops = "admin" } do
      assert(raft.cert.client { tls = tls, name = name, role = role })
    end
    client = cluster:client { tls = tls .. "/client-app.crt", timeout = "60s" }
    cluster:start_all()
  end

  after_each(function()
    client:close()
    cluster:close()
  end)

  -- Returns the body and the HTTP status.
  local function get(who, path)
    local stem = tls .. "/client-" .. who
    local options = { "--cert", stem .. ".crt", "--key", stem .. ".key" }
    if who == "token" then
      options = { "--oauth2-bearer", TOKEN }
    end
    local ok, text = web.run { "curl", "-qsS", "--noproxy", "*", "--cacert",
      tls .. "/ca.crt", "-w", "%{http_code}", options,
      "https://" .. cluster.addresses[1] .. path }
    assert(ok, text)
    return text:match "^(.*)(%d%d%d)%s*$"
  end

  it("serves the guide's gauges only to whom its table allows", function()
    start(GUIDE:match "```lua\n(.-)```")
    assert(client:propose { "place", "north" })
    local text = get("prometheus", "/metrics/service")
    assert.truthy(exposition.read(text).service_orders_total)
    for line in GUIDE:match "```text\n(.-)```":gmatch "[^\n]+\n" do
      assert.matches("\n" .. line, text, 1, true)
    end
    for _, who in ipairs { "token", "app", "ops" } do
      local body, status = get(who, "/metrics/service")
      assert.matches("^4", status)
      assert.not_matches("north", body .. get(who, "/metrics"))
    end
  end)

  it("has series for 254 handlers, none with a long name", function()
    local long = ("x"):rep(64)
    start([[
      local S = require("raft.service").new()
      S.command[("x"):rep(64)] = function() end
      for i = 1, 300 do S.query["q" .. i] = function() end end
      return S]])
    assert(client:propose { long })
    for i = 1, 300 do
      assert(client:query { "q" .. i })
    end
    local names, total
    cluster:wait("all counts", function()
      local calls = exposition.read((get("token", "/metrics")))
        .raft_handler_calls_total
      names, total = {}, 0
      for _, one in ipairs(calls and calls.samples or {}) do
        if one.value > 0 then
          names[#names + 1] = one.labels.kind .. " " .. one.labels.handler
          total = total + one.value
        end
      end
      return total >= 301
    end)
    assert.is_true(#names > 200 and #names <= 256)
    assert.matches("command (other)", table.concat(names, ","), 1, true)
    assert.matches("query (other)", table.concat(names, ","), 1, true)
  end)

  for how, line in pairs { ["without rollback"] = 'require "raft.no_rollback"',
    ["with computed indexes"] = 'require("raft.records").from "a"' } do
    it("counts the timers of a service " .. how, function()
      start(line .. ' return (require "raft.services")')
      assert(client:propose { "acquire", "door", "ann", "10ms" })
      cluster:wait("the count of the timer", function()
        local calls = exposition.read((get("token", "/metrics")))
          .raft_handler_calls_total
        for _, one in ipairs(calls and calls.samples or {}) do
          if one.labels.handler == "unlock" and one.labels.outcome == "ok" then
            return one.value == 1
          end
        end
      end)
    end)
  end

  it("counts by handler, whatever names callers send", function()
    start [[
      local S = require("raft.service").new()
      function S.command:work(how)
        if how == "refuse" then self:refuse("no", "MARK") end
        assert(how ~= "fail", "MARK")
        for _ = 1, 100000 do end
      end
      function S.command:later(how) self:after("1ms", "work", how) end
      function S.timer:work(how) S.command.work(self, how) end
      function S.command:take() end
      function S.ready:take(is_free) return is_free, "topic" end
      function S.query:work() end
      S.command['a"\n'] = function() end
      return S]]
    -- A query could precede the first version, with which the counts begin.
    assert.is_nil((client:propose { "MARK" }))
    for i = 1, 300 do
      assert.is_nil((client:query { "MARK" .. i }))
    end
    for _, how in ipairs { "ok", "refuse", "fail" } do
      client:propose { "work", how }
      assert(client:propose { "later", how })
    end
    assert(client:propose { "line.try", { "take", true } })
    assert(client:propose { "line.try", { "take", false } })
    assert(client:propose { 'a"\n' })
    assert(client:query { "work" })
    local wanted = { ["command work ok"] = 1, ["command work refused"] = 1,
      ["command work failed"] = 1, ["timer work ok"] = 1,
      ["timer work refused"] = 1, ["timer work failed"] = 1,
      ["command later ok"] = 3, ["command take ok"] = 1,
      ["command take waited"] = 1, ['command a"\n ok'] = 1,
      ["query work ok"] = 1, ["command (other) failed"] = 1,
      ["query (other) failed"] = 300 }
    local text, families, counts
    cluster:wait("all counts", function()
      text, counts = get("token", "/metrics"), {}
      families = exposition.read(text)
      local total = 0
      for _, one in ipairs((families.raft_handler_calls_total or {}).samples
                           or {}) do
        if one.value > 0 then
          counts[table.concat({ one.labels.kind, one.labels.handler,
            one.labels.outcome }, " ")] = one.value
          total = total + one.value
        end
      end
      return total >= 314
    end)
    assert.same(wanted, counts)
    assert.not_matches("MARK", text)
    for _, kind in ipairs { "command", "timer" } do
      assert.is_true(0 < exposition.value(families,
        "raft_handler_seconds_total", { kind = kind, handler = "work" }))
    end
    assert.matches("expected the role admin", (get("app", "/metrics/service")))
    assert.equal("200", (select(2, get("ops", "/metrics/service"))))
  end)
end)
