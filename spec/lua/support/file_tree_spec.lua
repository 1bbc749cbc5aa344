-- SPDX-License-Identifier: MIT

local core = require "raft.core"
local file_tree = require "raft.internal.support.file_tree"
local shell = require "raft.internal.support.shell"

describe("file_tree", function()
  local dir

  local function run(format, ...)
    local ok, text = shell.finish("cd %s; %s", dir, shell.line(format, ...))
    assert(ok, text)
    return text
  end

  before_each(function() dir = assert(file_tree.temporary()) end)
  after_each(function()
    assert(file_tree.remove(dir))
    assert.is_nil(core.file_look(dir))
  end)

  it("makes parents, which are as secret as the directory", function()
    assert(file_tree.make(dir .. "/a//b/c/", true))
    assert(file_tree.make(dir .. "/a/b"))
    assert.equal(".\n./a\n./a/b\n./a/b/c", run "find . -perm 700")
  end)

  it("says why it cannot make a directory", function()
    run "touch file"
    assert.matches("/file: File exists$",
      select(2, file_tree.make(dir .. "/file")))
    assert.matches("/file/a: Not a directory$",
      select(2, file_tree.make(dir .. "/file/a/b")))
    assert.equal("exists", select(3, file_tree.create(dir)))
  end)

  it("makes a temporary directory in TMPDIR", function()
    local parent = dir .. "/"
    local getenv = stub(os, "getenv", function() return parent end)
    finally(function() getenv:revert() end)
    assert.equal(dir, file_tree.temporary():match "^(.*)/luaraft%.%w+$")
    parent = dir .. "/none"
    assert.matches("/none: No such file", select(2, file_tree.temporary()))
  end)

  it("removes links, and not what they point to", function()
    run [[mkdir -p kept gone/a/b; touch kept/file gone/a/.file; mkfifo gone/pipe
      ln -s ../../kept gone/a/link; ln -s none gone/broken; ln -s kept link]]
    for _, name in ipairs { "gone", "link/", "none" } do
      assert(file_tree.remove(dir .. "/" .. name))
    end
    assert.equal(".\n./kept\n./kept/file", run "find .")
  end)

  it("refuses a path that ends in no name", function()
    local remove = stub(core, "file_remove")
    for _, path in ipairs { "", "/", "//", ".", "..", "a/.", "a/../" } do
      assert.matches("expected the name", select(2, file_tree.remove(path)))
    end
    remove:revert()
    assert.stub(remove).was_not_called()
  end)

  it("goes on after a failure, and follows no link that stays", function()
    run [[mkdir -p kept gone/a gone/b gone/c; touch kept/file gone/a/x gone/c/x
      ln -s ../../kept gone/b/link; chmod 500 gone/b]]
    local ok, message = file_tree.remove(dir .. "/gone")
    local left = run "chmod -R u+w .; find . | sort"
    if run "id -u" == "0" then -- whom no mode stops
      assert.same({ true, ".\n./kept\n./kept/file" }, { ok, left })
    else
      assert.matches("/gone: Permission denied$", message)
      assert.equal(".\n./gone\n./gone/b\n./gone/b/link\n./kept\n./kept/file",
        left)
    end
  end)
end)
