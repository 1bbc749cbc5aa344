-- SPDX-License-Identifier: MIT
--
-- What a machine writes is for admins alone. Each machine here writes MARK and
-- a word in every way that it can, and the specs search every response.

local Cluster = require "spec.real.cluster"
local json = require "raft.internal.support.json"
local first_library = require "spec.services.first_library"
local raft = require "raft"
local request = require "raft.internal.member.admin.request"
local web = require "spec.real.http.web"

local core = raft.core

local TOKEN = "0123456789abcdef-token"
local PATHS = "/{,status,cluster,members,metrics,health,health?linear}"

local SERVICE = [[
local S = require("raft.service").new()
function S:init() end
function S.command:plant(mark)
  print(mark .. "print")
  self:after("1ms", "lapse", mark .. "key")
end
function S.command:fail(mark) error(mark .. "command") end
function S.query:fail(mark) error(mark .. "query") end
function S.timer:lapse(key) error((key:gsub("key", "timer"))) end
%s
return S
]]

local PLAIN = [[
require "raft.ticks"
local M = {}
M.__index = M
function M.new() return setmetatable({}, M) end
function M:apply(command) self.mark = command[2] end
function M:query() return true end
function M:next_tick()
  if self.ticked then error(self.mark .. "next") end
  return self.mark and 0
end
function M:on_tick() self.ticked = true end
function M:snapshot()
  if self.mark then error(self.mark .. "snapshot") end
  return {}
end
function M:digest() error(self.mark .. "digest") end
function M:restore() end
return M
]]

