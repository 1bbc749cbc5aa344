-- SPDX-License-Identifier: MIT
--
-- The generator of docs/reference/lua, on a small module.

local annotations = require "scripts.lib.reference.lua.annotations"
local render = require "scripts.lib.reference.lua.render"

local SOURCE = [[
---@class Options
---@field dir string where it's kept, see docs/backup.md#take-a-backup
---@field size string|integer? a limit for 'dir';
--- default "1GiB"
---@field on_end (fun(a: string|false): true?, string?)? hears of shop.close
---@field on_log fun(text: string)? gets a line
---@field bug string? not public: for tests

--- Opens a shop.
---@param given Options
---@return true?
---@return table|string shelf its goods; on failure: the error message
---@return string? code
function shop.open(given)
end

--- Closes it.
function shop.close()
end
]]

local function page_of(source, item, texts, usage)
  local index = annotations.read({ "shop" }, function () return source end)
  return render.pages(index, { { name = "shop", title = "Shop", texts = texts,
    usage = usage, item or { "shop", "shop." } } }).shop
end

describe("the generator of Lua pages #once", function ()
  it("lets a page replace the comment of a function", function ()
    local page = page_of(SOURCE, nil, { ["shop.close"] = "Locks the door." })
    assert.matches("\nLocks the door.", page, 1, true)
    assert.not_matches("Closes it", page)
  end)

  it("shows an example below its function, which must exist", function ()
    local usage = { introduction = "", examples = { ["shop.close"] = "x()\n" } }
    assert.matches("Closes it.\n\n```lua\nx()\n```",
      page_of(SOURCE, nil, nil, usage), 1, true)
    usage.examples["shop.sell"] = "y()\n"
    assert.error_matches(function () page_of(SOURCE, nil, nil, usage) end,
      "no function shop.sell", 1, true)
  end)

  it("gives each public name a heading or a row", function ()
    local page = page_of(SOURCE)
    for _, line in ipairs {
      "## shop.open",
      "`shop.open(options)`",
      "- Returns `true, shelf`, or [an error](README.md#results-and-errors).",
      "- `shelf` (`table`): Its goods.",
      '- <a id="options-of-shopopen"></a>Option `dir` (`string`): Where'
        .. " it's kept, see [Take a backup](../../backup.md#take-a-backup)."
        .. " Required.",
      "- Option `size` (`string` or `integer`): A limit for `dir`."
        .. ' Default: `"1GiB"`.',
      "- Option `on_end` (`fun(a: string or false): true?, string?`):"
        .. " Hears of [`shop.close`](#shopclose).",
    } do
      assert.truthy(page:find("\n" .. line .. "\n", 1, true), line)
    end
    assert.is_nil(page:find "bug")
  end)

  it("gives many options a table of their own", function ()
    local page = page_of((SOURCE:gsub("%-%-%-@field bug",
      "---@field a integer? one\n---@field b integer? two\n%0")))
    for _, line in ipairs {
      "### Options of shop.open",
      '| `size` | `string` or `integer` | `"1GiB"` | A limit for `dir`. |',
      "| `on_log` | `fun(text: string)` |  | Gets a line. |",
    } do
      assert.truthy(page:find("\n" .. line .. "\n", 1, true), line)
    end
    assert.not_matches("`options`", page, 1, true)
  end)

  it("explains a parameter of several functions once", function ()
    local index = annotations.read({ "shop" }, function ()
      return ("--- Acts.\n---@param item string\nfunction shop.@(item)\nend\n")
        :rep(2):gsub("%.@", ".buy", 1):gsub("%.@", ".sell")
    end)
    local page = render.pages(index, { { name = "shop", title = "Shop",
      common = { item = "a fruit" }, { "shop", "shop." } } }).shop
    assert.matches("`item` %(`string`%): A fruit%.\n\n## shop%.buy", page)
    assert.equal(1, select(2, page:gsub("A fruit", "")))
  end)

  it("gives the rows of a table the anchors of headings", function ()
    local index = annotations.read({ "shop" }, function () return SOURCE end)
    local page = render.pages(index, { { name = "shop", title = "Shop",
      { heading = "Hours", is_table = true }, { "shop", "shop." } } }).shop
    for _, text in ipairs {
      '\n| <a id="shopopen"></a>`shop.open(options)` | Opens a shop.<br>'
        .. "Returns `true, shelf`, or [an error](README.md#results-and-errors)."
        .. "<br>`shelf`: Its goods. |\n"
        .. '| <a id="options-of-shopopen"></a>&emsp;option `dir` | Where',
      "#take-a-backup). Required. |\n",
      '\n| &emsp;option `size` | A limit for `dir`. Default: `"1GiB"`. |\n',
      '\n| <a id="shopclose"></a>`shop.close()` | Closes it. |',
    } do
      assert.matches(text, page, 1, true)
    end
    assert.not_matches("\n#+ shop", page)
  end)

  for _, case in ipairs {
    { "a function without a meaning", "%-%-%- Closes it.\n", "",
      "shop.close: the function has no meaning" },
    { "an option that has only a default", " a limit for 'dir';", "",
      "'size' has no meaning" },
    { "a parameter without an annotation", "close%(%)", "close(now)",
      "has (now), but annotates ()" },
    { "an annotation without a parameter", "open%(given%)", "open()",
      "has (), but annotates (given)" },
    { "two names with one anchor", "shop%.close%(", "shop.Open(",
      "two headings: shop.md#shopopen" },
  } do
    it("fails for " .. case[1], function ()
      assert.error_matches(function ()
        page_of((SOURCE:gsub(case[2], case[3])))
      end, case[4], 1, true)
    end)
  end

  it("fails for a listed function that does not exist", function ()
    assert.error_matches(function ()
      page_of(SOURCE, { "shop", "shop.", only = "open sell" })
    end, "not found: shop.sell", 1, true)
  end)
end)
