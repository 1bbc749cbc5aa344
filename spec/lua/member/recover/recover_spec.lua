-- SPDX-License-Identifier: MIT
--
-- Tests what raft.recover reports, and the confirmations and preconditions that
-- it requires. The directories of the surviving members are mocked.

local core = require "raft.core"
local raft = require "raft"

local VOTER, LEARNER, OUTGOING = 1, 2, 4

-- Builds a mock result of core.directory_look, which reads the directory of a
-- surviving member. The member's log ends at index 'last', in 'last_term'.
local function told(member, last_term, last, roles)
  local members = {}
  for id, role in ipairs(roles or { VOTER, VOTER, VOTER }) do
    members[id] = { id, "127.0.0.1:" .. 7000 + id, role }
  end
  return { member = member, cluster = "c1", last_term = last_term,
    last = last, configuration_index = 1, configuration = select(2,
      assert(core.encode { name = "told", lease_us = 0,
        members = members })) }
end

-- Runs fn with core.directory_look mocked to return survivors[directory].
local function with_survivors(survivors, fn)
  local real = core.directory_look
  core.directory_look = function (given)
    local copy = {}
    for key, value in pairs(survivors[given.dir]) do
      copy[key] = value
    end
    return copy
  end
  local ok, message = pcall(fn)
  core.directory_look = real
  assert(ok, message)
end

describe("raft.recover: inspection", function ()
  it("finds the latest entries: first by term, then by index", function ()
    with_survivors({ a = told(1, 3, 90), b = told(2, 4, 50),
      c = told(3, 4, 51) }, function ()
        local function best(...)
          return select(2, assert(raft.recover { dir = { ... } })).best.dir
        end
        assert.equal("a", best "a")
        assert.equal("b", best("a", "b"))
        assert.equal("b", best("b", "a"))
        assert.equal("c", best("b", "c"))
        assert.equal("c", best("c", "b", "a"))
      end)
  end)

  -- A survivor with a damaged snapshot still counts towards a majority. If a
  -- majority survives, the members need only a restart and no recovery.
  it("counts a survivor without state, but recovers from another", function ()
    local lost = told(1, 4, 90)
    lost.damage = "snapshot-0000000000000064: the block at offset 512 is"
      .. " damaged"
    with_survivors({ a = lost, b = told(2, 4, 50) }, function ()
      local _, found = assert(raft.recover { dir = { "a", "b" } })
      assert.same({ "b", true }, { found.best.dir, found.majority })
      local ok, message, code = raft.recover { dir = "a" }
      assert.same({ nil, "a: " .. lost.damage, "corrupt" },
        { ok, message, code })
    end)
  end)

  it("says who is missing, and whether a majority is here", function ()
    local roles = { VOTER, VOTER, VOTER, LEARNER }
    with_survivors({ a = told(1, 1, 1, roles), b = told(2, 1, 1, roles),
      d = told(4, 1, 1, roles) }, function ()
        local _, found = assert(raft.recover { dir = "a" })
        assert.same({ 2, 3 }, found.missing)
        assert.is_false(found.majority)
        _, found = assert(raft.recover { dir = { "a", "b" } })
        assert.is_true(found.majority)
        _, found = assert(raft.recover { dir = { "a", "d" } })
        assert.same({ 2, 3 }, found.missing)
        assert.is_false(found.majority)
      end)
  end)

  it("§4.3 wants a majority of both sets of a joint configuration",
    function ()
      local roles = { OUTGOING, OUTGOING + VOTER, OUTGOING, VOTER, VOTER }
      local dirs = {}
      for id = 1, 5 do
        dirs["d" .. id] = told(id, 1, 1, roles)
      end
      with_survivors(dirs, function ()
        local function majority(...)
          local list = {}
          for i, id in ipairs { ... } do
            list[i] = "d" .. id
          end
          return select(2, assert(raft.recover { dir = list })).majority
        end
        assert.is_false(majority(1, 3))
        assert.is_false(majority(4, 5))
        assert.is_false(majority(1, 3, 4))
        assert.is_true(majority(1, 2, 4))
        assert.is_true(majority(2, 3, 5))
        local _, found = assert(raft.recover { dir = "d2" })
        assert.same({ 1, 3, 4, 5 }, found.missing)
      end)
    end)

  it("refuses directories that do not belong together", function ()
    local other = told(2, 1, 1)
    other.cluster = "c2"
    with_survivors({ a = told(1, 1, 1), b = other, again = told(1, 1, 1) },
      function ()
        assert.same({ nil, "a is of cluster c1, b of cluster c2",
          "wrong_cluster" }, { raft.recover { dir = { "a", "b" } } })
        assert.same({ nil, "a and again are both of member 1", "invalid" },
          { raft.recover { dir = { "a", "again" } } })
      end)
  end)

  it("raises when it is called wrongly", function ()
    for text, given in pairs {
      ["option dir: expected a directory, or a list of them, got nothing"]
        = { dir = {} },
      ["got the number 7"] = { dir = 7 },
      ["option lost: expected ids of members, got the string \"2\""]
        = { dir = "a", lost = { "2" } },
      ["unknown option \"accept\""] = { dir = "a", accept = true },
      ["limits"] = { dir = "a", limits = { nothing = 1 } },
    } do
      local ok, message = pcall(raft.recover, given)
      assert.is_false(ok)
      assert.matches(text, message, 1, true)
    end
  end)
end)

