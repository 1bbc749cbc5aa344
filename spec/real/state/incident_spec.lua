-- SPDX-License-Identifier: MIT
--
-- What luaraft state offers after an incident: its reach, times, and --check.

local Cluster = require "spec.real.cluster"
local command_line = require "spec.support.command_line"
local core = require "raft.core"
local raft = require "raft"
local workshop = require "spec.support.workshop"

local QUOTA = [[
local service = require "raft.service"
local S = service.new()
function S:init() self.quota = 0 end
function S.command:set(n, _padding) self.quota = n end
service.invariant(S, "small", function (self) return self.quota < 9, "big" end)
service.invariant(S, "timed", function (self) assert(self:time() > 0) end)
%s
return S
]]

local function need(...)
  return (select(2, assert(...)))
end

describe("luaraft state after an incident #slow", function ()
  local cluster, client, dir, tls, folder

  local function serve(more)
    folder = Cluster.folder()
    cluster = Cluster.new { count = 1, tls = true, member = {
      machine = workshop.write(QUOTA:format(more or ""), folder .. "/q.lua"),
      limits = { segment_bytes = "64KiB", retained_entries = 1 } } }
    cluster:start_all()
    cluster:ready()
    client, dir = cluster:client(), cluster:dir_of(1)
    tls = cluster.member.tls .. "/client-spec.crt"
  end

  after_each(function ()
    client:close()
    cluster:close()
    Cluster.sh("rm -r " .. folder)
  end)

  local function set(value, bytes)
    assert(client:propose { "set", value, ("x"):rep(bytes or 0) })
    core.poll({}, {}, 2000) -- so that no two share a millisecond
  end

  local function backup()
    return need(raft.backup.save { dir = dir, file = folder .. "/backup" })
  end

  local function run(...)
    return command_line.run({ "state", ... }, raft)
  end

  it("exports a collection with --records", function ()
    serve [[require("raft.records").define(S, "items")
      function S.command:add() self.items:put {} self.items:put {} end]]
    assert(client:propose { "add" })
    local code, out = run("items", "--records", "--dir", dir)
    assert.same({ 0, '{"id":1}\n{"id":2}\n' }, { code, out })
    assert.equal(2, (run("--records", "--dir", dir)))
  end)

  for _, way in ipairs { "dir", "to" } do
    local function ask(name, given)
      given.path = "quota"
      if way == "dir" then
        given.dir = dir
      else
        given.to, given.tls = cluster.addresses, tls
      end
      return raft.state[name](given)
    end

    it("reaches past backups and an upgrade, with " .. way, function ()
      serve()
      for _ = 1, 20 do
        set(0, 1000000) -- the first file of the log has 16 MiB
      end
      local regular = need(raft.admin(dir):snapshot()).index
      for value = 1, 3 do
        set(value, 1000000)
        backup()
      end
      assert(raft.admin(dir):upgrade {
        machine = workshop.write(QUOTA:format "-- 2", folder .. "/q.lua") })
      set(4)
      backup()
      local found = need(ask("changes", { from = "1d ago" }))
      assert.same({ regular, 4 }, { found.oldest, found.count })
      assert.matches("^changes up to .* are missing", found.remarks[1])
      local _, message, code = ask("read", { at = "1d ago" })
      assert.equal("not_found", code)
      assert.matches("^expected a time from 2.*Z on", message)
    end)

    it("selects entries by their printed times, with " .. way, function ()
      serve()
      for value = 1, 4 do
        set(value)
      end
      local found = need(ask("changes", { from = "1h ago" }))
      local list = found.changes
      assert.same({ 4, {} }, { #list, found.remarks })
      for value, change in ipairs(list) do
        assert.equal(value, need(ask("read", { at = change.time })).value)
      end
      assert.same({ list[2], list[3] }, need(ask("changes",
        { from = list[2].time, at = list[3].time })).changes)
      assert.equal(0, need(ask("changes", { from = "2089-01-01" })).count)
      assert.equal(4, need(ask("read", { at = "2089-01-01" })).value)
      assert.equal("invalid", (select(3, ask("changes",
        { from = list[4].time, at = list[1].time }))))
    end)

    it("does without a damaged snapshot, with " .. way, function ()
      serve()
      set(1)
      Cluster.sh(("printf rot | dd of=%s/snapshot-%016.0f bs=1 seek=600"
        .. " conv=notrunc"):format(dir, backup().index))
      set(2)
      local found = need(ask("read", {}))
      assert.equal(2, found.value)
      assert.matches("is left out: .*damaged", found.remarks[1])
      local place = { dir = dir, to = cluster.addresses[1] .. " --tls " .. tls }
      local code, _, err = cluster:luaraft("upgrade %s --dry-run --commands 1"
        .. " --%s %s", cluster.member.machine, way, place[way])
      assert.equal(0, code, err)
    end)
  end

  it("checks the invariants now, earlier, and in a backup", function ()
    serve()
    set(1)
    local good = ("%.0f"):format(backup().index)
    set(10)
    local code, out, err = run("--check", "--dir", dir, "--at", "0s ago")
    assert.equal(1, code)
    assert.equal('{"name":"small","holds":false,"file":"q.lua","line":5,'
      .. '"message":"big"}\n'
      .. '{"name":"timed","holds":true,"file":"q.lua","line":6}\n', out)
    assert.matches("broken invariants: 1 of 2\n$", err)
    assert.equal(0, (run("--check", "--dir", dir, "--at", good)))
    assert.equal(0, (run("--check", "--backup", folder .. "/backup")))
    assert.equal(2, (run("quota", "--check", "--dir", dir)))
    assert.not_matches("future", err)
    code, out, err = run("--dir", dir, "--at", "2200-01-01")
    assert.equal(0, code, out)
    assert.matches("2200%-01%-01.* is in the future, so the latest state", err)
    assert.equal(2, (run("--dir", dir, "--at", "yesterday")))
    assert(raft.admin(dir):upgrade { machine = workshop.write(
      (QUOTA:format(""):gsub("service.inv", "-- ")), folder .. "/q.lua") })
    assert.equal("not_found", (select(3, raft.state.check { dir = dir })))
  end)

  it("says that it cannot check a rule about a step", function ()
    serve 'service.invariant(S, "up", function () return function () end end)'
    set(1)
    local code, _, err = run("--check", "--dir", dir)
    assert.equal(0, code)
    assert.matches('"up" is a rule about a step, and no step was checked', err)
  end)

  for _, line in ipairs { "", "require 'raft.atomic'" } do
    it("passes no faulty invariant " .. line, function ()
      serve(line .. [[
        service.invariant(S, "fills", function ()
          local t = {} for i = 1, 99 do t[i] = ("x"):rep(1e6) .. i end end)
        service.invariant(S, "raises", function () error("no", 0) end)
        service.invariant(S, "typo", function (self) return self.qota end)
        service.invariant(S, "counts", function () return 3 end)]])
      set(1)
      local found = need(raft.state.check { dir = dir, memory = "16MiB" })
      local list = found.invariants
      if list[3].message ~= "not enough memory" then -- as LuaJIT can say
        assert.matches("could not be checked: .*limit", list[3].message)
      end
      assert.same(
        { 4, "no", "it returned nil", "expected true or no result, got 3" },
        { found.broken, list[4].message, list[5].message, list[6].message })
    end)
  end
end)
