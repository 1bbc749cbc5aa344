-- SPDX-License-Identifier: MIT
--
-- Tests files of recorders that learn steps late, or that record no times.

local check = require "raft.check"
local history = require "raft.history"
local random = require "raft.internal.support.random"
local whole_file = require "spec.support.whole_file"

describe("steps that only a completion lists", function ()
  -- Each transaction is { type, steps of the completion, of the invocation }.
  local function verdict(...)
    local path, lines = os.tmpname(), {}
    for i, txn in ipairs { ... } do
      lines[i] = ("{:process %d :type :invoke :f :txn :value %s}\n"
        .. "{:process %d :type :%s :f :txn :value %s}\n")
        :format(i, txn[3] or "[]", i, txn[1], txn[2])
    end
    whole_file.write(path, table.concat(lines))
    local h = assert(history.read(path))
    os.remove(path)
    assert.is_nil(h:operation(1).output)
    local result = check.transactions(h, { isolation = "serializable" })
    return result.anomalies[1] or result.verdict
  end

  local READ = { "ok", "[[:r :x 5]]" }

  it("may have happened", function ()
    assert.equal("valid", verdict({ "info", "[[:w :x 5]]" }, READ))
    assert.equal("valid", verdict({ "info", "[[:w :x 5]]", "nil" }, READ))
    assert.equal("valid", verdict({ "info", "[[:append :x 5]]" },
      { "ok", "[[:r :x [5]]]" }))
  end)

  it("excuse no anomaly", function ()
    assert.equal("G1a", verdict({ "fail", "[[:w :x 5]]" }, READ))
    assert.equal("unwritten-element", verdict({ "info", "[[:w :x 4]]" }, READ))
    assert.equal("G-single", verdict({ "info", "[[:w :x 5] [:w :y 5]]" },
      { "ok", "[[:r :x 5] [:r :y nil]]" }))
  end)

  it("are ignored if no read needs them", function ()
    for _, value in ipairs { "[[:w :x 5]]", ":timed-out", "[:error nil 7 []]",
                             "[[:w :x 99999999999999999999999]]", "504" } do
      assert.equal("valid", verdict({ "info", value }, { "ok", "[[:w :x 5]]" },
        READ))
    end
  end)
end)

describe("a timed-out write", function ()
  it("may have written the integer of its completion", function ()
    local path = os.tmpname()
    finally(function () os.remove(path) end)
    for value, input in pairs { ["5"] = 5, ["[:timeout]"] = false } do
      whole_file.write(path, "{:process 1 :type :invoke :f :write}\n"
        .. "{:process 1 :type :info :f :write :value " .. value .. "}")
      assert.equal(input or nil, history.read(path):operation(1).input)
    end
  end)

  it("has not written an error code", function ()
    local path = os.tmpname()
    finally(function () os.remove(path) end)
    for _, row in ipairs { { "fail", "nil", "1" }, { "info", "1", "1" },
                           { "info", "nil", '"a"' } } do
      whole_file.write(path, ([[
        {:process 1 :type :invoke :f :put}
        {:process 1 :type :%s :f :put :value 500}
        {:process 2 :type :invoke :f :put :value %s}
        {:process 2 :type :ok :f :put :value %s}
      ]]):format(row[1], row[2], row[3]))
      assert.is_nil(history.read(path):operation(1).input)
    end
  end)
end)

describe("joined sessions without times", function ()
  it("are decided by the order within each session", function ()
    local draw, state, h = random.new(1), {}, history.new()
    local sessions = { {}, {}, {}, {}, {} }
    for value = 1, 1000 do
      local one, other, written = draw:number(20), draw:number(20),
        draw:number(20)
      table.insert(sessions[draw:number(5)], { { "r", one, state[one] },
        { "r", other, state[other] }, { "w", written, value } })
      state[written] = value
    end
    for process, txns in ipairs(sessions) do
      for _, steps in ipairs(txns) do
        h:ok(h:invoke(process, "txn", nil, steps), steps)
      end
    end
    for _, level in ipairs { "serializable", "snapshot-isolation" } do
      local result = check.transactions(h,
        { isolation = level, states = 500000 })
      assert.same({ "valid", level }, { result.verdict, result.isolation })
    end
  end)
end)