describe("raft.recover: the required confirmation", function ()
  local function refused(given)
    local ok, message, code = raft.recover(given)
    assert.is_nil(ok)
    assert.equal("invalid", code)
    return message
  end

  it("must name exactly the lost members", function ()
    with_survivors({ a = told(1, 1, 1, { 1, 1, 1, 1, 1 }),
      b = told(2, 1, 1, { 1, 1, 1, 1, 1 }) }, function ()
        local given = { dir = "a", into = "new", accept_loss = true }
        local function of(dir, ...)
          given.dir, given.lost = dir, { ... }
          return refused(given)
        end
        assert.matches("got neither for 4, 5", of("a", 2, 3), 1, true)
        assert.matches("got neither for 2, 3, 4, 5", of "a", 1, true)
        assert.matches("got neither for 5", of({ "a", "b" }, 3, 4), 1,
          true)
        assert.equal("member 1 is not lost: a is its directory",
          of("a", 1, 2, 3, 4, 5))
        assert.equal("expected lost members from configuration 1, got 6",
          of("a", 2, 3, 4, 5, 6))
        given.lost, given.accept_loss = { 2, 3, 4, 5 }, nil
        assert.matches("set accept_loss", refused(given))
      end)
  end)

  it("is not asked where a majority is left", function ()
    with_survivors({ a = told(1, 1, 1, { 1 }) }, function ()
      assert.matches("the given members are a majority", refused { dir = "a",
        into = "new", accept_loss = true })
    end)
  end)
end)

describe("raft.recover: a server that still answers", function ()
  local real_ask, real_recover = core.ask, core.directory_recover
  local answers, asked

  before_each(function ()
    answers, asked = {}, {}
    core.ask = function (address, method)
      asked[#asked + 1] = address:sub(-1) .. " " .. method
      return (answers[address:sub(-1)] or {})[method]
    end
    core.directory_recover = function ()
      return told(1, 1, 1)
    end
  end)

  after_each(function ()
    core.ask, core.directory_recover = real_ask, real_recover
  end)

  -- Builds log entry 1, with a dummy header of 80 bytes. The entry has the
  -- field 'recovered' only in a cluster that raft.recover made.
  local function first_entry(recovered)
    return ("x"):rep(80) .. select(2, assert(core.encode { name = "told",
      lease_us = 0, members = {}, recovered = recovered }))
  end

  local function recover(more)
    local given = { dir = "a", into = "new", lost = { 2, 3 },
      accept_loss = true }
    for key, value in pairs(more or {}) do
      given[key] = value
    end
    local result
    with_survivors({ a = told(1, 1, 1) }, function ()
      result = { raft.recover(given) }
    end)
    return result
  end

  it("is looked for at the address of every member", function ()
    assert.is_true(recover()[1])
    assert.same({ "1 status", "2 status", "3 status" }, asked)
  end)

  it("is not lost when it is of the same cluster", function ()
    answers["3"] = { status = { cluster = "c1", name = "told" } }
    assert.same({ nil, "member 3 answers at 127.0.0.1:7003: it is not lost",
      "exists" }, recover())
  end)

  it("is refused once if its cluster was already recovered",
    function ()
      -- A cluster from an earlier recovery is running. In the first pass it has
      -- the address of the survivor (member 1), in the second that of member 2.
      for _, id in ipairs { "1", "2" } do
        answers = { [id] = { status = { cluster = "c9", name = "told" },
          first_entry = first_entry(77) } }
        assert.same({ nil, ("cluster c9 answers at 127.0.0.1:700%s, and was "
          .. "already recovered from a cluster named told: join it, or set "
          .. "accept_second to make a second one"):format(id), "exists" },
          recover())
        assert.is_true(recover { accept_second = true }[1])
      end
    end)

  it("may be an unrelated server that reuses the address", function ()
    answers["2"] = { status = { cluster = "c9", name = "other" },
      first_entry = first_entry(77) }
    assert.is_true(recover()[1])
    answers["2"] = { status = { cluster = "c9", name = "told" },
      first_entry = first_entry(nil) }
    assert.is_true(recover()[1])
    answers["2"] = { status = { cluster = "c9", name = "told" } }
    assert.is_true(recover()[1])
  end)
end)
