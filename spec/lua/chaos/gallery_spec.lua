-- SPDX-License-Identifier: MIT
--
-- Loads the scenarios and drivers of the gallery, without their servers.
-- spec/platform/gallery.lua runs them.

local core = require "raft.core"
local driver = require "raft.chaos.driver"
local files = require "raft.internal.support.files"
local input = require "raft.internal.support.input"
local scenario_file = require "raft.internal.harness.scenario.file"
local shell = require "raft.internal.support.shell"

describe("the gallery", function()
  local gallery, names = assert(files.path "gallery"), {}
  local page = input.read "docs/reference/drivers.md"
  for name in page:gmatch "\n| `(%l+/[%w_]+)` |" do
    names[#names + 1] = name
  end

  it("has the findings of its page, which spec/platform runs", function()
    local found, run = {}, input.read "spec/platform/gallery.lua"
    for _, service in ipairs(core.file_list(gallery)) do
      for _, file in ipairs(core.file_list(gallery .. "/" .. service) or {}) do
        local name = file:match "^(.*)_control%.lua$"
        if name then
          found[#found + 1] = service .. "/" .. name
          assert.matches(('"%s/%s"'):format(service, name), run, 1, true)
        end
      end
    end
    table.sort(found)
    table.sort(names)
    assert.is_true(#found > 0)
    assert.same(names, found)
  end)

  it("requires no private module, since users copy it", function()
    assert.equal("", select(2,
      shell.finish("grep -rlF raft.internal. %s || [ $? = 1 ]", gallery)))
  end)

  local function load(name)
    return assert(scenario_file.load(("%s/%s.lua"):format(gallery, name)))
  end

  for _, name in ipairs(names) do
    it("loads " .. name .. " and its control", function()
      for _, scenario in ipairs { load(name), load(name .. "_control") } do
        local changed = { scenario.definition.driver, binaries = {},
          lacks = false }
        assert.is_function(driver.load(changed, scenario.dir).call)
        changed.binaries = { "no-such-server" }
        assert.matches("got none; .*install",
          select(2, pcall(driver.load, changed, scenario.dir)))
      end
    end)
  end
end)
