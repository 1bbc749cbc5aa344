-- SPDX-License-Identifier: MIT
--
-- Runs the model checker TLC on Raft.tla, if TLC_JAR names its tla2tools.jar.

local doctored = require "spec.tla.doctored"
local events_of = require "spec.tla.events"
local needs = require "spec.support.needs"
local runs = require "spec.tla.runs"
local steps = require "spec.tla.steps"
local whole_file = require "spec.support.whole_file"

local JAR = os.getenv("TLC_JAR") or ""
local PASSED = "Model checking completed. No error has been found."

-- The file esc.txt keeps TLC from reporting statistics over the network.
local SCRIPT = [[
jar=$(realpath "$TLC_JAR") && cp -n spec/tla/*.tla spec/tla/*.cfg "$dir" &&
cd "$dir" && mkdir .tlaplus && echo NO_STATISTICS > .tlaplus/esc.txt &&
java -XX:+UseSerialGC -Duser.home=. -Djava.io.tmpdir=. -cp "$jar" tlc2.TLC \
  -workers 1 "$module"
rm -r "$dir"]]

local function output_of(command)
  local pipe = assert(io.popen("exec 2>&1; " .. command))
  local text = pipe:read("*a")
  pipe:close()
  return text
end

-- Checks a module in a copy of spec/tla with one more or one other file, and
-- expects a text in TLC's output.
local function expect(wanted, module, name, text)
  local dir = output_of("mktemp -d"):match("^(/.-)\n$")
  whole_file.write(dir .. "/" .. name, text)
  local output = output_of(("dir='%s' module=%s; "):format(dir, module)
    .. SCRIPT)
  assert(output:find(wanted, 1, true), ("expected %q, got:\n%s\n…\n%s"):format(
    wanted, output:match("Error: [^\n]*\n[^\n]*") or "", output:sub(-1500)))
end

-- Checks Model.cfg with other values of its constants, and without its view.
local function expect_of_model(wanted, constants)
  local text = output_of("cat spec/tla/Model.cfg"):gsub("VIEW View\n", "")
  for name, value in pairs(constants) do
    text = text:gsub(name .. " = [^\n]*", name .. " = " .. value)
  end
  expect(wanted, "Model", "Model.cfg", text)
end

local function expect_of_traces(wanted, traces)
  local list = {}
  for i, records in ipairs(traces) do
    list[i] = steps.of(events_of(records))
  end
  expect(wanted, "Trace", "Runs.tla", steps.module(list))
end

describe("TLC #once", function()
  local it = needs.it(JAR ~= "", "TLC_JAR", it, pending)

  it("finds no error in one election among three members", function()
    expect_of_model(PASSED, { MaxTerm = 2 })
  end)

  it("finds no error in Model.cfg #full", function()
    expect(PASSED, "Model", "Model.cfg", output_of("cat spec/tla/Model.cfg"))
  end)

  it("finds two leaders if a restart may lose a vote", function()
    expect_of_model("Invariant ElectionSafety is violated",
      { MaxTerm = 2, Without = '{"vote_survives_restart"}' })
  end)

  it("accepts traces of the engine", function()
    local traces = {}
    for seed = 1, 10 do
      traces[seed] = runs.record { seed = seed }
    end
    expect_of_traces(PASSED, traces)
  end)

  for _, rule in ipairs(doctored.rules) do
    it("names " .. rule .. " for a falsified trace", function()
      expect_of_traces("broken rule: " .. rule,
        { doctored.falsify(runs.record { seed = 1 }, rule) })
    end)
  end
end)
