-- SPDX-License-Identifier: MIT
--
-- Runs lua-language-server on a user's project, with luaraft as its library.
-- The server must warn on each line that ends with "-- slip", and on no other.

local Cluster = require "spec.real.cluster"
local files = require "raft.support.files"

local SERVER = "PATH=$PATH:$(echo $PWD/build/types/server-*/bin);"

local SETTINGS = [[{ "runtime.version": "Lua 5.4",
  "diagnostics.globals": ["vim"], "workspace.checkThirdParty": false,
  "workspace.library": [
    "%s", "${3rd}/busted/library", "${3rd}/luassert/library"] }]]

local SLIPS = [[
local raft, service = require "raft", require "raft.service"
local nemesis = raft.nemesis
local client = raft.client { "127.0.0.1:7101" }
client:propse { "get" } -- slip
client:query({ "get" }, { timeout = true }) -- slip
raft.plain("127.0.0.1:7101"):qery {} -- slip
raft.clint {} -- slip
raft.backup.sav {} -- slip
raft.ordered.kyes {} -- slip
raft.unit("shop.lua"):advnce "1s" -- slip
service.invarient() -- slip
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
function Shop.question:count() return self.count + 1 end
function Shop.timer:expire() self:wake "shop" end

local Plain = service.new() -- without the annotation
function Plain:helper() self.count = 1 end
function Plain.command:go()
  self:helper()
  self:after("1s") -- slip
end
]]

local function write(path, text)
  local file = assert(io.open(path, "w"))
  file:write(text)
  file:close()
end

describe("a user's editor #once", function ()
  if Cluster.sh(SERVER .. "command -v lua-language-server") ~= 0 then
    pending "needs lua-language-server, which scripts/types installs"
    return
  end

  it("warns of slips, and not of correct programs", function ()
    local dir = Cluster.folder()
    finally(function () Cluster.sh("rm -r " .. dir) end)
    write(dir .. "/.luarc.json", SETTINGS:format(files.path "library"))
    write(dir .. "/slips.lua", SLIPS)
    local _, output = Cluster.sh((SERVER .. "d=%s; mkdir $d/p;"
      .. " mv $d/.luarc.json $d/slips.lua $d/p;"
      .. " cp -r docs/examples scripts/chaos $d/p;"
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
