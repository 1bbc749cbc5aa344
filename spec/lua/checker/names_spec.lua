-- SPDX-License-Identifier: MIT
--
-- names_spec.lua - tests unusual names of operations in reports and files.

local check_report = require "raft.check_report"
local file = require "raft.internal.checker.history.file"
local history = require "raft.history"

local NEVER = { init = function () return 0 end,
  step = function (state) return false, state end }

describe("any name", function ()
  local NAMES = { "", ("long"):rep(40), "größe", ":a", "nil", "1" }
  for byte = 1, 127 do
    table.insert(NAMES, "a" .. string.char(byte) .. "b")
  end

  it("is shown in a counterexample", function ()
    for _, name in ipairs(NAMES) do
      local h = history.new { model = NEVER }
      h:ok(h:invoke(name, name), 1)
      assert.matches(name .. " -> 1", check_report.text(h:check()), 1, true)
    end
  end)

  it("is read back from a file, also beside a fault of that name", function ()
    local h, bands, path = history.new(), {}, os.tmpname()
    finally(function () os.remove(path) end)
    for i, name in ipairs(NAMES) do
      h:ok(h:invoke(name, name, name, 1, i), 1, i)
      bands[i] = { name = name, from = i, to = i }
    end
    for _, form in ipairs { "edn", "jsonl" } do
      assert(file.write(h, path, form, bands))
      local copy = assert(history.read(path))
      for i, name in ipairs(NAMES) do
        local one = copy:operation(i)
        assert.same({ name, name, name }, { one.process, one.f, one.key })
      end
    end
  end)
end)
