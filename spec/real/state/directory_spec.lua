-- SPDX-License-Identifier: MIT
--
-- Tests luaraft state and raft.state on the directory of a single member, which
-- runs in this process, and on backups.

local Cluster = require "spec.real.cluster"
local command_line = require "spec.support.command_line"
local json = require "raft.internal.support.json"
local old_logs = require "spec.real.old_logs"
local raft = require "raft"
local workshop = require "spec.support.workshop"

-- A command { key, number } adds to a sum. Version 2 stores tenths.
local SUMS = [[
local M = { version = %d }
M.__index = M
function M.new() return setmetatable({ sums = {} }, M) end
function M:apply(command)
  local key, by = command[1], command[2]
  self.sums[key] = (self.sums[key] or 0) + by
  if by < 0 then error("negative", 0) end
end
function M:snapshot() return self.sums end
function M:restore(image) self.sums = image end
function M:migrate(image, from)
  local factor = from.version == 1 and 10 or 1
  for key, sum in pairs(image) do self.sums[key] = sum * factor end
end
return M
]]

-- Keeps a sum in the file 'path'. Loading the code creates the file "loaded".
local OWN_FILE = [[
io.open("%s/loaded", "w"):close()
local M = { local_options = %s }
M.__index = M
function M.new(options)
  local read = loadfile(options.path) or function () return 0, 0, 1 end
  return setmetatable({ path = options.path, read() }, M)
end
function M:store(sum, entry)
  self[1], self[2], self[3] = sum, entry.index or 0, entry.version or 1
  local file = assert(io.open(self.path, "w"))
  file:write("return ", table.concat(self, ", "))
  file:close()
end
function M:opened() return self[2], self[3] end
function M:apply(command, entry) self:store(self[1] + command[2], entry) end
function M:snapshot() return { sum = self[1] } end
function M:restore(image) self:store(image.sum, {}) end
function M:migrate(_, _, entry) self:store(self[1], entry) end
return M
]]

