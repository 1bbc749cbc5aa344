-- SPDX-License-Identifier: MIT
--
-- Tests hosts that have several certificates (core/uv/tls/unused.h), and the
-- procedures of docs/secure.md in which the names of the files change.

local Cluster = require "spec.real.cluster"
local Site = require "spec.real.peers.site"
local identity = require "raft.internal.member.node.peers.identity"
local raft = require "raft"

local it_as_root = select(2, Cluster.sh "id -u") == "0\n" and it or pending

describe("a host with several certificates", function ()
  local site, issued

  before_each(function () site, issued = Site.new(), 0 end)
  after_each(function () site:close() end)

  -- Each certificate lasts longer, so it is newer even within one second.
  local function issue(id, given)
    given, issued = given or {}, issued + 1
    given.tls, given.id = given.tls or site.tls, id
    given.any_id, given.valid = given.any_id ~= false, 365 + issued .. "d"
    assert(raft.cert.member(given))
  end

  local function sh(format, ...)
    local code, out = site:sh(format:format(...))
    assert.equal(0, code, out)
  end

  local function unused(n)
    for _, trouble in ipairs(site:status(n).troubles) do
      if trouble.name == "certificate_unused" then
        assert.same({ "warning" }, { trouble.severity, trouble.code })
        return trouble.text
      end
    end
  end

  local function await_warning(n, pattern)
    site:wait(pattern, function () return (unused(n) or ""):find(pattern) end)
  end

  local function run_alone(given)
    assert(raft.init { id = 1, dir = site:dir_of(1), members = { site:at(1) },
      name = "spec" })
    if given then
      assert(site:start(1, given))
    else
      assert(site:run(1))
    end
  end

  local function new_authority(name)
    local tls = site.dir .. "/new"
    assert(raft.cert.authority { tls = tls, name = name or "spec" })
    return tls
  end

  it("keeps one that names it, until that is revoked #all", function ()
    issue(2, { hosts = site.host })
    issue(3, { hosts = "other.test" })
    run_alone()
    await_warning(1, "member%-3.crt is not in use: it does not name 127")
    site:wait("a line in the log", function ()
      return site.logs[1]:find "the newer member%-3.crt"
    end)
    site:traced(1, "/member-2.crt", "member.address")
    site:stop(1)
    assert(raft.cert.revoke { tls = site.tls, name = "2" })
    assert(site:run(1))
    site:traced(1, "/member-3.crt", "member.address")
  end)

  it("keeps one that names it over the first by name #all", function ()
    local new = new_authority()
    issue(2, { hosts = site.host })
    issue(1, { tls = new, hosts = "other.test" })
    sh("cat %s/ca.crt >> ca.crt; cp %s/member-1.* .", new, new)
    run_alone()
    site:traced(1, "/member-2.crt", "member.address")
  end)

  it("takes no newer one of another issuer for its name #all", function ()
    local new = new_authority()
    local function chosen()
      return identity.certificate(site.tls, "db.test"):match "(%d)%.crt$"
    end
    issue(2, { tls = new, hosts = "db.test" })
    sh("cat %s/ca.crt >> ca.crt; cp %s/member-2.* .", new, new)
    assert.equal("1", chosen())
    issue(3, { hosts = "db.test" })
    issue(4)
    assert.equal("3", chosen())
  end)

  it("says why it does not use one that appears", function ()
    local new = new_authority "shop"
    run_alone()
    issue(5, { tls = new })
    sh("cp %s/member-5.* .", new)
    await_warning(1, "newer member%-5.crt .* signed by a CA in ca.crt")
    sh("cat %s/ca.crt >> ca.crt", new)
    await_warning(1, "newer member%-5.crt .* of cluster shop")
    issue(4, { any_id = false })
    await_warning(1, "newer member%-4.crt .* not for any id")
    issue(3)
    sh "rm member-3.key"
    await_warning(1, "newer member%-3.crt .*member%-3.key: expected a readable")
    sh "echo > member-2.crt"
    await_warning(1, "cannot tell whether member%-2.crt is newer")
    assert(site:client_of(1):propose { "set", "x", 1 })
    sh("curl --fail -sk --noproxy '*' https://%s/health", site:at(1))
    sh("cp %s tls.crt", (site:issue("ann", "read", "900d"))) -- never counts
    sh "rm member-[2-5].crt"
    site:wait("its end", function () return not unused(1) end)
  end)

  it("looks only at its own files without the option peers", function ()
    run_alone {}
    issue(2, { any_id = false })
    local new = new_authority()
    issue(1, { tls = new, any_id = false })
    sh("cat %s/ca.crt >> ca.crt; cp %s/member-1.key tls.key", new, new)
    sh("cp %s/member-1.crt tls.crt", new)
    await_warning(1, "newer tls.crt is not in use: it has another issuer")
    sh "mv tls.crt member-1.crt"
    await_warning(1, "newer member%-1.crt .* got another key")
    sh "mv tls.key member-1.key"
    site:wait("its end", function () return not unused(1) end)
  end)

  it("counts an earlier one as newer once its own is gone", function ()
    local new = new_authority()
    issue(3, { tls = new })
    issue(2)
    sh("cat %s/ca.crt >> ca.crt; rm member-1.*", new)
    run_alone()
    sh("cp %s/member-3.crt member-2.crt", new)
    await_warning(1, "newer member%-2.crt .* got another key")
    sh("cp %s/member-3.* .; rm member-2.*", new)
    await_warning(1, "newer member%-3.crt .* another issuer")
  end)

  it("follows the manual to a new key, and then to a new CA", function ()
    local host, client = site.dir .. "/host", site.dir .. "/client"
    local function restart_all()
      for n = 1, 3 do
        site:stop(n)
        assert(site:run(n))
        site:await "1 2 3"
      end
    end
    -- A new client needs new handshakes with all members.
    local function check(value)
      local caller = site:client(client)
      assert(caller:propose { "set", "x", value })
      for n = 1, 3 do
        assert(caller:status(site:at(n)))
        assert.is_nil(unused(n))
      end
    end
    site:issue("ann", "admin")
    sh("mkdir %s %s; cp ca.crt member-1.* %s; cp ca.crt client-ann.* %s", host,
      client, host, client)
    site.options = { tls = host }
    site:found()

    issue(2)
    sh("cp member-2.* %s", host)
    await_warning(1, "member%-2.crt .* another file was chosen at the start")
    sh("rm %s/member-1.*", host)
    restart_all()
    assert(raft.cert.revoke { tls = site.tls, name = "1" })
    sh("cp revoked.crl %s; cp revoked.crl %s", host, client)
    check(2)

    local new = new_authority()
    issue(1, { tls = new })
    assert(raft.cert.client { tls = new, name = "ann", role = "admin" })
    sh("cat %s/ca.crt | tee -a %s/ca.crt >> %s/ca.crt", new, host, client)
    sh("cp %s/member-1.* %s; cp %s/client-ann.* %s", new, host, new, client)
    for n = 1, 3 do
      await_warning(n, "newer member%-1.crt .* another issuer")
    end
    sh("rm %s/member-2.*", host)
    restart_all()
    check(3)
    for _, dir in ipairs { host, client } do
      sh("cp %s/ca.crt %s; rm %s/revoked.crl", new, dir, dir)
    end
    check(4)
  end)

  it("tells both sides who lacks the other's CA", function ()
    local new = new_authority()
    assert(raft.cert.client { tls = new, name = "ann", role = "read" })
    run_alone()
    assert.is_nil(site:ask(new, "status"))
    site:traced(1, "this member's certificate: it was signed by another CA")
    sh("cat ca.crt >> %s/ca.crt", new)
    assert.matches("client%-ann.crt: .* the other side refuses this",
      (select(2, site:ask(new, "status"))))
  end)

  it_as_root("names the owner of a directory that it cannot open", function ()
    local dir = site:dir_of(1)
    assert(raft.init { id = 1, dir = dir, members = { site:at(1) } })
    local function refusal()
      local code, out = Cluster.sh(("setpriv --bounding-set=-all"
        .. " --inh-caps=-all %s serve raft.kv --dir %s"):format(Cluster.COMMAND,
        dir))
      assert.equal(1, code)
      return out
    end
    for _, path in ipairs { dir .. "/log-0000000001", dir } do
      sh("chown -R 0 %s; chown 65534 %s", dir, path)
      assert.matches("owner is uid 65534, but this process has uid 0: run it",
        refusal())
    end
    sh("chown 0 %s; chmod 0 %s", dir, dir)
    assert.matches("permission denied (denied)", refusal(), 1, true)
  end)
end)
