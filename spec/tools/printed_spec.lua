-- SPDX-License-Identifier: MIT
--
-- The parser of luaraft accepts each command line of the README, the manual and
-- the deployment files, whether or not another spec runs it.

local arguments = require "raft.internal.cli.arguments"
local json = require "raft.internal.support.json"
local printed = require "spec.support.printed"
local read = require("spec.support.whole_file").read
local shell = require "raft.internal.support.shell"

-- A sentence may name only a part of a command line. The parser reports these
-- omissions after it has checked the flags and values that are there.
local OMISSIONS = { "^missing ", "^a command is required",
  "got none: %-%-dir DIR$", "^%l+: %-%-%S+ needs " }

local function is_omission(words, message)
  for _, pattern in ipairs(OMISSIONS) do
    if message:find(pattern) then
      return true
    end
  end
  return message == ("option '%s' requires an argument"):format(words[#words])
end

-- Parses as if LUARAFT_TO were the only variable of the environment.
local function refusal_of(words, to)
  local getenv = stub(os, "getenv", function (name)
    return name == "LUARAFT_TO" and to or nil
  end)
  local _, message = arguments.read("", words)
  getenv:revert()
  return message
end

-- 'has_target' says that the lines may omit --to, as sentences may.
local function mistakes_of(lines, has_target)
  local mistakes = {}
  for _, words in ipairs(lines) do
    local message = refusal_of(words, (has_target or words.is_inline) and "a:1")
    if message and not (words.is_inline and is_omission(words, message)) then
      table.insert(mistakes, table.concat(words, " ") .. ": " .. message)
    end
  end
  return table.concat(mistakes, "\n")
end

describe("the printed command lines #once", function ()
  it("are accepted by the parser", function ()
    local _, paths = shell.finish("find README.md docs lua -type f"
      .. " '(' -name '*.md' -o -path 'docs/deploy/*' ')'")
    local count, report = 0, ""
    for path in paths:gmatch "[^\n]+" do
      local find = path:find "%.md$" and printed.in_page or printed.in_script
      -- The page on containers abbreviates its commands.
      local text = read(path):gsub("%$client ", "luaraft ")
        :gsub("${PEERS} $FLAGS", "a:1,b:1,c:1") -- in the unit for systemd
      local lines = find(text)
      local has_target = text:find "LUARAFT_TO" or text:find "compose%.yaml"
        or path:find "^docs/reference/commands/"
      count = count + #lines
      report = report .. mistakes_of(lines, has_target)
        :gsub("[^\n]+", path .. ": %0\n")
    end
    assert(report == "", report)
    assert.is_true(count > 500)
  end)

  it("are accepted as the arguments of containers", function ()
    local lines = {}
    for name, pattern in pairs { Containerfile = "CMD (%b[])",
      ["compose/compose.yaml"] = 'command: (%b[])' } do
      for list in read("docs/deploy/" .. name):gmatch(pattern) do
        table.insert(lines, (select(2, assert(json.decode(list)))))
      end
    end
    local manifest = read "docs/deploy/kustomize/cluster/members.yaml"
    for list in manifest:gmatch "args:(.-)\n +%a" do
      local script = "luaraft" .. list:gsub("%$%(%u+%)", "name")
        :gsub("# (%- %S+) #[^\n]*", "%1"):gsub("\n +%-", "")
      table.insert(lines, printed.in_script(script)[1])
    end
    assert.is_true(#lines >= 4)
    assert.equal("", mistakes_of(lines))
  end)

  for page, expected in pairs {
    ["    luaraft serve --dir d \\\n      --replace-after 5m"] = "5m",
    ["Run `luaraft serve\n--replace-after 5m`."] = "5m",
    ["Run `serve --memory lots`."] = "lots",
    ["Run `luaraft staus`."] = "unknown command",
    ["```sh\nsudo -u luaraft luaraft status --lung\n```"] = "unknown option",
    ["    to=a:b\n    x=$(luaraft status --to $to)"] = "a:b",
    ["    luaraft query --to a:1 '[\"get\", x]' | cat"] = "JSON",
    ["    luaraft status"] = "got neither",
    ["    luaraft serve raft.kv # --dir d"] = "missing option",
  } do
    it("are refused in " .. page:gsub("%s+", " "):gsub("#", ""), function ()
      assert.matches(": .*" .. expected, mistakes_of(printed.in_page(page)))
    end)
  end
end)