describe("with TLS, what a machine writes", function()
  local cluster, tls, clients

  local function start(count, source, sandbox)
    cluster, clients = Cluster.new { count = count, tls = true,
      steady = true }, {}
    tls, cluster.member.sandbox = cluster.member.tls, sandbox
    cluster.member.forward = true
    cluster.member.machine = web.write(cluster.dir .. "/machine.lua", source)
    cluster.member.http_token_file = web.write(tls .. "/token", TOKEN)
    for _, role in ipairs { "read", "write", "admin" } do
      assert(raft.cert.client { tls = tls, name = role, role = role })
      clients[role] = cluster:client {
        tls = ("%s/client-%s.crt"):format(tls, role) }
    end
    cluster:start_all()
    cluster:wait("a command", function()
      return clients.write:propose { "plant", "MARK" }
    end)
  end

  after_each(function()
    for _, client in pairs(clients) do
      client:close()
    end
    cluster:close()
  end)

  local function ask(who, id, method, params)
    local answer, message = core.ask(cluster.addresses[id], method,
      select(2, assert(core.encode(params))), 60e6,
      ("%s/client-%s.crt"):format(tls, who))
    return json.encode { answer or message }
  end

  -- Returns all that a role, "token" or "nobody" can get from a member.
  local function all_for(who, id)
    local stem, texts = tls .. "/client-" .. who, {}
    local options = { "--cert", stem .. ".crt", "--key", stem .. ".key" }
    if clients[who] then
      texts = { ask(who, id, "status", {}), ask(who, id, "erasure", {}),
        ask(who, id, "status", { "state_hash" }),
        ask(who, id, "query", { { "timers.failed" }, "stale" }) }
    else
      options = who == "token" and { "--oauth2-bearer", TOKEN } or {}
    end
    local ok, pages = web.run { "curl", "-qsS", "--noproxy", "*", "--cacert",
      tls .. "/ca.crt", options, "https://" .. cluster.addresses[id] .. PATHS }
    assert(ok, pages)
    return table.concat(texts) .. pages
  end

  local function expect_only_for_admins(id, words, troubles)
    cluster:wait_slowly("the admin to see " .. words, function()
      local text = all_for("admin", id)
      for word in words:gmatch "%S+" do
        if not text:find("MARK" .. word) then
          return false
        end
      end
      return true
    end)
    for _, who in ipairs { "read", "write", "token", "nobody" } do
      local text = all_for(who, id)
      assert.is_nil(text:match "MARK%a*", who)
      assert.matches(troubles, text)
    end
  end

  local function row_of(role, id)
    local stem = tls .. "/client-" .. role
    return web.get("https://" .. cluster.addresses[1] .. "/cluster", "--cacert",
      tls .. "/ca.crt", "--cert", stem .. ".crt", "--key", stem .. ".key",
      "--oauth2-bearer", TOKEN).json.members[id].status or {}
  end

  it("is hidden for a service, also in another member's status", function()
    start(2, SERVICE:format "")
    assert.matches("MARKcommand",
      (select(2, clients.write:propose { "fail", "MARK" })))
    assert.matches("MARKquery",
      (select(2, clients.read:query { "fail", "MARK" })))
    cluster:wait_slowly("the admin to see member 2", function()
      return (row_of("admin", 2).service_failed_timer or ""):find "MARKkey"
    end)
    expect_only_for_admins(1, "print key timer command query", "timers_failed")
    assert.equal("(for admins only)", cluster:wait_slowly("member 2", function()
      return row_of("read", 2).service_failed_timer
    end))
    assert.equal("denied", select(3, clients.write:failed_timers()))
    assert.equal("MARKkey", select(2, clients.admin:failed_timers())[1].key)
    -- Nothing else is hidden.
    local _, status = assert(clients.admin:status(1))
    local shown = assert(core.public_status(status))
    for _, key in ipairs { "service_failed_timer", "last_error", "troubles" } do
      status[key], shown[key] = nil, nil
    end
    assert.same(status, shown)
  end)

  it("is hidden for a plain machine", function()
    start(1, PLAIN)
    assert.matches("MARKsnapshot", ask("admin", 1, "snapshot", {}))
    expect_only_for_admins(1, "next snapshot digest", "snapshot_failed")
  end)

  for how, line in pairs {
    ["an access table"] = [[require("raft.callers").allow(S,
      { plant = true, ["timers.failed"] = "read" })]],
    ["its own query"] = [[
      S.query["timers.failed"] = function(_, _) return { timers = {} } end]],
  } do
    it("is listed as failed timers if a service has " .. how, function()
      start(1, SERVICE:format(line))
      assert(clients.read:failed_timers())
    end)
  end

  it("is retried and dropped only by an admin, in any form", function()
    start(2, SERVICE:format "")
    cluster:wait_slowly("the timer to fail", function()
      return select(2, assert(clients.admin:failed_timers()))[1]
    end)
    for _, name in ipairs { "timers.retry", "timers.drop" } do
      for _, command in ipairs { { name }, { name, { tasks = true } },
        { name, [3] = core.null }, { "line.try", { name } },
        { "line.try", { "line.try", { name, [3] = core.null } },
          [4] = core.null } } do
        local _, message, code = clients.write:propose(command)
        assert.equal("denied", code)
        assert.matches("the role admin.* for " .. name, message)
      end
    end
    assert(clients.write:propose { "line.try", { "plant", "timers.drop" } })
    assert.equal(1,
      select(2, assert(clients.admin:drop_timers { kind = "lapse",
        key = "MARKkey" })).count)
  end)

  it("is dropped only by an admin also through a follower", function()
    start(2, SERVICE:format "")
    for id = 1, 2 do
      for role, wanted in pairs { admin = '"count":0', write = "role admin" } do
        local stem = tls .. "/client-" .. role
        local response = cluster:wait_slowly("an answer", function()
          local got = web.post("https://" .. cluster.addresses[id]
            .. "/propose", '["timers.drop",{"kind":"none"}]', "--cacert",
            tls .. "/ca.crt", "--cert", stem .. ".crt", "--key", stem .. ".key",
            "-H", "Luaraft-Forward: 1")
          return got.status ~= 307 and got.status ~= 503 and got
        end)
        assert.matches(wanted, response.body)
      end
    end
  end)

  it("is dropped by those whom an access table allows", function()
    start(1, SERVICE:format [[require("raft.callers").allow(S,
      { plant = true, ["timers.drop"] = "write" })]])
    assert(clients.write:propose { "timers.drop" })
    assert.equal("denied",
      select(3, clients.admin:propose { "timers.drop" }))
  end)

  it("is dropped as the active version says", function()
    start(1, SERVICE:format 'S.command["timers.drop"] = function() end')
    assert(clients.write:propose { "timers.drop" })
    assert.equal("denied", select(3, clients.write:propose { "timers.retry" }))
    assert(raft.admin(cluster:dir_of(1)):upgrade {
      machine = web.write(cluster.dir .. "/next.lua", SERVICE:format ""),
      backup_dir = cluster.dir })
    assert.equal("denied", select(3, clients.write:propose { "timers.drop" }))
  end)

  it("is not refused in the machine's name if a key is repeated", function()
    start(1, SERVICE:format 'S.command["timers.drop"] = function() end')
    assert(clients.write:propose({ "timers.drop" }, { key = "applied" }))
    assert(raft.admin(cluster:dir_of(1)):upgrade {
      machine = web.write(cluster.dir .. "/next.lua", SERVICE:format ""),
      backup_dir = cluster.dir })
    local _, message, code, detail =
      clients.write:propose({ "timers.drop" }, { key = "applied" })
    assert.equal("denied", code)
    assert.matches("^expected the role admin", message)
    assert.is_falsy(detail and detail.refused)
  end)

  it("is listed by a service's own query in the library of 1.10", function()
    local rig = first_library.rig([[
      function S:migrate() end
      S.question["timers.failed"] = function() return { timers = {} } end]],
      nil, "1.10.0")
    local code = rig.machine:code()
    rig.machine:close()
    -- In the sandbox, this version's semantics would be too new to go back.
    start(1, [[
      local M = {}
      M.__index = M
      function M.new() return setmetatable({}, M) end
      function M:apply() end
      return M]], false)
    assert(request.send(raft.admin(cluster:dir_of(1)), "upgrade",
      { { code = code } }, 60e6))
    assert(clients.read:failed_timers())
  end)
end)

