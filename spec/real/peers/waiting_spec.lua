-- SPDX-License-Identifier: MIT
--
-- Tests what a host without a log says and refuses.

local Cluster = require "spec.real.cluster"
local Site = require "spec.real.peers.site"
local files = require "raft.internal.member.node.peers.files"
local raft = require "raft"
local web = require "spec.real.http.web"

describe("a host that waits", function ()
  local site

  before_each(function ()
    site = Site.new()
    site.options = { tls = false }
  end)

  after_each(function () site:close() end)

  local function luaraft(format, ...)
    return Cluster.sh("timeout 60 " .. Cluster.COMMAND .. " "
      .. format:format(...))
  end

  it("says for whom, in its log, its status and a trouble", function ()
    assert(site:run(1))
    assert(site:run(2))
    site:traced(1, site:at(3), "member.waiting")
    local status = site:status(1)
    assert.same({ "waiting", 0, {}, "waiting_for_peers", status.waiting_for },
      { status.role, status.id, status.members, status.troubles[1].name,
        status.troubles[1].text })
    assert.is_nil(status.witness)
    assert.matches("^[^;]*" .. site:at(3) .. "[^;]*$", status.waiting_for)
    local code, out = luaraft("status --dir %s", site:dir_of(1))
    assert.equal(0, code, out)
    assert.matches(site:at(1) .. " +%- +waiting", out)
    assert.matches("waits for its peers: .*" .. site:at(3), out)
    assert.matches('raft_up{[^}]*member="' .. site:at(1),
      (select(2, luaraft("metrics --dir %s", site:dir_of(1)))))
    assert.matches(('raft_role{cluster="spec",member="%s",role="waiting"} 1')
      :format(site:at(1)), select(2, site.nodes[1]:metrics()), 1, true)
  end)

  it("says so to an operator who gives its directory", function ()
    local dir = site:dir_of(1)
    assert(site:run(1))
    site:waits(1, site:at(2))
    local code, out = luaraft("members --dir %s", dir)
    assert.equal(1, code, out)
    assert.matches("waits for its peers: .*" .. site:at(2), out)
    site:stop(1)
    assert(raft.core.file_directory(files.path(dir, "room"))) -- as after a kill
    assert.matches(dir .. " (", select(2, luaraft("status --dir %s", dir)), 1,
      true)
  end)

  for way, tag in pairs { dir = "", to = " #all" } do
    it("says so to a backup with --" .. way .. tag, function ()
      local where = way == "dir" and site:dir_of(1) or site:at(1)
      assert(site:run(1))
      site:waits(1, site:at(2))
      local code, out = luaraft("backup %s/saved --%s %s", site.dir, way, where)
      assert.equal(1, code, out)
      assert.matches(where .. " has no log yet, and waits for its peers: ", out,
        1, true)
      assert.matches(site:at(2), out, 1, true)
    end)
  end

  it("is alive, is not ready, and serves nothing else", function ()
    assert(site:run(1))
    site:waits(1, site:at(2))
    assert.equal(200, web.get(site:at(1) .. "/health?live").status)
    assert.matches('"waiting_for":"[^"]*' .. site:at(2),
      web.get(site:at(1) .. "/cluster").body)
    local health = web.get(site:at(1) .. "/health")
    assert.equal(503, health.status)
    assert.matches("has no log yet", health.body)
    assert.same({ error = "not_leader",
      message = require("raft").core.errors.not_leader.text },
      web.get(site:at(1) .. "/health?live&linear").json)
    assert.is_nil(health.body:find(site.host, 1, true))
    assert.is_nil(web.get(site:at(1) .. "/health?linear").body
      :find(site.host, 1, true))
    for _, method in ipairs { "propose", "first_entry", "set_self" } do
      assert.matches("no log yet", (select(2, site:ask(nil, method, { 1 }))))
    end
    assert.equal("denied", select(3, site:ask(nil, "show", { "x", {} })))
  end)

  it("says for whom to a client", function ()
    assert(site:run(1))
    site:waits(1, site:at(2))
    local code, out = luaraft("query --to %s --timeout 1s 1", site:at(1))
    assert.equal(1, code, out)
    assert.matches("waits for its peers: .*" .. site:at(2), out)
  end)

  it("names a list that differs", function ()
    local other = { site:at(1), site:at(3), site:at(2) }
    assert(site:run(1))
    assert(site:run(2))
    assert(site:run(3, { peers = other }))
    site:waits(1, site:at(3) .. " has the peers " .. table.concat(other, ","))
  end)

  it("looks a name up again if a stranger has answered #all", function ()
    local file, moved = site.dir .. "/addresses", Cluster.host() .. ":7102"
    assert(site:run(2))
    assert(site:run(4, { listen = moved }))
    site:waits(2, site:at(1))
    site:waits(4, site:at(1))
    Site.write(file, site.host)
    Cluster.preload(site, "one_name", "SPEC_ADDRESSES=" .. file)
    local code, out = Cluster.sh(([[dir=%s
      %s %s serve raft.kv --dir $dir --peers %s,raft.test:7102,%s --listen %s &
      pid=$!
      hears() {
        for _ in $(seq 100); do
          %s status --dir $dir 2>&1 | grep "answers as $1" && return
          sleep .2
        done
        return 1
      }
      hears %s && echo %s > %s && hears %s
      code=$?; kill $pid; wait; test $code = 0]]):format(site:dir_of(1),
      site.environment, Cluster.COMMAND, site:at(1), site:at(3), site:at(1),
      Cluster.COMMAND, site:at(2), moved:match "[^:]*", file, moved))
    assert.equal(0, code, out)
  end)

  it("says so if it does not know its own address", function ()
    assert(site:run(1, { advertise = "other.test:7101" }))
    site:waits(1, "if that is this host, give it advertise")
  end)

  for reason, options in pairs {
    ["was told not to bootstrap"] = { bootstrap = false },
    ["was given no machine"] = { machine = false },
    ["has the log of a removed member"] = {},
  } do
    it("prevents a bootstrap if it " .. reason .. " #all", function ()
      if not next(options) then
        assert(raft.core.file_directory(site:dir_of(3)))
        assert(files.retire(site:dir_of(3)))
      end
      assert(site:run(1))
      assert(site:run(2))
      assert(site:run(3, options))
      site:waits(1, site:at(3) .. " is empty, but " .. reason)
      site:run_for(1.5)
      assert.is_false(site:has_log(1))
    end)
  end

  it("joins although it must not bootstrap #all", function ()
    site:found()
    site:wipe(1)
    assert(site:run(1, { bootstrap = false }))
    site:await "2 3 4"
  end)

  it("keeps other processes out of its directory", function ()
    local dir = site:dir_of(1)
    assert(site:run(1))
    assert.equal("locked", select(3, raft.node { dir = dir, peers = {
      site:at(4), site:at(5), site:at(6) }, listen = site:at(4) }))
    assert.equal("locked", select(3, raft.init { id = 1, dir = dir,
      members = site.addresses }))
    site:waits(1, site:at(2))
    site:stop(1)
    assert(raft.init { id = 1, dir = dir, members = site.addresses })
  end)

  it("stops if a log is moved into the place of its directory", function ()
    local dir = site:dir_of(3)
    assert(site:run(3))
    assert(raft.init { id = 1, dir = dir .. ".new", members = { site:at(3) } })
    Cluster.sh(("mv %s %s.old && mv %s.new %s"):format(dir, dir, dir, dir))
    assert(site:run(1))
    assert(site:run(2))
    site:wait("an outcome", function ()
      return site:has_log(1) or not site.nodes[3]:step()
    end)
    assert.equal("not_empty", select(3, site.nodes[3]:step()))
    assert.is_false(site:has_log(1))
  end)

  it("opens its room again if that has failed", function ()
    local StatusListener =
      require "raft.internal.member.node.peers.status_listener"
    local room = assert(StatusListener.open { dir = site:dir_of(1),
      name = "spec", peers = site.addresses, listen = site:at(1) })
    finally(function () room:close() end)
    room.server:stop()
    site:wait("its end", function () return room.server:phase() == "ended" end)
    assert(room:show("again", {}))
    assert.equal("again", site:ask(nil, "status").waiting_for)
  end)

  it("forgets the offers of another address", function ()
    local dir = site:dir_of(2)
    assert(site:run(2))
    assert(files.store_offers(dir, site:at(2), { 7, 2 ^ 52 }))
    assert.same({ 7, 2 ^ 52 }, files.offers(dir, site:at(2)))
    assert.same({}, files.offers(dir, site:at(3)))
  end)

  it("does not begin with a wrong machine, or a used port", function ()
    local path = site.dir .. "/wrong.lua"
    Site.write(path, "return { new = function () error 'no state' end }")
    local code, out = luaraft("serve %s --dir %s --peers %s --listen %s", path,
      site:dir_of(1), table.concat(site.addresses, ","), site:at(1))
    assert.equal(2, code, out)
    assert.matches("no state", out)
    assert(site:run(1))
    assert.equal("address_in_use",
      select(3, site:run(2, { listen = site:at(1) })))
    assert(site:run(2))
  end)

  for name, command in pairs {
    serve = Cluster.COMMAND .. " serve raft.kv --dir %s --peers %s --listen %s",
    ["node:run"] = Cluster.COMMAND:match "%S+" .. [[ spec/real/member.lua \
      '{ machine = "raft.kv", dir = "%s", peers = "%s", listen = "%s" }']],
  } do
    it("ends " .. name .. " in good order at a signal #all", function ()
      local code, out = Cluster.sh((command .. [[ 2> %s & pid=$!
        until grep -qs member.waiting %s
        do kill -0 $pid || exit; sleep .1; done
        kill $pid; wait $pid]]):format(site:dir_of(1),
        table.concat(site.addresses, ","), site:at(1), site.dir .. "/log",
        site.dir .. "/log"))
      assert.equal(0, code, out)
      assert.is_nil(raft.core.file_look(files.path(site:dir_of(1), "room")))
    end)
  end
end)
