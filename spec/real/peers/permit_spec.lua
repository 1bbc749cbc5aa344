-- SPDX-License-Identifier: MIT
--
-- Tests luaraft bootstrap, and the permit that it gives.

local Cluster = require "spec.real.cluster"
local Site = require "spec.real.peers.site"
local files = require "raft.internal.member.node.peers.files"
local raft = require "raft"
local web = require "spec.real.http.web"

local ADVICE = "run luaraft bootstrap if the cluster is new, or else luaraft"
  .. " restore"

describe("luaraft bootstrap", function ()
  local site

  before_each(function ()
    site = Site.new()
    site.options, site.needs_permit = { tls = false }, true
  end)

  after_each(function () site:close() end)

  -- The hosts run in this process, so they must be stepped meanwhile.
  local function luaraft(format, ...)
    local out, code = site.dir .. "/out", site.dir .. "/code"
    os.remove(code)
    Cluster.sh(("(timeout 60 %s %s > %s 2>&1; echo $? > %s.new; mv %s.new %s)"
      .. " > /dev/null 2>&1 &"):format(Cluster.COMMAND, format:format(...), out,
      code, code, code))
    site:wait("the command", function () return raft.core.file_look(code) end)
    return tonumber(Site.read(code)), Site.read(out)
  end

  local function permit(n)
    local code, out = luaraft("bootstrap --dir %s", site:dir_of(n))
    assert.equal(0, code, out)
  end

  local function assert_refused(reason, code, out)
    assert.equal(1, code, out)
    assert.matches(reason, out, 1, true)
  end

  local function has_permit(n)
    return files.has_permit(site:dir_of(n))
  end

  local function run_all()
    for n = 1, 3 do
      assert(site:run(n))
    end
  end

  local function assert_all_wait()
    for n = 1, 3 do
      site:waits(n, ADVICE)
    end
    site:run_for(2)
    assert.is_false(site:has_log(1))
  end

  it("starts a cluster once, so hosts that lose all disks wait", function ()
    run_all()
    assert_all_wait()
    permit(1)
    site:await "1 2 3"
    assert_refused("(exists)", luaraft("bootstrap --dir %s", site:dir_of(1)))
    for n = 1, 3 do
      site:wipe(n)
    end
    run_all()
    assert_all_wait()
  end)

  it("is named, with the restore, to operators and clients #all", function ()
    assert(site:run(2))
    site:traced(2, ADVICE, "member.waiting")
    for _, words in ipairs { "status", "propose --timeout 1s set x 1",
        "query --timeout 1s get x" } do
      assert.matches(ADVICE,
        (select(2, luaraft("%s --to %s", words, site:at(2)))), 1, true)
    end
    assert.matches(ADVICE,
      web.post(site:at(2) .. "/query", '["get", "x"]').body, 1, true)
    local plain = assert(require "raft.plain" { site:at(2), timeout = "1s" })
    finally(function () plain:close() end)
    assert.matches(ADVICE, (select(2, plain:query { "get", "x" })), 1, true)
  end)

  it("may run twice, and before the hosts, which may restart #all", function ()
    permit(1)
    permit(1)
    assert(site:run(1))
    assert(site:run(2))
    permit(1)
    site:wait("no advice", function ()
      return not site:status(2).waiting_for:find(ADVICE, 1, true)
        and site:status(2).founding.offer
    end)
    site:stop(1)
    assert(site:run(1))
    assert(site:run(3))
    site:await "1 2 3"
  end)

  it("permits a host that was killed while it waited #all", function ()
    local room = files.path(site:dir_of(1), "room")
    local _, pid = Cluster.sh(("%s serve raft.kv --dir %s --peers %s --listen"
      .. " %s > /dev/null 2>&1 & echo $!"):format(Cluster.COMMAND,
      site:dir_of(1), table.concat(site.addresses, ",", 1, 3), site:at(1)))
    local has_started = pcall(site.wait, site, "the host", function ()
      return luaraft("status --dir %s", room) == 0
    end)
    Cluster.sh("kill -9 " .. tonumber(pid))
    assert.is_true(has_started)
    permit(1)
    assert.is_true(has_permit(1))
  end)

  it("refuses a --dir that is no host's #all", function ()
    assert_refused("check --dir", luaraft("bootstrap --dir %s", site.dir))
    assert_refused("expected a directory that this user can read",
      luaraft("bootstrap --dir %s/out", site.dir))
  end)

  it("leaves no permit beside a log that has run #all", function ()
    permit(1)
    assert(raft.init { id = 1, dir = site:dir_of(1), name = "spec",
      members = site.addresses }) -- as after a kill right after the bootstrap
    assert.is_true(has_permit(1))
    assert(site:run(1))
    assert.is_false(has_permit(1))
  end)

  it("refuses a host that is not the first #all", function ()
    local reason = "expected the first host of --peers, " .. site:at(1)
    permit(2) -- an empty directory does not show whose it is
    run_all()
    site:traced(2, reason, "member.permit_erased")
    assert_refused(reason, luaraft("bootstrap --dir %s", site:dir_of(2)))
    assert.is_false(has_permit(2))
    assert_all_wait()
  end)

  it("refuses a cluster that has only lost its majority #all", function ()
    permit(1)
    site:found()
    site:wipe(1)
    site:wipe(2)
    permit(1)
    assert(site:run(1))
    site:traced(1, site:at(3) .. " has a log", "member.permit_erased")
    assert_refused(site:at(3) .. " has a log, so a cluster exists (exists)",
      luaraft("bootstrap --dir %s", site:dir_of(1)))
    assert.is_false(has_permit(1))
  end)

  it("refuses while a member on an unlisted host asks #all", function ()
    assert(raft.init { id = 1, dir = site:dir_of(4), name = "spec",
      members = { site:at(4), site:at(5), site:at(6) } })
    assert(site:run(4))
    assert(site:run(1))
    site:wait("a veto", function ()
      return (site:status(1).founding or {}).veto
    end)
    assert_refused(site:at(4) .. " has a log",
      luaraft("bootstrap --dir %s", site:dir_of(1)))
  end)

  for reason, options in pairs {
    ["was told not to bootstrap"] = { bootstrap = false },
    ["holds features"] = { hold_features = true },
  } do
    it("refuses if a host " .. reason .. " #all", function ()
      assert(site:run(3, options))
      site:waits(3, reason)
      assert(site:run(2))
      assert(site:run(1))
      assert_refused(site:at(3) .. " " .. reason,
        luaraft("bootstrap --dir %s", site:dir_of(1)))
      assert.is_false(has_permit(1))
    end)
  end

  it("is not needed to replace a disk, also with held features #all",
  function ()
    permit(1)
    site:found()
    site:wipe(1)
    assert(site:run(1, { hold_features = true }))
    site:await "2 3 4"
  end)

  it("finds the first host through --to, and needs the role admin", function ()
    site.options = {}
    local function as(role)
      raft.cert.client { tls = site.tls, name = role, role = role }
      return luaraft("bootstrap --to %s --tls %s/client-%s.crt", site:at(3),
        site.tls, role)
    end
    run_all()
    assert_refused("(denied)", as "write")
    assert_all_wait()
    assert.same({ 0, ('{"address":"%s"}\n'):format(site:at(1)) },
      { as "admin" })
    site:await "1 2 3"
    assert_refused("(exists)", as "admin")
  end)

  it("refuses --to without TLS, and gives up on absent hosts #all", function ()
    assert_refused("(unreachable)",
      luaraft("bootstrap --to %s --timeout 300ms", site:at(1)))
    assert(site:run(1))
    assert_refused("(denied)", luaraft("bootstrap --to %s", site:at(1)))
    site:run_for(1)
    assert.is_false(has_permit(1))
  end)

  it("leaves the directories that root makes to the host's user", function ()
    if Cluster.sh("chown 4242 " .. site.dir) ~= 0 then
      pending "chown needs root"
      return
    end
    permit(1)
    assert.same({ 0, "" }, { Cluster.sh(("find %s -type d ! -uid 4242")
      :format(site:dir_of(1))) })
  end)
end)
