-- SPDX-License-Identifier: MIT
--
-- The rows of a story, and their text.

local files = require "spec.lua.harness.unit.files"
local report_story = require "raft.internal.harness.report.story"
local story = require "raft.internal.member.state.story"
local version = require "raft.internal.member.upgrade.version"

local SECOND = 1000000

-- A call is a command with an optional 'client', the seconds of a tick, or an
-- entry.
local function tell(source, calls, run)
  local time = 1767225600 * SECOND
  run = run or {}
  run.machine = run.machine or {}
  run.machine.machine = files.service(source)
  run.entries, run.failure = {}, "the end"
  for index, call in ipairs(calls) do
    local entry = { kind = "command", index = index }
    if type(call) == "number" then
      entry.kind, entry.elapsed = "tick", call * SECOND
    elseif call.kind then
      entry, call.index = call, index
    else
      entry.client, call.client = call.client, nil
      entry.bytes = version.encode(call)
    end
    time = time + (entry.elapsed or 0) + 1
    entry.time, run.entries[index] = time, entry
  end
  return story.tell(run)
end

-- Returns the lines, with " | " in place of the padding.
local function lines_of(told)
  local lines = {}
  local text = report_story.text(told, ""):gsub("\n +", "; ")
    :gsub("   +", " | ")
  for line in text:gmatch "[^\n]+" do
    lines[#lines + 1] = line
  end
  assert.equal("the end", table.remove(lines))
  return lines
end

describe("a story", function()
  after_each(files.remove)

  it("tells the user's fields before those of a built-in part", function()
    assert.matches("^ship %-%-> null | stock: 0 %-> %-1; .*and more", lines_of(
      tell([[
      local Queue = require "raft.services.queue"
      S = require("raft.service").new(Queue)
      function S:init() self.stock = 0 end
      function S.command:ship()
        self.stock = -1
        for i = 1, 9 do Queue.command.put(self, "mail", i) end
      end]], { { "ship" } }))[1])
  end)

  it("tells of leases, and not of the library's map", function()
    local lines = lines_of(tell([[
      require("raft.leases").define(S, "gone")
      function S.timer:gone() end]], { { "lease.grant", "1s" }, 0, 2 }))
    assert.matches(' grants the lease "[%d@]+"; sets the timer', lines[1])
    assert.matches(' ends the lease "[%d@]+"', lines[2])
    assert.not_matches("_service", table.concat(lines))
  end)

  it("tells callers, refusals, rollbacks, timers and events", function()
    assert.same({
      'as ann: hold 7 --> 1 | held[7] = {by: "ann"}; sets the timer expire(7);'
        .. ' publishes {seat: 7} to holds',
      "hold 7 --> refused (taken): it is taken",
      "spoil --> error: no",
      "15min: timer expire(7) | held[7].by: \"ann\" -> nil;"
        .. " sets the timer purge",
      "stop --> null | cancels the timer purge",
    }, lines_of(tell([[
      require "raft.atomic"
      function S:init() self.held = {} end
      function S.command:hold(seat)
        if self.held[seat] then self:refuse("taken", "it is taken") end
        self.held[seat] = { by = self:caller() }
        self:after("15min", "expire", seat)
        self:publish("holds", { seat = seat })
        return 1
      end
      function S.command:spoil() self.held = 0; error("no", 0) end
      function S.command:stop() self:cancel "purge" end
      function S.timer:expire(seat)
        self.held[seat].by = nil
        self:after("1h", "purge")
      end
      function S.timer:purge() end]],
      { { "hold", 7, client = "ann" }, 0, { "hold", 7 }, { "spoil" }, 400, 500,
        0, { "stop" } })))
  end)

  it("tells records and tasks", function()
    assert.same({
      'add ann --> 1 | issues[1] = {id: 1, owner: "ann"}',
      'clear --> null | starts the task free("all")',
      '1s: timer free("all") (2 times) | issues[1].owner: "ann" -> "nobody"',
      '1s: timer free("all") | ends the task free("all")',
    }, lines_of(tell([[
      local records = require "raft.records"
      records.define(S, "issues", {})
      records.task(S, "free", function(self, issue)
        self.issues:update(issue.id, { owner = "nobody" })
      end)
      function S.command:add(name)
        return self.issues:put { owner = name }.id
      end
      function S.command:clear()
        records.start(self, "free", "all", self.issues)
      end]], { { "add", "ann" }, { "clear" }, 1, 1, 1 })))
  end)

  it("tells a command that waits", function()
    local lines = lines_of(tell([[
      function S.ready:enter() return self.is_open == true, "door" end
      function S.command:enter() return "in" end
      function S.command:open() self.is_open = true; self:wake "door" end]],
      { { "line.try", { "enter" } }, { "open" }, 0, 600 }))
    assert.same({ "enter waits",
      "open --> null | is_open = true; wakes the waiting enter" }, lines)
  end)

  it("tells only what changes in a large state, and cuts values", function()
    local lines = lines_of(tell([[
      function S:init()
        self.map, self.list = require("raft.ordered").compact {}, {}
        for i = 1, 20000 do self.map[i], self.list[i] = i, i end
      end
      function S.command:set(i) self.map[i], self.list[i] = 0, 0 end
      function S.command:fill()
        for i = 1, 100 do self.list[i] = ("x"):rep(5000) end
        return self.list
      end]], { { "set", 777 }, { "fill" } }))
    assert.equal("set 777 --> null | list[777]: 777 -> 0; map[777]: 777 -> 0",
      lines[1])
    assert.matches('^fill %-%-> %["x+%.%.%.", .*%.%.%. 19998 more%].*and more$',
      lines[2])
    assert.is_true(#lines[2] < 800)
  end)

  it("shows the end of a long run, and a repeated timer once", function()
    local calls = {}
    for i = 1, 100 do
      calls[i], calls[100 + i] = { "add", i }, 60
    end
    local lines = lines_of(tell([[
      function S:init() self.beats = 0; self:after("1min", "beat") end
      function S.command:add(n) self.n = n end
      function S.timer:beat()
        self.beats = self.beats + 1
        self:at(self:time() + 1000000, "beat")
      end]], calls))
    assert.same({ "(earlier rows: 72)", "add 73 --> null | n: 72 -> 73" },
      { lines[1], lines[2] })
    assert.same({
      "2min: timer beat (98 times) | beats: 0 -> 98; sets the timer beat",
      "1min: timer beat | beats: 98 -> 99; sets the timer beat",
    }, { lines[30], lines[31] })
  end)

  it("takes no timer of a repeated row for a cancelled one", function()
    local told = tell([[
      function S.command:go()
        for key = 1, 3 do self:at(self:time "1s", "beat", key) end
        self:at(self:time "1500ms", "once", 1)
        self:at(self:time "3500ms", "once", 2)
      end
      function S.timer:beat(key) self:at(self:time "1s", "beat", key) end
      function S.timer:once() end]], { { "go" }, 2, 2, { "go" } })
    assert.equal(2, told.rows[2].count)
    assert.not_matches("cancels", report_story.text(told, ""))
  end)

  it("joins no calls that have a fault between them", function()
    local calls = {}
    for i, faults in ipairs { 0, 1, 1 } do
      calls[i] = { kind = "command", bytes = version.encode { "go" },
        faults_before = faults }
    end
    assert.same({ "go --> null", "fault: crash 1", "go --> null",
      "go --> null" }, lines_of(tell("function S.command:go() end", calls,
      { faults = { "crash 1" } })))
  end)

  it("has fewer rows if each has to read a large state", function()
    local told = tell([[
      function S:init() self.text = ("x"):rep(900000) end
      function S.command:set(n) self.n = n end]],
      { { "set", 1 }, { "set", 2 }, { "set", 3 }, { "set", 4 } })
    assert.same({ 3, 1 }, { #told.rows, told.omitted })
  end)

  it("says when its calls do not cause the failure", function()
    local told = tell("function S.command:go() end", { { "go" } },
      { note_key = "invariant other" })
    assert.matches("the end\n%(These calls alone do not cause the failure",
      report_story.text(told, ""))
  end)

  it("tells keys that no snapshot can hold, and no false change", function()
    assert.same({ "go --> null | m[true] = 1; sets the timer late(1.5)",
      "1s: timer late(1.5) | m[true]: 1 -> nil",
    }, lines_of(tell([[
      function S:init() self.m = { ["$a"] = 1, ["[b]"] = 2 } end
      function S.command:go()
        self.m[true] = 1; self:after("1s", "late", 1.5)
      end
      function S.timer:late() self.m[true] = nil end]], { { "go" }, 0, 1 })))
  end)

  it("keeps the limits of the run, which end a slow snapshot", function()
    assert.same({ "go --> null | (the state cannot be read)" }, lines_of(tell([[
      function S.command:go() end
      function S:snapshot() for _ = 1, 3000000 do end return self end]],
      { { "go" } }, { machine = { instructions = 1000000 } })))
  end)

  it("shows what an upgrade has changed that breaks an invariant", function()
    local bare = require "raft.machine.bare"
    local function code_of(source)
      return bare.read({ machine = files.service(source) }, nil,
        function(machine) return machine:code() end)
    end
    local told = tell("", { { kind = "upgrade", number = 2, is_trial = true,
      bytes = code_of [[
        function S:migrate(image) self:restore(image); self.n = -1 end
        service.invariant(S, "plus", function(s) return s.n ~= -1 end)]] } },
      { note_key = "invariant plus",
        version = { code = code_of "function S:init() self.n = 1 end" } })
    assert.same({ "n: 1 -> -1" }, told.rows[1].changes)
  end)

  it("names the faults after the guilty call, or without any call", function()
    local source = "function S.command:go() end"
    local told = tell(source, { { "go" } },
      { faults = { "snapshot 1", "crash 1" }, last_index = 1 })
    assert.same({ 1, "the end (later faults: snapshot 1, crash 1)" },
      { #told.rows, told.failure })
    assert.same({ "fault: crash 1" },
      lines_of(tell(source, {}, { faults = { "crash 1" } })))
  end)

  it("does not hide the failure behind an error of its own", function()
    local told = tell("function S.command:go() end", { { kind = "upgrade" } })
    assert.matches("^the end %(the calls cannot be shown: .+%)\n$",
      report_story.text(told, ""))
  end)

  it("keeps a user's text as text", function()
    local evil = "<script>\27[2J\255\n$body%1"
    local told = tell([[
      function S.command:put(text)
        self[text] = text
        self:publish(text, text)
        self:after("1s", "late", text)
        return text
      end
      function S.timer:late(text) error(text, 0) end]],
      { { "put", evil, client = "<b>" }, 0, 1, { evil } })
    local text = report_story.text(told, "")
    local page = report_story.around("BODY", { story = told, title = evil })
    assert.equal(3, #told.rows)
    assert.matches('put "<script>\\x1B[2J\\xFF\\x0A$body%1"', text, 1, true)
    assert.matches("&lt;script&gt;\\x1B[2J\\xFF\\x0A$body%1", page, 1, true)
    assert.not_matches("[^\n -~]", text .. page)
    assert.not_matches("<script", page)
    assert.not_matches("<b>", page)
  end)

  it("is not told of a plain machine", function()
    assert.is_nil(story.tell { machine = { machine = "raft.kv" }, entries = {
      { kind = "command", index = 1, time = 1,
        bytes = version.encode { "set", "x", 1 } } } })
  end)
end)
