-- SPDX-License-Identifier: MIT
--
-- list.lua - what all four clients must do alike. cases_spec.lua runs it.
--
-- A case is a title, steps, and these fields:
--
--   to       the servers whose addresses the client gets (servers.lua)
--   name     in place of 'to': the servers to which one host name resolves
--   member   the TLS folder of the server "secure", the default of 'to'
--   front    the TLS folder of the server "front"
--   client   the client's TLS folder
--   timeout  of each call, in seconds
--
-- A folder names files of certificates.lua: the certificate, 'ca' and 'lists'.
-- A step is one of these:
--
--   a call      an order of drivers.lua. 'gives' is its result or error code
--   folders     new ones for 'client' or 'member'; the member then restarts
--   a string    a method of servers.lua
--   a command   which another client sends to the server 'at'
--
-- A call's 'meanwhile' lists steps that happen while the call is in flight.
-- A call's 'but' permits a difference: { CLIENT = { what it gives, why } }.

local function add(gives, but)
  return { propose = { "add", "$own", 1 }, gives = gives, but = but }
end

local function add_with_key(gives, amount)
  return { propose = { "add", "$own", amount or 1 }, key = "$own",
    gives = gives }
end

local function get(gives, read)
  return { query = { "get", "$own" }, read = read, gives = gives }
end

local function set(at, value)
  return { at = at, command = { "set", "followed", value } }
end

local function follow(gives)
  return { follow = { "get", "followed" }, gives = gives }
end

local function changes_to(gives, ...)
  return { next = true, gives = gives, meanwhile = { ... } }
end

local function app(ca, lists)
  return { "old/client-app", ca = ca, lists = lists }
end

local MEMBER = { "old/member-1", ca = "old/ca", lists = "old/intern" }
local APP = app("old/ca", "old/intern")
local INTERN = { "old/client-intern", ca = "old/ca" }
local BOTH = "old/ca new/ca"
local NEW_MEMBER = { "new/member-1", ca = BOTH, lists = "old/intern" }
local PKI_MEMBER = { "issuer-member", ca = "root old/ca" }
local HIDDEN = { "hidden's follower" }
local DENIED = add "denied"
-- Over HTTP, a silent member costs a third of the timeout.
local SHORT = 4

