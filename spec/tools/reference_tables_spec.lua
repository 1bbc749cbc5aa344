-- SPDX-License-Identifier: MIT
--
-- The generators of the pages of errors, limits and metrics.

local bounds = require "raft.internal.member.node.limits"
local generators = require "scripts.lib.reference.generators"
local names = require "raft.internal.member.node.metric_names"
local raft = require "raft"
local sections = require "scripts.lib.reference.sections"

local function page(name)
  return select(2, next(generators.pages(name)))
end

-- Returns the error of a generator while declared[key] has this value.
local function failure(name, declared, key, value)
  local before = declared[key]
  declared[key] = value
  local ok, problem = pcall(page, name)
  declared[key] = before
  assert.is_false(ok)
  return problem
end

describe("the generated reference #once", function ()
  it("refuses an empty section, and two sections for one name", function ()
    assert.error_matches(function ()
      sections.fill("\n### `a`\n\n### `b`\n\nB.\n", { a = "1", b = "2" })
    end, "explains a$")
    assert.error_matches(function ()
      sections.fill("\n### `a`\n\nA.\n\n### `a`\n\nA.\n", { a = "1" })
    end, "two sections explain a$")
  end)

  it("needs a text for each error, and an error for each text", function ()
    assert.matches("explains novel$",
      failure("errors", raft.errors, "novel", { number = 99, text = "new" }))
    assert.matches("has no wiped$", failure("errors", raft.errors, "wiped"))
  end)

  it("finds the HTTP status of each kind of error", function ()
    local text = page "errors"
    local function status(code)
      return text:match("### `" .. code .. "`\n\n[^\n]*HTTP status (%d+)")
    end
    assert.same({ "400", "400", "503", "422" }, { status "invalid",
      status "malformed", status "overloaded", status "not_ready" })
    assert.is_nil(status "wiped")
    assert.is_nil(status "unreachable")
  end)

  it("needs a text for each limit, and a limit for each text", function ()
    local limits = raft.core.limits
    assert.matches("explains novel$", failure("limits", limits, #limits + 1,
      { name = "novel_us", unit = "microseconds", value = 1 }))
    assert.matches("has no " .. bounds.public_name(limits[#limits]),
      failure("limits", limits, #limits))
  end)

  it("prints defaults and ranges as a member reads them", function ()
    local text = page "limits"
    for _, limit in ipairs(raft.core.limits) do
      local name = bounds.public_name(limit)
      local function read(value)
        local given = { [name] = tonumber(value) or value }
        if type(value) == "number" then
          given = { [limit.name] = value }
        end
        return bounds.limits("spec", given, 1)[limit.name] or 0
      end
      local default, min, max = text:match("### `" .. name
        .. "`\n\nDefault: `(%w+)`. Range: `(%w+)` to `(%w+)`")
      assert.equal(limit.value, read(default), name)
      assert.is_false(pcall(read, read(min) - 1), name)
      assert.is_false(pcall(read, read(max) + 1), name)
    end
  end)

  it("needs a text and a subject for each metric", function ()
    local place = #names.PLAIN + 1
    assert.matches("no sentence explains raft_log_x", failure("metrics",
      names.PLAIN, place, { "raft_log_x", "gauge", "x", "" }))
    assert.matches("no subject has the metric raft_x", failure("metrics",
      names.PLAIN, place, { "raft_x", "gauge", "x", "New." }))
    assert.matches("no metric has the label le",
      failure("metrics", names, "HISTOGRAMS", {}))
    assert.matches("nothing explains the label x",
      failure("metrics", require "raft.internal.member.node.metrics", "text",
      function ()
        return '# HELP raft_up Up.\n# TYPE raft_up gauge\nraft_up{x="1"} 1'
      end))
  end)
end)