describe("the public part of a status", function()
  it("has no text that is not declared public", function()
    local shown = assert(core.public_status { id = 1, leader = 1,
      new_text = "MARK", new_map = { MARK = 1 }, new_list = { 1, { "MARK" } },
      new_numbers = { 1, 2 }, upgrade_trouble = "MARK", restore_change = "MARK",
      members = { { id = 1, address = "a:1", new_text = "MARK" } },
      service_failed_timers = 2, troubles = {
        { name = "snapshot_failed", text = "MARK" },
        { name = "restore_changes_state", text = "MARK" },
        { name = "timers_failed", text = "MARK" },
        { name = "upgrade_trouble", text = "MARK" },
        { name = "new_trouble", text = "MARK" },
        { name = "peer_behind", text = "far behind", peer = 2, new = "MARK" },
      } })
    assert.not_matches("MARK", json.encode(shown))
    assert.same({ 1, 2 }, shown.new_numbers)
    assert.equal("a:1", shown.members[1].address)
    local texts = {}
    for i, trouble in ipairs(shown.troubles) do
      texts[i] = trouble.text
    end
    assert.same({ "snapshot failed: (for admins only)",
      "a restore would change the state: (for admins only)",
      "failed timers: 2, see luaraft timers; the oldest is (for admins only)",
      "(for admins only)", "far behind" }, texts)
    assert.same({ name = "peer_behind", severity = "warning", peer = 2,
      text = "far behind" }, shown.troubles[5])
  end)

  it("is refused if another member sends too many keys", function()
    local status = {}
    for i = 1, 256 do
      status["key" .. i] = i
    end
    assert.equal("malformed", select(3, core.public_status(status)))
  end)
end)
