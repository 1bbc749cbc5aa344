-- SPDX-License-Identifier: MIT
--
-- Tests luaraft recover on real members that have permanently lost their
-- majority.

local Cluster = require "spec.real.cluster"
local raft = require "raft"

describe("luaraft recover #once", function ()
  local cluster

  local function luaraft(...)
    return cluster:luaraft(...)
  end

  local function new(count, host)
    cluster = Cluster.new { count = count, host = host, steady = true,
      member = { machine = "raft.kv", limits = { retained_entries = 2 } } }
    cluster:start_all()
    finally(function () cluster:close() end)
    return cluster:ready()
  end

  local function stop(ids)
    for _, id in ipairs(ids) do
      cluster:kill(id)
    end
    for _, id in ipairs(ids) do
      cluster:wait_end(id)
    end
  end

  local function others_of(id, count)
    local list = {}
    for other = 1, count do
      list[#list + 1] = other ~= id and other or nil
    end
    return list
  end

  local function sum(id)
    return select(2, Cluster.sh("cd " .. cluster:dir_of(id)
      .. " && cksum $(ls)"))
  end

  -- Runs luaraft recover on a member's directory DIR, which creates DIR.new.
  local function recover(id, lost)
    local code, out, err = luaraft("recover --dir %s --into %s.new --lost %s"
      .. " --accept-loss", cluster:dir_of(id), cluster:dir_of(id),
      table.concat(lost, ","))
    return code, out, err
  end

  local function client_of(id)
    local client = assert(raft.client { cluster.addresses[id],
      timeout = "60s" })
    finally(function ()
      client:close()
      cluster:close()
    end)
    return client
  end

  local function three_again(leader)
    local voters = tostring(leader)
    for id = 4, 5 do
      local at = ("%s:%d"):format(cluster.host, 7100 + id)
      local code, out, err = luaraft("join --id %d --dir %s --to %s", id,
        cluster:dir_of(id), cluster.addresses[leader])
      assert.same({ 0, "" }, { code, err }, out)
      cluster.count = id
      cluster:start(id, nil, { listen = at })
      voters = voters .. (",%d=%s"):format(id, at)
    end
    local code, out, err = luaraft("members --dir %s --voters %s",
      cluster:dir_of(leader), voters)
    assert.same({ 0, "" }, { code, err }, out)
  end

  it("recovers one of three members, and adds two new members", function ()
    local leader = new(3)
    local client = cluster:client { timeout = "20s" }
    for i = 1, 10 do
      assert(client:propose { "set", "key" .. i, i })
    end
    client:close()
    assert.is_true(raft.admin(cluster:dir_of(leader)):snapshot())
    local lost = others_of(leader, 3)
    stop { 1, 2, 3 }
    Cluster.sh(("rm -rf %s; mv %s %s.old"):format(cluster:dir_of(lost[1]),
      cluster:dir_of(lost[2]), cluster:dir_of(lost[2])))
    local before = sum(leader)
    -- Without --into, recover changes nothing and prints the next step.
    local code, out, err = luaraft("recover --dir %s",
      cluster:dir_of(leader))
    assert.same({ 0, "" }, { code, err })
    assert.matches(("\n  luaraft recover --dir %s --into %s.new --lost %s "
      .. "--accept-loss\n"):format(cluster:dir_of(leader),
        cluster:dir_of(leader), table.concat(lost, ",")), out, 1, true)
    code, out, err = recover(leader, lost)
    assert.equal(0, code, err)
    assert.matches(("Member %d is the only voter of a NEW cluster"):format(
      leader), err)
    assert.matches("are LOST", err, 1, true)
    assert.matches('^{"cluster":"%x+","dir":"[^"]+","id":%d,"last":%d+,'
      .. '"term":%d+}\n$', out)
    assert.equal(before, sum(leader))
    local new_cluster = out:match '"cluster":"(%x+)"'
    -- Start the recovered member. Later, a member that was declared lost
    -- restarts with its old directory: it is refused and reports why.
    Cluster.sh(("mv %s %s.was; mv %s.new %s; mv %s.old %s"):format(
      cluster:dir_of(leader), cluster:dir_of(leader),
      cluster:dir_of(leader), cluster:dir_of(leader),
      cluster:dir_of(lost[2]), cluster:dir_of(lost[2])))
    cluster:start(leader)
    client = client_of(leader)
    for i = 1, 10 do
      local ok, value = client:query({ "get", "key" .. i },
        { timeout = "20s" })
      assert.same({ true, i }, { ok, value })
    end
    -- Recovering a second survivor is refused, because it would create a second
    -- cluster.
    code, out, err = recover(lost[2], { leader, lost[1] })
    assert.same({ 1, "" }, { code, out })
    assert.equal(("luaraft recover: cluster %s answers at %s, and was already "
      .. "recovered from a cluster named spec: join it, or set accept_second "
      .. "to make a second one (exists)\n"):format(new_cluster,
        cluster.addresses[leader]), err)
    cluster:start(lost[2])
    for id, told in pairs { [lost[2]] = "replica.refused_by peer=" .. leader,
      [leader] = "replica.refused peer=" .. lost[2] } do
      cluster:wait("the refusal to be told", function ()
        return cluster:log_of(id):find(told .. " code=wrong_cluster", 1, true)
      end)
    end
    assert.is_nil((cluster:status(lost[2]) or {}).leader_address)
    three_again(leader)
    assert.equal(10, (select(2, client:propose { "set", "key10", 11 })))
    cluster:wait("member 4 to know all three", function ()
      local ok, now = raft.admin(cluster:dir_of(4)):members()
      return ok and #now.members == 3
    end)
  end)

  it("is refused while a supposedly lost member answers", function ()
    local leader = new(3)
    local lost = others_of(leader, 3)
    local code, out, err = recover(leader, lost)
    assert.same({ 1, "" }, { code, out })
    assert.matches("is in use by process %d+: expected a member that was "
      .. "stopped %(locked%)\n$", err)
    stop { leader }
    code, out, err = recover(leader, lost)
    assert.same({ 1, "", ("luaraft recover: member %d answers at %s: it is "
      .. "not lost (exists)\n"):format(lost[1],
        cluster.addresses[lost[1]]) }, { code, out, err })
    stop { lost[1] }
    code, out, err = recover(leader, { lost[1] })
    assert.same({ 1, "", ("luaraft recover: expected the directory of every "
      .. "voter, or its id in the list of lost members, got neither for %d "
      .. "(invalid)\n")
      :format(lost[2]) }, { code, out, err })
    -- Two survivors of three are a majority, so recovery is refused.
    code, out, err = luaraft("recover --dir %s --dir %s --into %s/new "
      .. "--lost %d --accept-loss", cluster:dir_of(leader),
      cluster:dir_of(lost[1]), cluster.dir, lost[2])
    assert.same({ 1, "", "luaraft recover: the given members are a majority, "
      .. "so nothing needs to be recovered: start them, and remove the missing "
      .. "members with luaraft members (invalid)\n" },
      { code, out, err })
    assert.equal(1, (Cluster.sh("test -e " .. cluster.dir .. "/new")))
    assert.equal("", (select(2, Cluster.sh("ls -d " .. cluster.dir
      .. "/*.new* 2> /dev/null || true"))))
  end)

  it("reaches members by host name, as does join", function ()
    local leader = new(3, Cluster.name())
    local lost = others_of(leader, 3)
    local code, out, err = luaraft("join --id 4 --dir %s --to %s",
      cluster:dir_of(4), cluster.addresses[leader])
    assert.same({ 0, "" }, { code, err }, out)
    stop { leader }
    code, out, err = recover(leader, lost)
    assert.same({ 1, "", ("luaraft recover: member %d answers at %s: it is "
      .. "not lost (exists)\n"):format(lost[1],
        cluster.addresses[lost[1]]) }, { code, out, err })
  end)
end)
