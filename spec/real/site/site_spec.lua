-- SPDX-License-Identifier: MIT
--
-- Builds the manual as a site, and uses it in headless Chromium.

local Cluster = require "spec.real.cluster"
local input = require "raft.internal.support.input"
local json = require "raft.internal.support.json"
local ordered = require "raft.ordered"
local shell = require "raft.internal.support.shell"

-- What a reader types, and the page that must come first.
local FIRST = {
  ["--hold-features"] = "update.html",
  ["client:failed_timers"] = "reference/lua/client.html",
  ["cluster:slow_link"] = "reference/lua/cluster.html", -- a row of a table
  ["SESSION_EXPIRED"] = "reference/errors.html",
  ["raft_elections_total"] = "reference/metrics.html",
  ["snapshot_window"] = "reference/member-limits.html",
  ["commit_stuck"] = "troubles.html",
  ["luaraft backup"] = "reference/commands/backup.html",
  ["How do I restore a backup?"] = "backup.html",
  ["pagination"] = "records.html",
  ["how many nodes"] = "production.html",
  ["<xqz> * ^ ~"] = "",
  -- Questions of authors and operators; the pages are model-labelled.
  ["current time"] = "services.html",
  ["random numbers"] = "faq.html",
  ["optional argument"] = "reference/lua/arguments.html",
  ["require modules multiple files"] = "reference/machines.html",
  ["curl"] = "reference/http.html",
  ["repeating timer"] = "services.html",
  ["send email side effects"] = "faq.html",
  ["caller identity"] = "callers.html",
  ["python timeout retry"] = "clients.html",
  ["print debug"] = "debugging.html",
  ["cluster status"] = "monitoring.html",
  ["systemd"] = "deploy.html",
  ["prometheus"] = "monitoring.html",
  ["replace failed member"] = "troubles.html",
  ["add node"] = "membership.html",
  ["renew certificate"] = "secure.html",
  ["rollback"] = "reference/atomic.html",
  ["rollback upgrade"] = "upgrade.html",
  ["lost quorum"] = "backup.html",
  ["disk full"] = "troubles.html",
  ["firewall ports"] = "production.html",
  ["start over"] = "faq.html",
  ["uninstall"] = "install.html",
  ["run one test"] = "debugging.html",
  ["run a task every night"] = "tasks.html",
  ["visualization"] = "learning.html",
}

describe("the site #once", function ()
  local dir

  before_each(function ()
    dir = Cluster.folder()
  end)

  after_each(function ()
    shell.finish("rm -rf %s", dir)
  end)

  it("builds, fits a phone, and finds names without a network #all",
  function ()
    local code, out = Cluster.sh("scripts/site " .. dir .. "/site")
    assert.equal(0, code, out)
    assert.matches("Catch a bug", input.read(dir .. "/site/index.html"))
    local _, text = shell.finish("timeout 300 /usr/bin/python3 -B"
      .. " spec/real/site/reader.py %s/site %s/browser %s 2>&1", dir, dir,
      ordered.keys(FIRST))
    local ok, seen = json.decode(text)
    assert(ok, text)
    assert.same({ first = FIRST, too_wide = {}, complaints = {} }, seen)
  end)

  it("refuses dead links, and a page that the index lacks #all", function ()
    local code, out = Cluster.sh(([[
      cp -r --parents .mkdocs.yml scripts/site scripts/lib/site @ && cd @
      mkdir docs
      printf '# Project\n[A](docs/a.md)\n' > README.md
      printf '# Index\n## All\n- [A](a.md)\n' > docs/README.md
      printf '# A\n[1](gone.md) [2](b.md#gone) [3](b.md#b---c)\n' > docs/a.md
      printf '# B --c\n' > docs/b.md
      printf 'b.md#lost\n  a phrase\n' > docs/search.txt
      scripts/site]]):gsub("@", dir))
    assert.equal(1, code, out)
    assert.matches("does not list %S+/b%.md", out)
    assert.matches("'gone.md'", out, 1, true)
    assert.matches("b.html#gone, which is no heading", out, 1, true)
    assert.matches("search.txt names b.md#lost", out, 1, true)
    assert.matches("4 warnings", out)
  end)

  it("does not empty a directory that has other files", function ()
    local _, out = Cluster.sh((("touch @/mine; scripts/site @; ls @")
      :gsub("@", dir)))
    assert.matches("expected a new or empty directory.*\nmine\n$", out)
  end)
end)
