-- SPDX-License-Identifier: MIT
--
-- An upgrade keeps the rule of records.words, until the file asks for another.

local Rig = require "spec.services.rig"
local core = require "raft.core"
local first_library = require "spec.services.first_library"
local listed = require "spec.services.records.listed"
local version = require "raft.internal.member.upgrade.version"
local workshop = require "spec.support.workshop"

local TEXT = "أحمد Ɑ և եվ カ\227\130\153 a\205\180b\206\133c"
local INDEX = 'indexes = { x = { records.from("a", records.words) } }'
local WORDS = ([[function queries:words() return records.words "%s" end
  ]]):format(TEXT)

local function stored_by(release, name, source)
  local code = first_library.read_code(release, name)
  code.sources[""], code.options = Rig.file_of(source), nil
  local rig = Rig.of(assert(core.machine_open({ machine = "raft.services" },
    version.encode(code), 1)))
  assert(rig:run("put", { a = TEXT }))
  return rig
end

local function switch(rig, code)
  rig.index, rig.number = rig.index + 1, (rig.number or 1) + 1
  assert(rig.machine:prepare { code = code, number = rig.number,
    index = rig.index, time = rig.time })
  assert(rig.machine:switch())
  assert(rig:restore(rig))
  listed.settle(rig)
end

describe("the rule for words #slow", function()
  for noun, index in pairs { ["an index"] = INDEX, ["no index"] = "" } do
    it("changes only on request, with " .. noun, function()
      local source = listed.source(index, WORDS):gsub("^local args.-\n", "")
      local rig = stored_by("1.3.0", "tracker", source)
      local later = stored_by("1.4.0", "catalog", source)
      local first, second = rig:ask "words", later:ask "words"
      assert.not_same(first, second)
      local function check(expected, line)
        local path = workshop.write(Rig.file_of(source .. "\n" .. line))
        switch(rig, assert(version.collect({ machine = path },
          { code = rig.machine:code() })))
        os.remove(path)
        assert.same(expected, rig:ask "words")
        assert(index == "" or rig:ask("count", { "x", expected }) == 1)
      end
      check(first, "")
      check(first, "-- again")
      rig = later
      check(second, "")
      check(first, 'require "raft.records.words_1"')
      check(first, "")
      check(second, 'require "raft.records.words_2"')
      check(second, "")
    end)
  end

  it("is one for the whole service", function()
    assert.matches("got both", select(2, Rig.new(listed.source("",
      'require "raft.records.words_1" require "raft.records.words_2"'))))
  end)
end)
