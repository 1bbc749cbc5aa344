-- SPDX-License-Identifier: MIT
--
-- directory.lua - a learner's directory: the skeleton, the pages and the
-- stages.

local core = require "raft.core"
local course = require "raft.lab.course"
local file_tree = require "raft.internal.support.file_tree"
local languages = require "raft.lab.languages"
local output = require "raft.internal.support.output"

local directory = {}

--- Returns an installed scenario, as a directory in a language has it.
---@param language LabLanguage
---@param path string such as "stages/03/steady.lua"
---@return string source
function directory.stage_text(language, path)
  local usual = "program = " .. languages.all[1].program:gsub("%p", "%%%0")
  return (course.read(path):gsub(usual, function()
    return "program = " .. language.program
  end))
end

local function first_page(language)
  local page = course.read "README.md"
  if language == languages.all[1] then
    return page
  end
  local before, after = page:match "^(.-)## The node\n.-\n(## .*)$"
  return before:gsub("my_raft%.lua", language.file)
    .. course.read(language.name .. "/node.md") .. after
end

-- Lists the files of a new directory, each as { path, text }.
local function files_of(language, command)
  local skeleton = course.read(language.name .. "/skeleton.txt")
  if command then
    skeleton = skeleton .. command .. "\n"
  end
  local files = { { "README.md", first_page(language) },
    { language.file, skeleton } }
  for name, path in pairs(language.files or {}) do
    files[#files + 1] = { name, course.read(path) }
  end
  for number, stage in ipairs(course.stages) do
    local at = course.folder(number)
    files[#files + 1] = { at .. "README.md", course.read(at .. "README.md") }
    for _, scenario in ipairs(stage) do
      local path = at .. scenario[1] .. ".lua"
      files[#files + 1] = { path, directory.stage_text(language, path) }
    end
  end
  return files
end

--- Writes a new directory for the course. It replaces no file.
---@param dir string with a slash at the end
---@param language LabLanguage
---@param command string? for the language "program": a line for the shell
---@return true?
---@return string? message
function directory.create(dir, language, command)
  local files = files_of(language, command)
  for _, file in ipairs(files) do
    if core.file_look(dir .. file[1]) then
      return nil, ("%s%s exists: expected a new or empty directory"):format(dir,
        file[1])
    end
  end
  for _, file in ipairs(files) do
    local path = dir .. file[1]
    local ok, message = file_tree.make(path:match "^.*/" or ".")
    if ok then
      ok, message = output.write(path, "own", { file[2] })
    end
    if not ok then
      return nil, message
    end
  end
  return true
end

local function has_further_files(dir, language)
  for name in pairs(language.files or {}) do
    if not core.file_look(dir .. name) then
      return false
    end
  end
  return true
end

--- Returns the language of a learner's directory. It may also hold a solution
--- in another language, or the my_raft.py that my_raft.sh starts. So the last
--- language wins that has all its files.
---@param dir string with a slash at the end, or ""
---@return LabLanguage? language nil: it is no such directory
function directory.language(dir)
  local found
  for _, language in ipairs(languages.all) do
    if core.file_look(dir .. language.file)
       and (not found or has_further_files(dir, language)) then
      found = language
    end
  end
  return found
end

return directory
