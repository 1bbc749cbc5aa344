-- SPDX-License-Identifier: MIT
--
-- generators.lua - runs the generators of the manual's reference.
--
-- A generator is a module in pages/. Its function pages() maps the path of each
-- of its pages to the text. It raises an error if a name lacks its meaning.

local input = require "raft.support.input"
local shell = require "raft.support.shell"

local generators = {}

local NOTICE = "<!-- Do not edit: `scripts/reference %s` writes this page. -->"

---@return string[] names of all generators
function generators.names()
  local pipe = shell.open "ls scripts/lib/reference/pages"
  local names = {}
  for file in pipe:lines() do
    names[#names + 1] = file:match "^(.*)%.lua$"
  end
  pipe:close()
  return names
end

---@param name string of a generator
---@return table<string, string> texts of its pages, by path
function generators.pages(name)
  local pages = {}
  local generator = require("scripts.lib.reference.pages." .. name)
  for path, text in pairs(generator.pages()) do
    pages[path] = text:gsub("\n+$", "") .. "\n\n" .. NOTICE:format(name) .. "\n"
  end
  return pages
end

---@param name string of a generator
---@return table<string, string> texts of the pages whose files differ, by path
function generators.stale(name)
  local pages = generators.pages(name)
  for path, text in pairs(pages) do
    if input.read(path) == text then
      pages[path] = nil
    end
  end
  return pages
end

return generators
