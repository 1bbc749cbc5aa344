-- SPDX-License-Identifier: MIT
--
-- Tests which methods each client role may call, and that a client loses access
-- when its certificate expires or is revoked.

local Site = require "spec.real.tls.site"
local raft = require "raft"

-- Who may call each method. Any other method is for the role admin only.
local ALLOWED = {
  propose = "write admin", open_session = "write admin",
  close_session = "write admin", query = "read write admin",
  status = "read write admin member", first_entry = "read write admin member",
  backup = "backup admin", backup_read = "backup admin",
  check_read = "read write admin", forget = "write admin",
  cancel_keys = "write admin",
  erasure = "read write admin member",
  set_self = "read write admin member", -- it checks further by itself
  greet = "read write admin member", -- likewise
}

describe("a client with a certificate", function ()
  local site

  lazy_setup(function ()
    site = Site.new(1)
    assert(site:start(1, { machine = site:who() }))
    assert(site:client(site:crt "write"):propose {})
  end)

  lazy_teardown(function () site:close() end)

  it("has its name in entry.client, with and without a session", function ()
    local crt = site:issue("alice@a.example", "write")
    for _, session in ipairs { true, false } do
      assert.same({ true, "alice@a.example" },
        { site:client(crt, { session = session }):propose {} })
    end
  end)

  it("cannot use the session of another name", function ()
    local session = assert(site:ask(site:crt "write", "open_session"))
    local params = { "x", session, 1, 1 }
    assert.equal("write", (site:ask(site:crt "write", "propose", params)))
    local _, _, code = site:ask(site:crt "admin", "propose", params)
    assert.equal("denied", code)
  end)

  it("gets large and small answers whole, many at a time", function ()
    local client, count = site:client(site:crt "read"), 0
    for i, size in ipairs { 1, 16350, 16384, 65536, 1e6, 7, 1e6, 1e6, 1e6, 3 }
    do
      local text = string.char(64 + i):rep(size)
      client:query(text, function (_, answer)
        count = count + (answer == text and 1 or 0)
      end)
    end
    client:run()
    assert.equal(10, count)
  end)

  it("loses its open connection when it is revoked or expires", function ()
    local seconds = 1
    local brief
    -- On a slow computer, the certificate may expire before the first call. In
    -- that case, retry with one that lasts twice as long.
    repeat
      seconds = seconds * 2
      brief = raft.client { site.addresses[1],
        tls = site:issue("brief" .. seconds, "read", seconds .. "s") }
    until brief and brief:query {}
    finally(function () brief:close() end)
    local first = site:bundle("thief", (site:issue("robbed", "write")))
    local thief = site:client(first, { session = false })
    assert(raft.cert.client { tls = site.tls, name = "robbed", renew = true })
    assert(thief:propose {})
    assert(raft.cert.revoke { tls = site.tls, name = "robbed" })
    site:wait("both to be closed", function ()
      return site.logs[1]:find "CN=robbed[^\n]* was revoked"
        and site.logs[1]:find("CN=brief" .. seconds .. "[^\n]* expired")
    end)
    assert.equal("denied", (select(3, brief:query {})))
    assert.equal("denied", (select(3, thief:query {})))
    local last = site:status(1).last
    local _, message, code = thief:propose {}
    -- The member refused the certificate, so the command was certainly not
    -- applied. The code must not be "unknown", although the command was sent.
    assert.equal("denied", code)
    assert.matches("thief/tls.crt: subject CN=robbed,OU=write,O=spec: the other"
      .. " side refuses this certificate: it was revoked", message, 1, true)
    assert.equal("denied", (select(3, site:ask(first, "status"))))
    assert.equal(last, site:status(1).last)
    site:bundle("thief", (site:issue("pardoned", "write")))
    assert.same({ true, "pardoned" }, { thief:propose {} })
  end)

  it("is refused and traced at each call that its role lacks", function ()
    local source, count = Site.read "core/replica/methods.c", 0
    for method in source:gmatch '{ "([%w_]+)", RAFT_RIGHT' do
      count = count + 1
      for _, role in ipairs { "read", "write", "backup", "member", "admin" } do
        local _, message, code = site:ask(
          site:crt(role == "member" and 1 or role), method)
        local is_denied = not (ALLOWED[method] or "admin"):find(role)
        assert.equal(is_denied, code == "denied", method .. " as " .. role)
        if is_denied then
          assert.matches(method .. ": expected the role .* role " .. role,
            message)
          site:traced(1, message)
        end
      end
    end
    assert.is_true(count >= 13)
  end)
end)
