-- SPDX-License-Identifier: MIT
--
-- Tests whom luaraft bootstrap --to asks, and for how long. The hosts are
-- stubs; spec/real/peers/permit_spec.lua has real ones.

local command_line = require "spec.support.command_line"
local core = require "raft.core"
local request = require "raft.internal.member.admin.request"

describe("luaraft bootstrap --to", function ()
  local snapshot, hosts

  -- A host shows its permit once it has received 'needs' requests for it.
  local function host(address, needs)
    return { address = address, needs = needs, requests = 0 }
  end

  local function answer(at, _, method)
    local found = hosts[at]
    if not found then
      return nil, "cannot reach " .. at, "unreachable"
    elseif method == "bootstrap" then
      found.requests = found.requests + 1
      return true
    end
    return true, { role = "waiting", founding = { peers = "a:1,b:1,c:1",
      address = found.address, permitted = found.requests >= found.needs } }
  end

  local function bootstrap(to)
    return command_line.run { "bootstrap", "--to", to }
  end

  before_each(function ()
    local now = 0
    snapshot = assert:snapshot()
    stub(request, "at", answer)
    stub(core, "now", function () return now end)
    stub(core, "poll", function (_, _, us) now = now + us end)
  end)

  after_each(function () snapshot:revert() end)

  it("reaches the first host through another address", function ()
    hosts = { ["tunnel:1"] = host("a:1", 1), ["tunnel:2"] = host("b:1", 1) }
    assert.same({ 0, '{"address":"a:1"}\n', "" },
      { bootstrap "tunnel:2,tunnel:1" })
    assert.equal(0, hosts["tunnel:2"].requests)
  end)

  it("asks again until the host shows its permit", function ()
    hosts = { ["a:1"] = host("a:1", 3) }
    assert.equal(0, (bootstrap "a:1"))
    assert.is_true(hosts["a:1"].requests >= 3)
  end)

  it("fails if the host never shows its permit", function ()
    hosts = { ["a:1"] = host("a:1", math.huge) }
    local code, out, err = bootstrap "a:1"
    assert.same({ 1, "" }, { code, out })
    assert.matches("a:1 has not confirmed the permit yet", err, 1, true)
  end)
end)
