-- SPDX-License-Identifier: MIT
--
-- lua.lua - the pages of Lua functions, from the annotations in lua/raft.

local annotations = require "scripts.lib.reference.lua.annotations"
local input = require "raft.internal.support.input"
local markdown = require "scripts.lib.reference.markdown"
local render = require "scripts.lib.reference.lua.render"
local shell = require "raft.internal.support.shell"
local usage = require "scripts.lib.reference.lua.usage"

local lua = {}

-- Each file returns groups of pages. lua/outline.lua describes a page.
local CONTENTS = { "replicate", "test" }

local OPENING = [[
# Lua API

These pages list all public modules, functions and options. Other names, such as
`raft.core`, may change in any version.]]

local CONVENTIONS = [[
## Durations, sizes and members

- A duration is a string, such as `"150ms"`, `"2min"` or `"1h"`.
- A size is a number of bytes, or a string such as `"64KiB"`.
- A list of members is a table, or a string: `"1=host:port,2=host:port"`.

## Results and errors

Most functions return `true, result`, and some an object, such as `raft.node`
and `client:lock`. One that returns *an error* returns
[`nil, message, code`](../errors.md), and perhaps a table `detail`. Wrong
arguments raise a Lua error instead.

A name with a colon, such as `node:run`, is a method of an object. A parameter
with `?` is optional, and so is each option that is not marked as required. A
type with `?` may be nil.

## Examples

An example for a service continues the file `shop.lua` at the top of its page.
End that file with `return S`. The examples use these comments:

| comment | meaning |
|---|---|
| `-- In a command:` | The next lines run in the handler of a command. |
| `-- In a test:` | The next lines run with `unit = raft.unit "shop.lua"`. |
| `print(…) --> 3` | What the line prints. |
| `--> true, 3` | The expression's first results. `"…"` is any string. |
| `--> refused: CODE` | The expression refuses the call with this code. |
| `--> error: WORDS` | It raises an error that contains these words. |]]

local function read_sources()
  local names = {}
  local pipe = shell.open "find lua/raft -name '*.lua' | LC_ALL=C sort"
  for path in pipe:lines() do
    names[#names + 1] = path:match "^lua/raft/(.*)%.lua$"
  end
  pipe:close()
  return annotations.read(names, function (name)
    return (assert(input.read("lua/raft/" .. name .. ".lua")))
  end)
end

function lua.pages()
  local pages, blocks = {}, { OPENING }
  for _, name in ipairs(CONTENTS) do
    for _, group in ipairs(require("scripts.lib.reference.lua." .. name)) do
      local rows = {}
      for i, page in ipairs(group) do
        pages[#pages + 1], page.usage = page, usage.read(page.name)
        rows[i] = { ("[%s](%s.md)"):format(page.title, page.name),
          page.summary }
      end
      blocks[#blocks + 1] = "## " .. group.title
      blocks[#blocks + 1] = markdown.table({ "page", "subject" }, rows)
    end
  end
  blocks[#blocks + 1] = CONVENTIONS
  local texts = { ["docs/reference/lua/README.md"] =
    table.concat(blocks, "\n\n") }
  for name, text in pairs(render.pages(read_sources(), pages)) do
    texts["docs/reference/lua/" .. name .. ".md"] = text
  end
  return texts
end

return lua
