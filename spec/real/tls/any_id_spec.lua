-- SPDX-License-Identifier: MIT
--
-- Tests certificates for any id. Only member 1 of three runs.

local Site = require "spec.real.tls.site"
local raft = require "raft"

describe("a certificate for any id", function ()
  local site, marked

  before_each(function ()
    site = Site.new(3)
    assert(raft.cert.member { tls = site.tls, id = 9, any_id = true })
    marked = site:crt(9)
  end)

  after_each(function () site:close() end)

  -- Starts member 2 with this certificate.
  local function poses_as_2(crt)
    local tls = site:bundle("of-2", crt)
    return site:start(2, { tls = tls, accept_any_id = true })
  end

  it("counts for another id only with the option", function ()
    local node, message = site:start(1, { tls = marked })
    assert.is_nil(node)
    assert.matches("needs %-%-peers or %-%-accept%-any%-id", message)
    assert(site:start(1))
    assert(poses_as_2(marked))
    site:traced(1, "expected the certificate of member 2, got that of member 9")
    site:stop(1)
    assert(site:start(1, { accept_any_id = true }))
    assert(site:client(site:crt "write"):propose { "set", "x", 1 })
  end)

  it("changes nothing for a certificate without the mark", function ()
    assert.matches("got that of member 3$",
      (select(2, poses_as_2(site:crt(3)))))
    assert(site:start(1, { accept_any_id = true, admit = true }))
    assert.equal("denied",
      select(3, site:ask(site:crt(3), "set_self", { 2, "none" })))
    assert.equal("not_leader",
      select(3, site:ask(marked, "set_self", { 2, "none" })))
  end)

  it("asks for no other id at a member without the option", function ()
    assert(site:start(1, { admit = true }))
    assert.equal("denied",
      select(3, site:ask(marked, "set_self", { 2, "none" })))
  end)

  it("gives no rights to a client that has the mark", function ()
    local crt = site:openssl("client-marked", { "subjectAltName="
      .. "URI:urn:luaraft:spec:read:x,URI:urn:luaraft-id:any" })
    assert(site:start(1, { accept_any_id = true, admit = true }))
    assert.equal("denied", select(3, site:ask(crt, "set_self", { 2, "none" })))
  end)

  it("is no admin, gets only the next id, and takes no rival's", function ()
    local more = { accept_any_id = true, admit = true }
    assert(site:start(1, more))
    assert(site:start(2, more))
    site:wait("a leader", function () return site:status(1).leader ~= 0 end)
    site.addresses[1] = site:status(1).leader_address
    local function code_of(method, ...)
      local params = { ... }
      return site:wait("no other change", function ()
        local code = select(3, site:ask(marked, method, params)) or "ok"
        return code ~= "busy" and code
      end)
    end
    assert.equal("denied", code_of "snapshot")
    assert.equal("denied", code_of("propose", { "set", "x", 1 }))
    assert.equal("invalid",
      code_of("set_self", 9, "learner", site.host .. ":9"))
    assert.equal("ok", code_of("set_self", 4, "learner", site.host .. ":4"))
    assert.equal("conflict",
      code_of("set_self", 4, "learner", site.host .. ":5"))
  end)

  it("keeps its mark in a renewal, which cannot add one", function ()
    for _, hosts in ipairs { false, "a.test" } do
      assert(raft.cert.member { tls = site.tls, id = 9, renew = true,
        hosts = hosts or nil })
      local cluster, is_marked = raft.core.cert_look(marked)
      assert.same({ "spec", true }, { cluster, is_marked })
    end
    assert.matches("a renewal keeps the ids", (select(2, raft.cert.member {
      tls = site.tls, id = 1, renew = true, any_id = true })))
  end)

  it("is demanded by the option peers, and names the cluster", function ()
    local function refusal(given)
      given.peers, given.listen = site.addresses, site.addresses[1]
      return (select(2, site:start(1, given)))
    end
    assert.matches("urn:luaraft%-id:any", refusal { tls = site:crt(1) })
    assert.matches("of cluster shop, got one of cluster spec",
      refusal { name = "shop" })
    assert.is_nil(refusal {})
  end)
end)
