-- SPDX-License-Identifier: MIT
--
-- How luaraft lock finds the descendants of its command.

local core = require "raft.core"
local process_tree = require "raft.internal.cli.client.lock.process_tree"

describe("the search for descendants", function ()
  local read, file_look = process_tree.read, core.file_look
  local child

  before_each(function ()
    child = assert(core.process_start { "sh", "-c", "sleep 99 & wait" })
  end)
  after_each(function ()
    process_tree.read, core.file_look = read, file_look
    child:close()
  end)

  -- Returns whether it finds the grandchild, and whether it reads process 1.
  local function search()
    local is_found, has_read_first = false, false
    process_tree.read = function (pid, name)
      has_read_first = has_read_first or tonumber(pid) == 1
      return read(pid, name)
    end
    local ends = core.now() + 30e6
    while not is_found and core.now() < ends do
      core.poll({}, {}, 10e3)
      for _, process in ipairs(process_tree.new(child:pid(),
        true):list "all") do
        is_found = is_found or process.parent == child:pid()
      end
    end
    return { is_found, has_read_first }
  end

  it("does not read the other processes of the host", function ()
    if not file_look "/proc/thread-self/children" then
      return pending "needs a kernel that lists children"
    end
    assert.same({ true, false }, search())
  end)

  it("reads them all if the kernel lists no children", function ()
    core.file_look = function () end
    assert.same({ true, true }, search())
  end)
end)