local list = {
  -- ---- addresses ----
  { "passes a closed and a silent address", timeout = SHORT,
    to = { "closed", "silent", "leader" }, add(1), get(1) },
  { "passes a member without a leader", to = { "leaderless", "leader" },
    add(1), get(1, "follower") },
  { "passes a name's closed address", name = { "closed", "leader" }, add(1) },
  { "passes a name's silent address", timeout = SHORT,
    name = { "silent", "leader" }, add(1), get(1) },
  { "passes a name's address that is silent in a handshake", timeout = SHORT,
    name = { "silent", "secure" }, member = MEMBER, client = APP, add(1) },
  { "passes a name's member without a leader", timeout = SHORT,
    name = { "leaderless", "leader" }, add(1) },
  -- The two servers have states of their own, so the count begins again.
  { "leaves a name's member that falls silent", timeout = SHORT,
    name = { "single", "leader" }, add_with_key(1), add(2), "freeze",
    add_with_key(1), get(1) },
  { "knows that nothing was applied if no member is reached", timeout = 0.3,
    to = { "closed" }, add "unreachable" },
  { "knows that nothing was applied without a leader", timeout = 0.5,
    to = { "leaderless" }, add "not_leader" },

  -- ---- redirects ----
  { "follows a redirect to an address that it was not given",
    to = { "follower" }, add(1), get(1), get(1, "follower") },
  { "follows the leadership there and back", to = { "leader" },
    add(1), "transfer", add(2), "transfer", get(2), add(3) },
  { "avoids another cluster at a former leader's address", to = { "host" },
    "guest_leads", add(1), "guest_leaves", "stranger_moves_in",
    get(1), add(2) },

  -- ---- a leader out of reach ----
  { "is served by a follower if the leader refuses connections", to = HIDDEN,
    add(1), get(1), get(1, "lease"), get(1, "follower"), add_with_key(2),
    add_with_key(2), set("hidden", 1), follow(1),
    changes_to(2, set("hidden", 2)) },
  { "is served by a follower if the leader drops packets", to = HIDDEN,
    timeout = SHORT, "named_drops_packets", add(1), get(1) },
  { "is served by a follower if another cluster is at the leader's address",
    to = HIDDEN, "named_is_stranger", add(1), { at = "hidden",
      command = { "set", "whose", "ours" } },
    { query = { "get", "whose" }, gives = "ours" } },

  -- ---- sessions, keys, restore ----
  { "applies a key once, also at the next leader", to = { "leader" },
    add_with_key(1), "transfer", add_with_key(1), add_with_key("conflict", 2),
    get(1) },
  { "goes on after its session or series has expired", to = { "forgetful" },
    add(1), "outlast_expiry", add(2), "outlast_expiry", add(3), get(3) },
  { "applies an expired key again", to = { "forgetful" },
    add_with_key(1), "outlast_expiry", add_with_key(2) },
  { "goes on after a restore, with the keys of the backup", to = { "single" },
    add_with_key(1), add(2), "backup", add(3), "restore", get(2),
    add_with_key(1), add(3), get(3) },
  { "sends a command first after a restore", to = { "single" },
    add(1), "backup", "restore", add(2),
    { propose = { "add", "$own again", 1 }, gives = 1 } },

  -- ---- followed queries ----
  { "follows only changed answers, also nil and false", to = { "guarded" },
    set("guarded", nil), follow "nothing", changes_to(1, set("guarded", 1)),
    changes_to(false, set("guarded", 1), set("guarded", false)),
    changes_to("nothing", set("guarded", nil)) },
  { "follows on to the latest answer, at a follower", to = { "follower" },
    set("leader", 1), follow(1), set("leader", 2), set("leader", 3),
    changes_to(3), changes_to(4, "transfer", set("leader", 4)) },
  { "follows a query while leaders are killed",
    to = { "trio", "trio 2", "trio 3" }, set("trio", 1), follow(1),
    changes_to(2, "kill_leader", set("trio", 2)), "restart_killed",
    changes_to(3, "kill_leader", set("trio", 3)), "restart_killed" },
  { "follows a query into a restored cluster", to = { "single" },
    set("single", 1), "backup", set("single", 2), follow(2),
    changes_to(1, "restore"), changes_to(3, set("single", 3)) },
  { "follows a query until the right is withdrawn", to = { "guarded" },
    set("guarded", 1), follow(1),
    changes_to("denied", set("guarded", "secret")) },
  { "follows a query as a reader, with TLS", member = MEMBER,
    client = { "old/client-reader", ca = "old/ca" }, follow "nothing" },
  { "follows no query once it is revoked", member = MEMBER, client = INTERN,
    follow "denied" },

  -- ---- folders of luaraft cert ----
  { "connects without a list", member = MEMBER, client = app "old/ca", add(1) },
  { "connects with a list", member = MEMBER, client = APP, add(1) },
  { "connects with a list past its nextUpdate", member = MEMBER,
    client = app("old/ca", "old/stale-none"), add(1) },
  { "is denied what its role lacks", member = MEMBER,
    client = { "old/client-reader", ca = "old/ca" }, DENIED },
  -- The member's alert races with the request, so there are several.
  { "is denied once it is revoked", member = MEMBER, client = INTERN,
    DENIED, DENIED, DENIED, DENIED, DENIED, DENIED, DENIED, DENIED, DENIED,
    get "denied" },
  { "is denied by a member of another authority", member = MEMBER,
    client = { "new/client-app", ca = BOTH }, DENIED },
  { "refuses a member of another cluster", member = MEMBER,
    client = { "next/client-app", ca = "old/ca" }, DENIED },
  { "refuses a revoked member", member = MEMBER,
    client = app("old/ca", "old/member"), DENIED },
  { "refuses a member on a list past its nextUpdate", member = MEMBER,
    client = app("old/ca", "old/stale-member"), DENIED },
  { "refuses the list of an unknown authority", member = MEMBER,
    client = app("old/ca", "new/intern"), DENIED },
  { "refuses a member of another authority", member = NEW_MEMBER, client = APP,
    DENIED },
  { "refuses a member on the second of two lists", member = NEW_MEMBER,
    client = app(BOTH, "old/intern new/member"), DENIED },

  -- ---- folders of another PKI ----
  { "connects through an intermediate", member = PKI_MEMBER,
    client = { "issuer-app", ca = "root" }, add(1) },
  { "connects if it trusts only the intermediate", member = PKI_MEMBER,
    client = { "issuer-app", ca = "issuer" }, add(1) },
  { "connects with only the root's list", member = PKI_MEMBER,
    client = { "issuer-app", ca = "root", lists = "root-none" }, add(1) },
  { "connects with only the intermediate's list", member = PKI_MEMBER,
    client = { "issuer-app", ca = "root", lists = "issuer-none" }, add(1) },
  { "refuses an intermediate of an unknown root", member = PKI_MEMBER,
    client = app "old/ca", DENIED },
  { "refuses a trusted intermediate that has expired", member = PKI_MEMBER,
    client = app "old/ca expired", DENIED },
  { "refuses a member whose intermediate is revoked", member = PKI_MEMBER,
    client = { "root-app", ca = "root", lists = "root-issuer issuer-none" },
    DENIED },
  { "does so with only the root's list", member = PKI_MEMBER,
    client = { "root-app", ca = "root", lists = "root-issuer" }, DENIED },
  { "refuses a member that its intermediate has revoked", member = PKI_MEMBER,
    client = { "root-app", ca = "root", lists = "issuer-member" }, DENIED },
  { "does so if it trusts only the intermediate", member = PKI_MEMBER,
    client = { "issuer-app", ca = "issuer", lists = "issuer-member" }, DENIED },
  { "connects with only the list of an intermediate that is not involved",
    member = { "root-member", ca = "root" },
    client = { "root-app", ca = "root", lists = "issuer-none" },
    add(1, { plain = { "denied",
      "LuaSec cannot tell this list from that of an unknown authority" } }) },

  -- ---- folders that change while the client runs ----
  { "uses its renewed certificate", member = MEMBER, client = INTERN,
    DENIED, { client = APP }, add(1) },
  { "keeps its files while the key does not fit", member = MEMBER, client = APP,
    add(1), { member = MEMBER,
      client = { "old/client-app", key = "new/client-app", ca = "old/ca" } },
    add(2) },
  { "learns that a member is revoked", member = MEMBER, client = APP, add(1),
    { member = MEMBER, client = app("old/ca", "old/member") }, get "denied" },
  { "outlasts each step of the change to a new authority",
    member = MEMBER, client = APP, add(1),
    { member = { "old/member-1", ca = BOTH, lists = "old/intern" },
      client = app(BOTH, "old/intern") }, add(2),
    { member = NEW_MEMBER }, add(3),
    { member = NEW_MEMBER,
      client = { "new/client-app", ca = BOTH, lists = "old/intern" } }, add(4),
    { member = { "new/member-1", ca = "new/ca" },
      client = { "new/client-app", ca = "new/ca" } }, add(5) },
}

