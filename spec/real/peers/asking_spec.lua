-- SPDX-License-Identifier: MIT
--
-- Tests what a member does about listed hosts that are not in its
-- configuration (node/peers/asking.lua).

local Cluster = require "spec.real.cluster"
local Job = require "raft.internal.member.node.membership.job"
local Site = require "spec.real.peers.site"
local raft = require "raft"

describe("a member with the option peers", function ()
  local site, asked
  local ask = Job.ask

  before_each(function ()
    site, asked = Site.new(), {}
    function Job:ask(at, method, ...)
      if method == "greet" then
        asked[at] = (asked[at] or 0) + 1
      end
      return ask(self, at, method, ...)
    end
  end)

  after_each(function ()
    Job.ask = ask
    site:close()
  end)

  -- Starts host n as the only member of a new cluster, in which x is n.
  local function run_alone(n, more)
    assert(raft.init { id = 1, dir = site:dir_of(n), members = { site:at(n) },
      name = more and more.name or "spec" })
    assert(site:run(n, more))
    assert(site:client_of(n):propose { "set", "x", n })
  end

  local function trouble_of(n, name)
    for _, trouble in ipairs(site:status(n).troubles) do
      if trouble.name == name then
        return trouble
      end
    end
  end

  local function await_greetings(n, count)
    local wanted = site:status(n).greetings_dropped + count
    site:wait("greetings", function ()
      return site:has_log(n) or site:status(n).greetings_dropped >= wanted
    end)
  end

  local function status_of(...)
    local addresses = {}
    for i, n in ipairs { ... } do
      addresses[i] = site:at(n)
    end
    local code, out = Cluster.sh(("%s status --to %s"):format(Cluster.COMMAND,
      table.concat(addresses, ",")))
    assert.equal(0, code, out)
    return out
  end

  it("is joined by empty hosts that do not list it #all", function ()
    site.options = { quiet = "3s" }
    run_alone(4)
    for n = 1, 3 do
      assert(site:run(n))
    end
    site:await "1 2 3 4"
    for n = 1, 3 do
      assert.equal(site:status(4).cluster, site:status(n).cluster)
    end
    site:wait("the end of asking", function ()
      for _, node in pairs(site.nodes) do
        if next(node.asking.jobs) then
          return false
        end
      end
      return true
    end)
  end)

  it("asks nobody while all listed hosts are members #all", function ()
    site:found()
    site:stop(3)
    site:run_for(1.5)
    assert.same({}, asked)
    assert.is_nil(site:status(1).list_mismatch)
  end)

  it("captures no empty host while a listed one is silent #all", function ()
    run_alone(4)
    assert(site:run(1))
    assert(site:run(2))
    await_greetings(1, 5)
    assert.is_false(site:has_log(1) or site:has_log(2))
    assert.same({}, site:status(4).troubles)
    assert.is_nil(site:status(4).list_mismatch)
  end)

  it("keeps hosts of another name from a bootstrap, and out #all", function ()
    site.options = { tls = false, quiet = "3s" }
    run_alone(4, { name = "copy" })
    for n = 1, 3 do
      assert(site:run(n))
    end
    site:waits(1, site:at(4) .. " belongs to the cluster copy")
    await_greetings(1, 10)
    assert.is_false(site:has_log(1))
  end)

  it("reports a listed host of another cluster, and serves on #all", function ()
    site.options = { tls = false }
    run_alone(1)
    run_alone(2)
    for n = 1, 2 do
      local trouble = site:wait("a trouble", function ()
        return trouble_of(n, "other_cluster")
      end)
      assert.matches(site:at(3 - n), trouble.text, 1, true)
      assert.is_nil(trouble.code)
      site:traced(n, site:at(3 - n), "member.other_cluster")
      assert.equal(n, select(2, site:client_of(n):query { "get", "x" }))
    end
    assert.matches(("different clusters: %s at %s; %s at %s"):format(
      site:status(1).cluster, site:at(1), site:status(2).cluster, site:at(2)),
      status_of(1, 2), 1, true)
    assert(site:run(3, { name = "other" }))
    assert.is_nil(status_of(1, 3):find "different clusters")
    site:stop(2)
    site:wait("its end", function ()
      return not trouble_of(1, "other_cluster")
    end)
  end)

  it("reports a host of another cluster only once #all", function ()
    site.options = { tls = false }
    run_alone(1)
    run_alone(2)
    site:wait("a trouble", function ()
      return trouble_of(1, "other_cluster")
    end)
    local wanted = asked[site:at(2)] + 3
    site:wait("more requests", function ()
      return asked[site:at(2)] >= wanted
    end)
    assert.equal(1, select(2, site.logs[1]:gsub("member%.other_cluster", "")))
  end)

  it("keeps asking a host that refuses it, and says so once #all", function ()
    local other = site.tls .. "-other"
    assert(raft.cert.authority { tls = other, name = "spec" })
    assert(raft.cert.member { tls = other, id = 1, any_id = true })
    assert(site:run(1, { tls = other }))
    run_alone(4)
    site:traced(4, site:at(1), "member.cannot_ask")
    local wanted = asked[site:at(1)] + 3
    site:wait("more requests", function ()
      return asked[site:at(1)] >= wanted
    end)
    assert.is_nil(site.logs[4]:find "member%.cannot_ask") -- after the first one
  end)

  it("asks without other events, and disconnects at its end #all", function ()
    run_alone(4)
    local node = site.nodes[4]
    site:wait("the end of its start", function () return not node.jobs[1] end)
    local job = node.asking.jobs[site:at(1)]
    site:wait("a client", function () return next(job.clients) end)
    job.due = 0
    assert.equal(0, node:timeout())
    site:stop(4)
    assert.same({}, job.clients)
  end)

  it("shows a mismatch at once, and warns after ten minutes #all", function ()
    site.options = { tls = false }
    site:found()
    site:stop(3)
    assert(site:run(3, { peers = { site:at(3), site:at(5), site:at(6) } }))
    site:wait("a mismatch", function () return site:status(3).list_mismatch end)
    assert.matches("list mismatch on member 3: no other member", status_of(3))
    assert.is_nil(trouble_of(3, "list_mismatch"))
    local asking = site.nodes[3].asking
    asking.mismatch_since = asking.mismatch_since - 600e6
    local trouble = site:wait("a trouble", function ()
      return trouble_of(3, "list_mismatch")
    end)
    assert.same({ "warning" }, { trouble.severity, trouble.code })
  end)

  it("shows a name that its log does not have as a mismatch #all", function ()
    site.options = { tls = false }
    run_alone(1, { name = "shop" })
    site:stop(1)
    assert(site:run(1))
    site:wait("a mismatch", function () return site:status(1).list_mismatch end)
    assert.matches("list mismatch on member 1: [^\n]* %-%-name shop\n",
      status_of(1))
  end)

  it("is named by a status that has not asked it #all", function ()
    site.options = { tls = false }
    site:found()
    assert.is_nil(status_of(1, 2, 3):find "not asked")
    assert(site:run(4))
    site:await "1 2 3 4"
    site:stop(3)
    assert.matches(("\nvoters that were not asked: 4 at %s\n"):format(
      site:at(4)), status_of(1, 2, 3), 1, true)
  end)

  it("logs a caller of another cluster only once #all", function ()
    local drill = site.tls .. "-drill"
    assert(raft.cert.authority { tls = drill, from = site.tls, name = "drill" })
    assert(raft.cert.member { tls = drill, id = 1, any_id = true })
    run_alone(1)
    run_alone(4, { name = "drill", tls = drill })
    site:traced(1, "the caller may belong to another cluster")
    -- Another denial in between ends the suppression of equal lines.
    assert.is_nil(site:ask(nil, "status"))
    local wanted = site:status(1).denied + 3
    site:wait("more denials", function ()
      return site:status(1).denied >= wanted
    end)
    assert.is_nil(site.logs[1]:find "the caller may belong")
  end)

  it("says that the others may be the new cluster #all", function ()
    site:found()
    for n = 1, 3 do
      site:stop(n)
    end
    Cluster.sh(("mv %s %s && rm -r %s %s"):format(site:dir_of(1),
      site:dir_of(9), site:dir_of(2), site:dir_of(3)))
    site:found()
    site:stop(1)
    assert(site:run(1, { dir = site:dir_of(9) }))
    local code, message = site:fate(1)
    assert.equal("wrong_cluster", code)
    assert.matches("may have bootstrapped a new cluster.* your data$", message)
  end)

  it("is the only kind of caller that may greet a waiting host", function ()
    assert(raft.cert.member { tls = site.tls, id = 7 })
    assert(raft.cert.client { tls = site.tls, name = "ann", role = "admin" })
    assert(site:run(1))
    local function greet(file, ...)
      return select(3,
        require("raft.internal.member.admin.request").at(site:at(1),
        site.tls .. "/" .. file, "greet", { ... }, Cluster.WAIT * 1e6))
    end
    assert.equal("denied", greet("member-7.crt", site:at(4)))
    assert.equal("denied", greet("client-ann.crt", site:at(4)))
    assert.equal("malformed", greet("member-1.crt", 4))
    assert.equal(0, site:status(1).greetings_dropped)
    assert.is_nil(greet("member-1.crt", "no address"))
    site:waits(1, site:at(2))
    assert.equal(1, site:status(1).greetings_dropped)
  end)
end)