describe("luaraft state", function ()
  local folder, dir, node, client

  local function write(name, source, ...)
    return workshop.write(source:format(...), folder .. "/" .. name)
  end

  local function serve(given)
    local address = Cluster.host() .. ":7101"
    assert(raft.init { id = 1, dir = dir, members = { address },
      limits = given.limits })
    given.dir = dir
    node = assert(raft.node(given))
    client = assert(raft.client { address, timeout = "60s" })
  end

  local function stop()
    if node then
      client:close()
      node:close()
      node = nil
    end
  end

  local function propose(command, options)
    assert(client:propose(command, options))
  end

  local function upgrade(given)
    given.backup = false
    assert(raft.admin(dir):upgrade(given))
  end

  local function snapshot()
    return select(2, assert(raft.backup.save { dir = dir,
      file = folder .. "/backup" })).index
  end

  local function run(...)
    return command_line.run({ "state", ... }, raft)
  end

  local function read(given)
    given.dir = given.dir or dir
    return (select(2, assert(raft.state.read(given))))
  end

  local function changes(given)
    given.dir = dir
    return select(2, assert(raft.state.changes(given))).changes
  end

  before_each(function ()
    folder = Cluster.folder()
    dir = folder .. "/data"
  end)

  after_each(function ()
    stop()
    Cluster.sh("rm -r " .. folder)
  end)

  it("shows progress with much data, as backup and restore do", function ()
    serve { machine = "raft.kv" }
    for i = 1, 3 do
      propose { "set", "k" .. i, ("x"):rep(200000) }
    end
    local progress, core = require "raft.internal.support.progress", raft.core
    local bytes, now, ahead = progress.LONG_BYTES, core.now, 0
    finally(function () progress.LONG_BYTES, core.now = bytes, now end)
    progress.LONG_BYTES = 500000
    function core.now()
      ahead = ahead + 10 * 1000 * 1000
      return now() + ahead
    end
    local file = folder .. "/backup"
    local code, out, err = command_line.run({ "backup", file, "--dir", dir },
      raft)
    assert.same({ 0, true }, { code, (json.decode(out)) })
    assert.matches("luaraft backup: received 1 MiB\n", err)
    code, out, err = command_line.run({ "restore", file, "--dir", dir .. "2",
      "--id", "1", "--members", "1=127.0.0.1:7101" }, raft)
    assert.same({ 0, true, "luaraft restore: writing 1 MiB\nluaraft restore: If"
      .. " the member runs as another user: chown -R USER " .. dir .. "2\n" },
      { code, (json.decode(out)), err })
    code, out, err = run("--backup", file)
    assert.same({ 0, 200000 }, { code, #select(2, json.decode(out)).k3 })
    assert.matches("copied 1 MiB\n.*loading 1 MiB\n.*printed 1 MiB\n", err)
  end)

  it("shows raft.kv while it runs, stopped, and in a backup", function ()
    serve { machine = "raft.kv" }
    propose { "set", "tea", { price = 3 } }
    snapshot()
    propose { "set", "tea", { price = 4 } }
    local code, out, err = run("tea", "--dir", dir)
    assert.same({ 0, '{"price": 4}\n' }, { code, out })
    assert.matches("^luaraft state: the state after entry %d+ %(.*Z%); the log"
      .. " of member 1 reaches back to the beginning\n$", err)
    stop()
    local sums = "cd " .. dir .. " && ls -l --full-time && cksum log* snap*"
    local before = { Cluster.sh(sums) }
    assert.same({}, read {}.remarks)
    assert.same({ tea = { price = 4 } }, read {}.value)
    assert.same(before, { Cluster.sh(sums) })
    assert.same({ 0, "3\n" }, { Cluster.sh(("%s state tea.price --backup - <"
      .. " %s/backup 2> /dev/null"):format(Cluster.COMMAND, folder)) })
    code, out, err = run("tee", "--backup", folder .. "/backup")
    assert.same({ 1, "" }, { code, out })
    assert.matches("has no key tee; its keys: tea %(not_found%)\n$", err)
  end)

  it("cuts large tables unless it is given --all", function ()
    local list = {}
    for i = 1, 150 do
      list[i] = i
    end
    serve { machine = "raft.kv" }
    propose { "set", "list", list }
    list[140] = 0
    propose { "set", "list", list }
    local _, out, err = run("list", "--dir", dir)
    assert.matches('"%[100%]": 100,\n  "$more": 50\n}', out)
    assert.matches("large tables are cut", err)
    assert.same({ true, list },
      { json.decode((select(2, run("list", "--dir", dir, "--all")))) })
    assert.same(list, read { path = "list" }.value)
    assert.matches('"before":{"[140]":140,"$more":149},"after":{"[140]":0,',
      select(2, run("list", "--dir", dir, "--changes")), 1, true)
  end)

  it("lists changes across repetitions, errors and upgrades", function ()
    local sums = 'require "raft.no_rollback" ' .. SUMS -- errors leave changes
    serve { machine = write("sums.lua", sums, 1) }
    propose({ "a", 2 }, { key = "once" })
    propose({ "a", 2 }, { key = "once" })
    propose { "b", 5 }
    assert.is_nil(client:propose { "a", -1 })
    upgrade { machine = write("sums.lua", sums, 2) }
    propose { "a", 0 }
    propose { "a", 7 }
    local list, rows = changes { path = "a" }, {}
    for i, one in ipairs(list) do
      rows[i] = { one.kind, one.command, one.error, one.version, one.before,
        one.after }
      assert.equal(one.after, read { path = "a", at = one.index }.value)
    end
    assert.same({
      { "command", { "a", 2 }, nil, nil, nil, 2 },
      { "command", { "a", -1 }, "negative", nil, 2, 1 },
      { "upgrade", nil, nil, 2, 1, 10 },
      { "command", { "a", 7 }, nil, nil, 10, 17 } }, rows)
    assert.equal(1, read { path = "a", at = list[3].index - 1 }.value)
    assert.same({ list[2], list[3] },
      changes { path = "a", from = list[2].index, at = list[3].index })
    assert.equal("not_found",
      (select(3, raft.state.changes { dir = dir, path = "c" })))
  end)

  it("goes back to the oldest snapshot from which the log is whole", function ()
    serve { machine = write("sums.lua", SUMS, 1),
      limits = { segment_bytes = 32768, retained_entries = 5 } }
    local indexes = {}
    for round = 1, 3 do
      for _ = 1, 4 do
        propose { "a", 1, ("x"):rep(12000) }
      end
      indexes[round] = select(2, assert(raft.admin(dir):snapshot())).index
    end
    propose { "a", 1 }
    stop()
    local found = read { path = "a", at = indexes[2] }
    assert.same({ 8, indexes[2] }, { found.value, found.oldest })
    assert.equal(5, #changes { path = "a" })
    local code, _, err = run("--dir", dir, "--at", tostring(indexes[2] - 1))
    assert.equal(1, code)
    assert.matches(("expected an entry from %d to"):format(indexes[2]), err)
  end)

  it("trusts no log that does not lead to the newest snapshot", function ()
    serve { machine = "raft.kv" }
    propose { "set", "a", 1 }
    Cluster.sh(("mkdir %s/copy && cp %s/log-* %s/copy"):format(folder, dir,
      folder))
    propose { "set", "a", 2 }
    local index = snapshot()
    Cluster.sh(("cp %s/snapshot-0* %s/copy"):format(dir, folder))
    local found = read { dir = folder .. "/copy", path = "a" }
    assert.same({ 2, index }, { found.value, found.oldest })
  end)

  it("knows nothing to be committed if the member runs unseen", function ()
    serve { machine = "raft.kv" }
    propose { "set", "a", 1 }
    assert(os.remove(dir .. "/admin.sock"))
    assert.equal(0, read {}.committed)
  end)

  it("reads a cluster that was restored from a backup", function ()
    serve { machine = write("sums.lua", SUMS, 1) }
    propose { "a", 2 }
    snapshot()
    stop()
    local address = Cluster.host() .. ":7101"
    dir = folder .. "/restored"
    assert(raft.backup.restore { file = folder .. "/backup", dir = dir, id = 1,
      members = { address } })
    assert.same({ a = 2 }, read {}.value)
    node = assert(raft.node { dir = dir })
    client = assert(raft.client { address, timeout = "60s" })
    propose { "a", 1 }
    local list = changes { path = "a" }
    assert.same({ 1, 2, 3 }, { #list, list[1].before, list[1].after })
  end)

  it("names the entry at which the copy stops", function ()
    serve { machine = write("grow.lua", "%s",
      workshop.around('self.held[1] = ("x"):rep(command)',
        workshop.NO_ROLLBACK)) }
    propose(1)
    propose(2e7)
    local _, message, code = raft.state.read { dir = dir, memory = "8MiB" }
    assert.equal("no_memory", code)
    local before = message:match "stops the machine: .* %-%-at (%d+) shows"
    assert.same({ "x" }, read { at = tonumber(before) }.value)
  end)

  it("shows the tick at which a timer has fired", function ()
    serve { machine = "raft.services" }
    propose { "acquire", "door", "ann", "1ms" }
    assert(client:propose({ "acquire", "door", "bob", "1h" }, { wait = "60s" }))
    local list = changes { path = "locks.door.owner" }
    assert.same({ "tick", "ann", "bob" },
      { list[2].kind, list[2].before, list[3].after })
  end)

  it("shows the fields of a machine whose snapshot has pieces", function ()
    serve { machine = "scripts/machines/pieces.lua" }
    propose { "fill", 2 }
    snapshot()
    local found = read {}
    assert.is_table(found.value)
    assert.matches("so its fields are shown", found.remarks[1])
  end)

  it("needs the machine's file if the log has no version", function ()
    old_logs.unpack("halved_tank", folder)
    dir = folder .. "/1"
    assert.matches("give %-%-machine FILE", (select(3, run("--dir", dir))))
    assert.same({ level = 500 }, read { machine = old_logs.TANK,
      machine_options = { level = 10 } }.value)
  end)

  it("runs code without the sandbox only if it is named", function ()
    local file = write("own.lua", OWN_FILE, folder, '{ "path" }')
    local members = { path = folder .. "/member.db" }
    serve { machine = file, sandbox = false, machine_options = members }
    propose { "a", 2 }
    stop()
    os.remove(folder .. "/loaded")
    for _, given in ipairs { { dir = dir }, { dir = dir, machine = file } } do
      assert.matches("give %-%-machine FILE %-%-no%-sandbox",
        (select(2, raft.state.read(given))))
    end
    assert.is_nil(io.open(folder .. "/loaded"))
    assert.equal("exists", (select(3, raft.state.read { dir = dir,
      machine = file, sandbox = false, machine_options = members })))
    assert.same({ sum = 2 }, read { machine = file, sandbox = false,
      machine_options = { path = folder .. "/copy.db" } }.value)
  end)

  it("does not let an upgrade take over a member's files", function ()
    local file = write("sums.lua", SUMS, 1)
    serve { machine = file, sandbox = false }
    propose { "a", 2 }
    local first = read { machine = file, sandbox = false }.index
    upgrade { machine = write("own.lua", OWN_FILE, folder, "{}"),
      machine_options = { path = folder .. "/member.db" } }
    propose { "a", 3 }
    stop()
    local before = { Cluster.sh("cat " .. folder .. "/member.db") }
    assert.equal("exists", (select(3, raft.state.changes { dir = dir,
      machine = file, sandbox = false })))
    assert.same(before, { Cluster.sh("cat " .. folder .. "/member.db") })
    assert.same({ a = 2 },
      read { machine = file, sandbox = false, at = first }.value)
  end)

  it("reads the timers and waiters of the first service library", function ()
    Cluster.sh("tar -xzf spec/fixture/services/c24d013f.tar.gz -C " .. folder)
    local own = read { dir = folder .. "/services/data" }.value._service
    assert.equal("steady", own.timers.unlock.renewed.clock)
    assert.is_nil(own.timers["line.claim"])
    local dead, dan = own.waiters["lock/claimed"][1],
      own.waiters["lock/claimed"][2]
    assert.same({ "dead", true, "dan", false },
      { dead.command[3], dead.called, dan.command[3], dan.called })
    assert.equal("cat", read { dir = folder .. "/services/data",
      path = "_service.waiters.lock/held.2.command.3" }.value)
  end)

  it("refuses arguments that do not fit together", function ()
    for _, words in ipairs { { "--dir", "d", "--backup", "b" },
      { "--dir", "d", "--from", "1" }, { "--dir", "d", "--member", "1" },
      { "--dir", "d", "--no-sandbox" }, { "--backup", "b", "--changes" },
      { "--dir", "d", "a..b" } } do
      table.insert(words, 1, "state")
      assert.equal(2, (command_line.run(words, raft)), table.concat(words, " "))
    end
    assert.matches("_spec.lua:%d+: raft.state.read: expected one of",
      select(2, pcall(function ()
        raft.state.read { path = "a" }
      end)))
  end)
end)