-- ---- chains with which no member would start ----

local CHAINS = {
  { "accepts a true chain", "issuer-leaf issuer", gives = 1 },
  { "accepts a true chain and its root", "issuer-leaf issuer root", gives = 1 },
  { "refuses a self-signed member", "self-signed" },
  { "refuses one before a true chain", "self-signed issuer root" },
  { "refuses a foreign root", "new/ca-leaf new/ca" },
  { "refuses a root of the same name", "false-root-leaf false-root" },
  { "refuses an intermediate of the same name",
    "false-issuer-leaf false-issuer" },
  { "refuses both", "false-issuer-leaf false-issuer false-root" },
  { "refuses a false signature", "false-issuer-leaf issuer root" },
  { "refuses a member that a client has signed", "issuer-app-leaf issuer-app" },
  { "refuses a client as a member", "issuer-app", key = "issuer-app" },
  { "refuses a certificate that is not for servers", "for-clients issuer" },
  { "refuses an expired member", "expired-leaf issuer" },
  { "refuses an expired intermediate", "issuer-leaf expired", ca = "root" },
  { "refuses another intermediate of the root", "sibling-leaf sibling root",
    ca = "issuer" },
}

for _, client in ipairs {
  { "issuer-app", ca = "root" },
  { "issuer-app", ca = "root", lists = "root-none issuer-none", tag = "#full" },
  { "issuer-app", ca = "issuer", tag = "#full" },
  { "issuer-app", ca = "issuer", lists = "issuer-none" },
} do
  for _, chain in ipairs(CHAINS) do
    if not chain.ca or chain.ca == client.ca then
      local title = ("%s (trusts %s; lists: %s) %s"):format(chain[1], client.ca,
        client.lists or "none", client.tag or "")
      list[#list + 1] = { title, to = { "front" }, client = client,
        front = { chain[2], key = chain.key or "issuer-member" },
        add(chain.gives or "denied") }
    end
  end
end

return list
