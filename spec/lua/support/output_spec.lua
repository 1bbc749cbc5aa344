-- SPDX-License-Identifier: MIT
--
-- Tests which existing files an output file may overwrite.
local output = require "raft.internal.support.output"
local raft = require "raft"
local whole_file = require "spec.support.whole_file"

describe("output", function ()
  local path

  before_each(function ()
    path = os.tmpname()
  end)

  after_each(function ()
    os.remove(path)
  end)

  local function put(text)
    local file = assert(io.open(path, "wb"))
    assert(file:write(text) and file:close())
  end

  local read = whole_file.read

  it("overwrites only files that luaraft wrote", function ()
    local history = require("raft.history").new {}
    history:ok(history:invoke(1, "write", "x", 1, 0), 1, 5)
    local writers = {
      page = function ()
        return require("raft.report").html({ records = {}, nodes = 1 }, path)
      end,
      records = function ()
        return require("raft.report").jsonl({ records = {}, nodes = 1 }, path)
      end,
      jsonl = function ()
        return history:write(path, "jsonl")
      end,
      edn = function ()
        return history:write(path, "edn")
      end,
      metrics = function ()
        local text = require("raft.internal.member.node.metrics").text({},
          { { "h:1", false } })
        return output.swap(path, "metrics", text)
      end,
      schedule = function ()
        return output.write(path, "schedule", { require("raft.schedule").text {
          sim_options = {}, schedule = {} } })
      end,
    }
    for name, write in pairs(writers) do
      put ""
      assert(write())
      assert.is_true(#read(path) > 0, name)
      assert(write()) -- overwrites its own earlier output
      for _, source in ipairs { "#!/bin/sh\n", "-- a machine\nreturn {}\n",
        "{:deps {}}\n", '{\n  "name": "mine"\n}\n' } do
        put(source)
        local ok, message = write()
        assert.is_nil(ok, name)
        assert.matches(path .. ": it exists and is not ", message, 1, true)
        assert.equal(source, read(path))
      end
    end
  end)

  it("does not replace device files", function ()
    assert(output.swap("/dev/null", "metrics", "# HELP raft_up x\n"))
    assert.equal("other", (raft.core.file_look "/dev/null"))
    local ok, message = output.write("/dev/full", "page", { "x" })
    assert.same({ nil, "/dev/full: No space left on device" },
      { ok, message })
  end)

  it("resolves a name collision between two writers", function ()
    assert.same({ nil, path .. ": File exists", "exists" },
      { raft.core.file_create(path) })
    put "first"
    local name, _, is_new = output.create(path, "second")
    finally(function () os.remove(name) end)
    assert.same({ path .. "-2", true }, { name, is_new })
    assert.same({ "first", "second" }, { read(path), read(name) })
    assert.equal(name, (output.create(path, "second")))
    assert.is_nil((output.create(path .. "/x", "")))
  end)
end)
