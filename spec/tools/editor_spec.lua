-- SPDX-License-Identifier: MIT
--
-- Runs lua-language-server on a user's project, as luaraft new makes it.
-- The server must warn on each line that ends with "-- slip", and on no other.

local Cluster = require "spec.real.cluster"
local whole_file = require "spec.support.whole_file"

local SERVER = "PATH=$PATH:$(echo $PWD/build/types/server-*/bin);"

local SLIPS = [[
local raft, service = require "raft", require "raft.service"
local nemesis = raft.nemesis
local client = raft.client { "127.0.0.1:7101" }
client:propse { "get" } -- slip
client:query({ "get" }, { timeout = true }) -- slip
raft.plain("127.0.0.1:7101"):qery {} -- slip
client:query({ "get" }, { read = "folower" }) -- slip
raft.clint {} -- slip
raft.backup.sav {} -- slip
raft.ordered.kyes {} -- slip
raft.unit("shop.lua"):advnce "1s" -- slip
service.invarient() -- slip
require("raft.atomic").limit(1000)
require("raft.atomic").limt(1000) -- slip
nemesis.partition { kind = "isolat" } -- slip
nemesis.network { kind = "bandwidth" }
nemesis.disk { kind = os.getenv "KIND" or "slow" }
raft.scenario({ duration = "1s" }):run() -- slip
raft.scenario {
  members = "three", -- slip
  nemesis = nemesis.partiton {}, -- slip
  workload = raft.workload.regster {}, -- slip
  run = function(cluster)
    cluster:crsh(1) -- slip
    cluster:client():propse {} -- slip
  end,
}

---@class Shop: raft.Handlers<Shop>, raft.Checked
local Shop = service.new()
function Shop:init() self.count, self.holder = 0, nil end
function Shop:price(n) return self.count * n end
function Shop.command:buy(n)
  self.holder, self.total = "ann", (self.total or 0) + self:price(n)
  self.timer.expire(self)
  self:aftr("1s", "expire") -- slip
  self:prise(n) -- slip
end
function Shop.query:count() return self.count + 1 end
function Shop.timer:expire() self:wake "shop" end

---@class Counter: raft.Machine
local Counter = {}
Counter.__index = Counter
function Counter.new() return setmetatable({ n = 0 }, Counter) end
function Counter:apply(_, entry)
  self.n = self.n + entry.time + entry.random(6)
  return entry.tme -- slip
end

local Plain = service.new() -- without the annotation
function Plain:helper() self.count = 1 end
function Plain.command:go()
  self:helper()
  self:after("1s") -- slip
end
]]

local write = whole_file.write

-- Adds the tutorial's code to the project, and keeps a copy in old/ as it does.
local function follow_tutorial(project)
  local seats = whole_file.read(project .. "/seats.lua")
  local page = whole_file.read "docs/tutorial.md"
  for before, block in page:gmatch "([^\n]*)\n\n```lua\n(.-)```" do
    local verb, name = before:match "(%a+) `([^`]+)`:$"
    if verb == "as" then
      write(project .. "/" .. name, block)
    elseif verb ~= "in" then
      seats = seats:match "^(.*)return Seats\n$" .. block .. "return Seats\n"
    end
  end
  assert.matches("Seats.timer:expire", seats, 1, true)
  write(project .. "/seats.lua", seats)
  assert.equal(0, (Cluster.sh(("cd %s; mkdir old; cp seats.lua old")
    :format(project))))
end

describe("a user's editor #once #all", function ()
  if Cluster.sh(SERVER .. "command -v lua-language-server") ~= 0 then
    pending "needs lua-language-server, which scripts/types installs"
    return
  end

  it("warns of slips, and not of correct programs", function ()
    local dir = Cluster.folder()
    finally(function () Cluster.sh("rm -r " .. dir) end)
    assert.equal(0, (Cluster.sh(("%s new %s/p"):format(Cluster.COMMAND, dir))))
    write(dir .. "/p/slips.lua", SLIPS)
    follow_tutorial(dir .. "/p")
    local _, output = Cluster.sh((SERVER .. "d=%s;"
      .. " cp -r docs/examples scripts/chaos $d/p; rm $d/p/examples/*_nvim.lua;"
      .. " rm -r $d/p/examples/quota;" -- it uses the globals of HAProxy
      .. " NO_COLOR=1 lua-language-server --check $d/p --checklevel Warning"
      .. " --logpath $d/log --metapath $d/meta"):format(dir))
    local expected, found, number = {}, {}, 0
    for line in SLIPS:gmatch "(.-)\n" do
      number = number + 1
      if line:find "%-%- slip$" then
        expected["slips.lua:" .. number] = true
      end
    end
    for place in output:gmatch "([%w_]+%.lua:%d+):%d+ %[" do
      found[place] = true
    end
    assert.same(expected, found, output)
  end)
end)
