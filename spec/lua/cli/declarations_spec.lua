-- SPDX-License-Identifier: MIT
--
-- The declarations of the commands, and what is made from them.

local arguments = require "raft.internal.cli.arguments"
local command_line = require "spec.support.command_line"
local commands = require "raft.internal.cli.commands"
local flag_tree = require "spec.support.flag_tree"
local generator = require "scripts.lib.reference.pages.commands"
local input = require "raft.internal.support.input"
local json = require "raft.internal.support.json"

describe("the commands of luaraft", function ()
  it("take the remaining flags of 1.0.0 as that version did", function ()
    local has, count = {}, 0
    for _, line in ipairs(flag_tree.lines(arguments.parser())) do
      has[line] = true
    end
    for line in io.lines "spec/fixture/flags_1.0.0.txt" do
      assert.is_true(has[line], line)
      count = count + 1
    end
    assert.equal(373, count)
  end)

  it("declare the name and group under which they are listed", function ()
    for _, group in ipairs(commands.GROUPS) do
      for _, name in ipairs(group) do
        local command = commands.load(name)
        assert.same({ name, group.name, "function" },
          { command.name, command.group, type(command.run) })
      end
    end
  end)

  it("load no other command", function ()
    local load = spy.on(commands, "load")
    finally(function () load:revert() end)
    assert.is_table((arguments.read("1", { "serve", "--dir", "d" })))
    assert.spy(load).was_called()
    for _, call in ipairs(load.calls) do
      assert.equal("serve", call.vals[1])
    end
  end)

  it("have their exit codes in the man page #slow", function ()
    local _, page = command_line.run { "man" }
    assert.matches("130: Interrupted.*luaraft lock.* 75: The lock was", page)
  end)

  it("report on stderr if --lcov has stdout", function ()
    local write = stub(require "raft.internal.support.output", "write", true)
    finally(function () write:revert() end)
    local code, out, err = command_line.run { "sim", "--profile", "quiet",
      "--lcov", "-" }
    assert.same({ 0, "" }, { code, out })
    assert.matches("profile quiet", err)
    assert.equal("-", write.calls[1].vals[1])
  end)
end)

describe("the reference of the commands #once", function ()
  it("refuses a name without a meaning, and the reverse", function ()
    assert.error_matches(function ()
      generator.page({ name = "x", flags = { { "--y" } } }, "About.")
    end, "x %-%-y has no meaning")
    assert.error_matches(function ()
      generator.page({ name = "x", exit_on = { busy = 9 } }, "About.")
    end, "exit code 9 has no meaning")
    assert.error_matches(function () generator.pages "@ new\nAbout." end,
      "luaraft dev has no section")
    assert.error_matches(function () generator.pages "@ old\nAbout." end,
      "there is no command old")
  end)

  it("has the keys of sim --json", function ()
    local keys = assert(input.read "docs/reference/json.md")
      :match "\n## luaraft sim and chaos\n(.*)\n### Further keys of chaos"
    local _, out = command_line.run { "sim", "--profile", "quiet", "--json" }
    local ok, line = json.decode(out)
    assert.is_true(ok, line)
    for key in pairs(line) do
      assert.truthy(keys:find("\n| `" .. key .. "` |", 1, true), key)
    end
  end)
end)
