-- SPDX-License-Identifier: MIT
--
-- calls.lua write|upgrade MACHINE STATE SEED busy|idle - runs in the root of a
-- release, with its modules. "write" stores code and a snapshot in the file
-- STATE. "upgrade" continues from there, and prints a line for each call.
--
-- With "busy", tasks run across the upgrade. With "idle", they end before it,
-- and the calls wait for the rebuilds of the indexes.
--
-- Releases may size batches differently. So seeded calls change no record that
-- a task selects, and only the end of a task is printed.

-- The rig loads this module, which needs a probe that earlier builds lack.
package.loaded["spec.support.workshop"] = {}

local Rig = require "spec.services.rig"
local core = require "raft.core"

-- Before 2.1, the private modules were not below raft.internal.
local has_internal = pcall(require, "raft.internal.support.json")
local json = require(has_internal and "raft.internal.support.json"
  or "raft.support.json")
local version = require(has_internal and "raft.internal.member.upgrade.version"
  or "raft.upgrade.version")

local mode, machine, path, seed = arg[1], arg[2], arg[3], tonumber(arg[4])
local is_idle = arg[5] == "idle"

local WORDS = { "Chair", "lamp", "Crème", "STRASSE", "Straße", "Ёлка", "οδός",
  "أحمد", "أثاث", "Երևան", "Ɑ", "ガイド", "登录", "<b>", "v1_2", "" }
local BIKES, OTHERS = 60, 300 -- the ads that tasks select, and the rest
local PAGES = 400 -- importing them takes over half of a command's steps
local TASKS = { { "refund", "words", "bike" },
  { "both", "words", { "red", "bike" }, { reverse = true } },
  { "cheap", "own", "bike", { max = 7 } }, { "tagged", "tag", "sport" } }

local rig

-- The generator of a release might change.
local function draw(count)
  seed = (seed * 16807 + 1) % 2147483647
  return math.floor(seed % count) + 1
end

local function word()
  return WORDS[draw(#WORDS)]
end

local function other_ad(id)
  return { id = id, title = word() .. " " .. word(), price = draw(9),
    tags = { word(), word() } }
end

local function pages(edition, first, last)
  local list = {}
  for id = first, last do
    local words = { "edition" .. edition }
    for i = 1, 400 do
      words[i + 1] = "w" .. (i * 31 + id) % 200
    end
    list[#list + 1] = { id = id, text = table.concat(words, " ") }
  end
  return list
end

local function tick(count)
  for _ = 1, count do
    rig.time = rig.time + 10000
    rig:apply { elapsed = 10000 }
  end
end

local function must(...)
  local _, problem = rig:run(...)
  assert(not problem, problem)
end

local function finish_tasks()
  must "top_up"
  must "timers.retry"
  tick(1000)
  assert(not rig.next_tick, "a task does not end")
end

local function write()
  local code = assert(version.collect({ machine = machine }, {}))
  rig = Rig.of(assert(core.machine_open({ machine = machine }, code, 1)))
  for id = 1, OTHERS do
    must("put", other_ad(id))
  end
  for i = 1, BIKES do
    must("put", { title = i % 3 == 0 and "bike" or "Red bike", price = draw(9),
      tags = { "sport" } })
  end
  for _, name in ipairs(WORDS) do
    rig:run("register", name)
  end
  for id = 1, PAGES, 100 do
    must("import", pages(1, id, id + 99))
  end
  must("import", pages(2, 1, PAGES))
  for _, task in ipairs(TASKS) do
    must("start", task[1], task[2], task[3], task[4])
  end
  tick(4)
  if is_idle then
    finish_tasks()
  end
  local pieces = {}
  assert(rig.machine:snapshot())
  for piece in function() return assert(rig.machine:pull()) end do
    if piece == "" then
      break
    end
    pieces[#pieces + 1] = piece
  end
  local file = assert(io.open(path, "wb"))
  assert(file:write(version.encode { code = code, pieces = pieces,
    index = rig.index, time = rig.time }))
  assert(file:close())
end

local function call(method, name, ...)
  local answer, problem = rig[method](rig, name, ...)
  local subject = type((...)) ~= "table" and (...) or nil
  print(name, json.encode { subject = subject, answer = answer,
    problem = problem })
end

local function search()
  call("ask", "search", ({ "words", "own", "tag" })[draw(3)], word(),
    { limit = draw(3), reverse = draw(2) == 1 })
end

local SEEDED = { search, search,
  function() call("run", "register", word() .. " " .. word()) end,
  function() call("run", "put", other_ad(draw(OTHERS))) end,
  function() call("run", "update", draw(OTHERS), { title = word() }) end,
  function() call("run", "update", draw(OTHERS), { tags = { a = 1 } }) end,
  function() call("run", "delete", draw(OTHERS)) end,
}

local function upgrade()
  local file = assert(io.open(path, "rb"))
  local stored = version.decode(file:read "*a")
  file:close()
  rig = Rig.of(assert(core.machine_open({ machine = machine }, stored.code, 1)))
  assert(rig.machine:restore(stored.pieces))
  rig.index, rig.time = stored.index + 1, stored.time
  assert(rig.machine:prepare { number = 2, index = rig.index, time = rig.time,
    code = assert(version.collect({ machine = machine }, stored)) })
  assert(rig.machine:switch())
  for _, task in ipairs(TASKS) do
    assert(rig:ask("is_running", "visit", task[1]) == not is_idle)
  end
  if is_idle then
    finish_tasks()
  end
  call("run", "import", pages(3, 1, PAGES))
  call("run", "start", "late", "own", "red")
  for _, name in ipairs(WORDS) do
    call("run", "register", name)
  end
  for round = 1, 200 do
    for _ = 1, 5 do
      SEEDED[draw(#SEEDED)]()
    end
    tick(1)
    if round == 3 then
      assert(rig:restore(rig))
    end
  end
  finish_tasks()
  call("ask", "outcome", "late")
  for _, task in ipairs(TASKS) do
    call("ask", "outcome", task[1])
  end
end

if mode == "write" then
  write()
else
  upgrade()
end
