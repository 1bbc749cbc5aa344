-- SPDX-License-Identifier: MIT
--
-- The name in a client's certificate: one that a member has, and one that
-- changes while the client runs.

local Site = require "spec.real.tls.site"
local raft = require "raft"
local web = require "spec.real.http.web"

describe("a client that is named like a member", function()
  local site

  before_each(function() site = Site.new(1) end)
  after_each(function() site:close() end)

  local function named(name)
    return site:openssl("n" .. name,
      { "subjectAltName=URI:urn:luaraft:spec:write:" .. name })
  end

  it("is refused, and other numbers keep their names", function()
    assert(site:start(1, { machine = site:who() }))
    local crt = named "1"
    local _, message, code = site:client(crt):propose { "who" }
    assert.equal("denied", code)
    assert.matches("a client's name that no member has, got 1", message)
    for _, name in ipairs { "2", "01" } do
      assert.same({ true, name }, { site:client(named(name)):propose { "a" } })
    end
    local function status_of(path)
      return web.get("https://" .. site.addresses[1] .. path, "-k", "--cert",
        crt, "--key", (crt:gsub("crt$", "key"))).status
    end
    assert.same({ 403, 200 }, { status_of "/status", status_of "/health?live" })
  end)

  it("is refused if a certificate for any id has that name", function()
    assert(raft.cert.member { tls = site.tls, id = 9, any_id = true })
    assert(site:start(1, { tls = site:crt(9), accept_any_id = true }))
    assert.equal("denied",
      select(3, site:client(named "9"):propose { "set", "x", 1 }))
  end)
end)

for _, module in ipairs { "raft.client", "raft.plain" } do
  describe(module .. " whose certificate gets a new name", function()
    local site

    before_each(function() site = Site.new(1) end)
    after_each(function() site:close() end)

    local function replace_certificate(name, role)
      local crt, own = site:issue(name, role), site.dir .. "/own/tls."
      Site.write(own .. "crt", Site.read(crt))
      Site.write(own .. "key", Site.read((crt:gsub("crt$", "key"))))
      site:stop(1)
      assert(site:start(1, { machine = site:who() }))
    end

    it("opens a new session, if its role allows that", function()
      assert(site:start(1, { machine = site:who() }))
      local client = assert(require(module) { site.addresses[1],
        tls = site:bundle("own", (site:issue("old", "write"))),
        timeout = "60s" })
      finally(function() client:close() end)
      assert.same({ true, "old" }, { client:propose { "who" } })
      replace_certificate("new", "write")
      assert(client:query { "connects again" })
      assert.same({ true, "new" }, { client:propose { "who" } })
      replace_certificate("reader", "read")
      assert(client:query { "connects again" })
      assert.equal("denied", select(3, client:propose { "who" }))
    end)
  end)
end
