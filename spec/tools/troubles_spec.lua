-- SPDX-License-Identifier: MIT
--
-- Compares docs/troubles.md with the troubles that a member declares, with the
-- links of the alerts, and with the flags of the commands that it names.

local Cluster = require "spec.real.cluster"
local whole_file = require "spec.support.whole_file"

local SITE = "{{ $externalURL }}/user/luaraft/troubles.html"

local read = whole_file.read

-- Returns the text of each section of the page, by its anchor.
local function sections()
  local texts, anchor = {}, nil
  for line in io.lines "docs/troubles.md" do
    local heading = line:match "^#+ (.*)"
    if heading then
      anchor = heading:lower():gsub("[^%w_ -]", ""):gsub(" ", "-")
      assert.is_nil(texts[anchor], anchor)
      texts[anchor] = ""
    end
    texts[anchor] = texts[anchor] .. line .. "\n"
  end
  return texts
end

-- Returns the severity of each trouble and the answer of /health, by its name.
local function declared()
  local troubles = {}
  for row in read "core/replica/trouble.c":gmatch "\n  TROUBLE (%b())" do
    local name, severity, code = row:match "([%w_]+), %u+, (%u+), RAFT_([%u_]+)"
    local answer = "200"
    if code ~= "OK" then
      answer = "503 `" .. code:sub(2):lower() .. "`"
    end
    troubles[name] = { severity:lower(), answer }
  end
  return troubles
end

-- Returns the text of each rule, by the name of its alert.
local function alerts()
  local rules, name = {}, nil
  for line in io.lines "docs/deploy/alerts.yaml" do
    name = line:match "%- alert: (%w+)" or name
    if name then
      rules[name] = (rules[name] or "") .. line .. "\n"
    end
  end
  assert.truthy(rules.RaftNoLeader)
  return rules
end

describe("docs/troubles.md #once", function ()
  it("has exactly the troubles, with severity and error", function ()
    local described, texts = {}, sections()
    local parts = { read "docs/troubles.md":match(
      "\n## Critical troubles\n(.*)\n## Troubles that are warnings\n(.*)") }
    for i, severity in ipairs { "critical", "warning" } do
      for name in parts[i]:gmatch "\n### `([%w_]+)`\n" do
        described[name] = { severity,
          texts[name]:match "\n`/health` answers (503 `[%w_]+`)%.\n" or "200" }
      end
    end
    assert.truthy(described.no_leader)
    assert.same(declared(), described)
  end)

  it("has the section to which each alert links", function ()
    local texts = sections()
    for name, rule in pairs(alerts()) do
      local site, anchor = rule:match '\n +runbook_url: "(.-)#(.-)"\n'
      assert.equal(SITE, site, name)
      local text = texts[anchor] or ""
      if anchor == "{{ $labels.trouble }}" then
        -- Only this metric has that label.
        assert.truthy(rule:find "expr:[%s>-]+raft_trouble{", name)
        text = read "docs/troubles.md"
      end
      assert.truthy(text:find("`" .. name .. "`", 1, true), name)
    end
  end)

  it("gives commands only flags that they have #slow", function ()
    local page, helps = read "docs/troubles.md", {}
    for word, rest in page:gmatch "[ `]luaraft (%l+) ([^`\n]*)" do
      local command = word == "cert" and "cert " .. rest:match "%l+" or word
      for flag in rest:gmatch "%-%-[%l-]+" do
        helps[command] = helps[command] or select(2,
          Cluster.sh(("%s %s --help"):format(Cluster.COMMAND, command)))
        assert.matches(" " .. flag:gsub("%-", "%%-") .. "[%s,]", helps[command])
      end
    end
    assert.truthy(helps.upgrade)
  end)
end)
