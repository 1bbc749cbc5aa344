-- SPDX-License-Identifier: MIT
--
-- stories.lua - the stories of the Raft paper that come with luaraft.

local files = require "raft.internal.support.files"
local scenario_file = require "raft.internal.harness.scenario.file"
local source = require "raft.internal.support.user_code.source"
local tables = require "raft.internal.support.tables"

local stories = {}

--- Their names, in the order of docs/reference/learning.md.
stories.names = { "figure_4", "figure_2", "terms", "split_vote",
  "figure_3_election_safety", "crashes", "figure_6",
  "figure_3_leader_append_only", "figure_3_log_matching", "figure_7",
  "figure_3_leader_completeness", "figure_8", "figure_9",
  "figure_3_state_machine_safety", "timing", "client_retry", "stale_leader",
  "new_leader_reads", "lease_reads", "disruptive_server", "pre_vote",
  "transfer", "figure_10", "figure_11", "membership_bug", "figure_12",
  "figure_13" }

--- Returns whether there is a story of that name.
---@param name any
---@return boolean
function stories.has(name)
  return tables.contains(stories.names, name)
end

--- Returns the file of a story.
---@param name string one of stories.names
---@return string
function stories.path(name)
  return ("%s/%s.lua"):format(files.path "stories" or "stories", name)
end

--- Returns the argument of the paper that a story's opening comment gives.
---@param name string
---@return string
function stories.about(name)
  local text = source.read(stories.path(name)) or ""
  return ((text:match "\n%-%- (The [%a ]+:.-)\n%-%- Look for" or "")
    :gsub("\n%-%-", ""))
end

local menu

--- Lists the stories for a menu.
---@return { name: string, title: string }[]
function stories.list()
  if not menu then
    menu = {}
    for _, name in ipairs(stories.names) do
      local loaded = scenario_file.load(stories.path(name))
      menu[#menu + 1] = loaded and { name = name, title = loaded.name }
    end
  end
  return menu
end

return stories
