-- SPDX-License-Identifier: MIT
--
-- Tests how a member serves snapshot files for backups.

local harness = require "spec.support.harness"

-- Returns the index of a backup whose snapshot takes some time.
local function begin(cluster, client)
  client:send("backup", {})
  cluster:run(1e6)
  return harness.answers(cluster)[1].result.index
end

describe("replica: a backup", function ()
  it("is read to its end after newer snapshots have replaced it", function ()
    local cluster = harness.new {}
    local client = harness.client(cluster, 1)
    client:apply "saved"
    local index = client:ask("backup", {}).result.index
    assert.equal(cluster:status(1).applied, index)
    for _ = 1, 3 do
      client:apply "later"
      cluster:snapshot(1)
      cluster:run(1e6)
    end
    assert.is_nil(cluster:files(1):find(("snapshot%%-%016d"):format(index)))
    local bytes = client:ask("backup_read", { index, 0 }).result
    assert.truthy(bytes:find "saved" and not bytes:find "later")
    assert.equal("", client:ask("backup_read", { index, #bytes }).result)
    assert.equal("not_found", client:ask("backup_read", { index, 0 }).code)
  end)

  it("of a member that is cut off has to be asked for as stale", function ()
    local cluster = harness.new { members = 3 }
    local leader = harness.leader(cluster, 3)
    local client = harness.client(cluster, leader % 3 + 1)
    harness.cut_off(cluster, client.id, true)
    harness.fill(cluster, leader, 3)
    client:send("backup", {})
    cluster:run(5e6)
    assert.equal("not_leader", harness.answers(cluster)[1].code)
    assert.equal(cluster:status(leader).applied - 3,
      client:ask("backup", { "stale" }).result.index)
  end)

  it("occupies one of four slots until it has been idle for 30 s", function ()
    local cluster = harness.new {}
    local client = harness.client(cluster, 1)
    cluster:run(1234) -- so that no other timer expires when the backups do
    for _ = 1, 4 do
      assert.truthy(client:ask("backup", {}).result)
    end
    assert.equal("overloaded", client:ask("backup", {}).code)
    cluster:run(30e6 - 1)
    assert.equal("overloaded", client:ask("backup", {}).code)
    cluster:run(1)
    assert.truthy(client:ask("backup", {}).result)
    cluster:close(1)
    cluster:settle()
    assert.equal("closed", (cluster:state(1)))
  end)

  for _, way in ipairs { "keeps its connection", "reconnects" } do
    it("has its own slot if its client " .. way, function ()
      local cluster = harness.new {}
      local connections = 2
      local function read(client, index, offset)
        if way == "reconnects" then
          connections = connections + 1
          client = harness.client(cluster, 1, connections)
        end
        return assert(client:ask("backup_read", { index, offset }).result)
      end
      local first, second = harness.client(cluster, 1),
        harness.client(cluster, 1, 2)
      for _ = 1, 3 do
        first:apply(("x"):rep(800000))
      end
      local index = begin(cluster, first)
      assert.equal(index, begin(cluster, second))
      local offset, bytes = 0
      repeat
        bytes = read(first, index, offset)
        assert.is_true(bytes == read(second, index, offset))
        offset = offset + #bytes
        cluster:run(20e6)
      until bytes == ""
    end)
  end

  describe("makes the member replace a snapshot", function ()
    local cluster, client, name

    local function fetch()
      local index, bytes = begin(cluster, client), ""
      repeat
        local part = client:ask("backup_read", { index, #bytes }).result
        bytes = bytes .. part
      until part == ""
      cluster:run(1e6)
      return bytes
    end

    before_each(function ()
      cluster = harness.new {}
      client = harness.client(cluster, 1)
      for _ = 1, 2 do
        client:apply(("x"):rep(800000))
      end
      name = ("snapshot-%016d"):format(cluster:status(1).applied)
      assert.is_true(fetch() == cluster:read(1, name))
    end)

    it("only if it is damaged", function ()
      assert.is_true(fetch() == fetch())
      assert.equal(1, cluster:status(1).snapshots_taken)
    end)

    it("on request, if the first attempt has failed", function ()
      cluster:flip(1, name, 600)
      cluster:fail_disk(1, "write", 0)
      fetch()
      assert.equal(1, cluster:status(1).snapshots_taken)
      client:administer("snapshot", {})
      cluster:run(1e6)
      assert.is_nil(harness.answers(cluster)[1].message)
      assert.equal(2, cluster:status(1).snapshots_taken)
    end)

    it("that another client still has open", function ()
      cluster:flip(1, name, 600)
      local other = harness.client(cluster, 1, 2)
      local index, damaged = begin(cluster, other), fetch()
      assert.equal(index, begin(cluster, client))
      local part = other:ask("backup_read", { index, 0 }).result
      assert.is_true(part == damaged:sub(1, #part))
    end)

    for damage, inflict in pairs {
      ["a damaged header"] = function () cluster:flip(1, name, 99) end,
      ["a damaged block"] = function () cluster:flip(1, name, 600) end,
      ["damage between parts"] = function () cluster:flip(1, name, 1048570) end,
      ["a damaged end"] = function ()
        cluster:flip(1, name, #cluster:read(1, name) - 1)
      end,
      ["a missing end"] = function ()
        cluster:write(1, name, cluster:read(1, name):sub(1, -2))
      end,
    } do
      it("with " .. damage, function ()
        inflict()
        local damaged = cluster:read(1, name)
        assert.is_true(fetch() == damaged)
        assert.equal(2, cluster:status(1).snapshots_taken)
        assert.is_true(fetch() ~= damaged)
        assert.equal(2, cluster:status(1).snapshots_taken)
      end)
    end
  end)

  it("is refused without snapshots, the role, or right params", function ()
    local cluster = harness.new {}
    local client = harness.client(cluster, 1)
    local writer = harness.client(cluster, 1, 2, "ann")
    assert.equal("denied", writer:ask("backup", {}).code)
    assert.equal("denied", writer:ask("backup_read", { 2, 0 }).code)
    assert.equal("malformed", client:ask("backup", { 1 }).code)
    assert.equal("malformed", client:ask("backup_read", { 0, 0 }).code)
    cluster:bare_machine(1, true)
    for _ = 1, 2 do
      assert.matches("takes no snapshots", client:ask("backup", {}).message)
    end
  end)
end)
