-- SPDX-License-Identifier: MIT
--
-- A list given by the user is either parsed completely or rejected.
local address = require "raft.internal.support.address"
local fake = require "spec.support.fake_raft"
local list = require "raft.internal.support.list"

local IDS = { noun = "members", example = "1,2,4" }

describe("list.read", function ()
  it("takes commas, semicolons and white space between items", function ()
    for _, text in ipairs { "1,2,3", "1 2 3", "1;2;3", " 1, 2 ; 3\n",
      "1\t2\n3" } do
      assert.same({ 1, 2, 3 }, list.read(text, IDS, address.id))
    end
    assert.same({ 7 }, list.read("7", IDS, address.id))
    assert.same({ 1, 2 }, list.read({ 1, 2 }, IDS, address.id))
    assert.same({ "a", "b" }, list.read("a b", IDS))
    assert.is_nil((list.read("a,,b", IDS)))
  end)

  it("reads a million spaces, which would take hours if quadratic", function ()
    assert.same({ "a", "b" }, list.read("a" .. (" "):rep(1e6) .. "b", IDS))
  end)

  it("refuses a list with one invalid item, and gives an example", function ()
    for text, part in pairs { ["1-3"] = "1-3", ["1x"] = "1x", [""] = "",
      ["1,2,"] = "", ["1,,2"] = "", [",1"] = "", ["1 2 and 3"] = "and",
      ["[1,2]"] = "[1", ["1,2\160" .. "3"] = "2\160" .. "3" } do
      local items, message = list.read(text, IDS, address.id)
      assert.is_nil(items)
      assert.matches('expected a member id, an integer from 1, got the'
        .. ' string "' .. part .. '"', message, 1, true)
      assert.matches("; example: 1,2,4", message, 1, true)
    end
  end)

  it("refuses tables in which an item would be passed over", function ()
    for message, given in pairs {
      ["expected members without holes, got 2 up to number 3"]
        = { 1, nil, 3 },
      ['expected members numbered from 1, got the string "x"']
        = { 1, x = 2 },
      ["expected members numbered from 1, got the number 0"]
        = { [0] = 1, 2 },
      ["expected members such as 1,2,4, got the number 7"] = 7,
    } do
      assert.same({ nil, message }, { list.read(given, IDS, address.id) })
    end
  end)
end)

describe("luaraft", function ()
  before_each(fake.forget)

  local function set_by(...)
    local code, _, err = fake.run("members", "--dir", "d", ...)
    return code, fake.asked[1] and fake.asked[1][2], err
  end

  it("members: accepts the common separators", function ()
    for _, text in ipairs { "1,2,4=h:7", "1 2 4=h:7", "1;2;4=h:7",
      "1, 2, 4 = h:7" } do
      local code, given = set_by("--voters", text)
      assert.equal(0, code)
      assert.same({ 1, 2, { 4, "h:7" } }, given.voters)
    end
    local _, given = set_by("--priorities", "1=200 2=0")
    assert.same({ { 1, 200 }, { 2, 0 } }, given.priorities)
  end)

  it("members: anything else changes nothing", function ()
    for _, option in ipairs { "--voters", "--learners" } do
      for _, text in ipairs { "1-3", "1x", "1..3", "1,2,", "", "4=", "=h:7",
        "4=h:7x", "1=h:7=h:8" } do
        local code, given, err = set_by(option, text)
        assert.same({ 2, nil }, { code, given }, text)
        assert.matches("^luaraft: " .. option:gsub("%-", "%%-")
          .. ": expected [^\n]+; example: 1,2,4=host:port\n$", err)
      end
    end
    for _, text in ipairs { "1=200,", "1:200", "1=200x", "1=1001", "1" } do
      assert.equal(2, (set_by("--priorities", text)), text)
    end
  end)

  it("chaos runs one seed, and drops none of several", function ()
    local code, _, err = fake.run("chaos", "x.lua", "--seed", "3..5")
    assert.same({ 2, "luaraft: --seed: expected one seed such as 7, got 3..5"
      .. "\n" }, { code, err })
  end)
end)
