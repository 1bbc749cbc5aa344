-- SPDX-License-Identifier: MIT
--
-- The adapter for Go, with a program that is no Raft.

local raft = require "raft"
local sim_command = require "spec.support.sim_command"

local PROGRAM = [[
package main

import (
  "fmt"
  "time"

  "it/luaraft"
)

type Note struct {
  Count int   `json:"count,omitempty"`
  Items []int `json:"items"`
}

func main() { luaraft.Run(start) }

func start(node *luaraft.Node) {
  var state struct {
    From  int    `json:"from"`
    Items []int  `json:"items"`
    Rang  string `json:"rang"`
  }
  node.Show(&state)
  node.Load("items", &state.Items)
  luaraft.On(node, func(_ Note, from int) { state.From = from })
  node.OnRequest(func(request *luaraft.Request) {
    var body struct {
      Type string
      Code int
      Items []int
      A, B, C, D luaraft.Value
    }
    request.Command.Decode(&body)
    var result any = node.ID
    switch body.Type {
    case "fail":
      node.Fail(request, body.Code, "no")
      return
    case "greet":
      node.Send(node.Peers[0], Note{})
    case "keep":
      state.Items = body.Items
      node.Store("items", body.Items)
      node.Sync()
    case "forget":
      node.Sync() // so that only Delete makes the next one necessary
      node.Delete("items")
      node.Sync()
    case "ring":
      node.After("a", time.Millisecond, func() { state.Rang += "a" })
      node.After("b", time.Millisecond, func() { state.Rang += "b" })
      node.Cancel("a")
    case "same":
      result = []bool{body.A == luaraft.ValueOf("<é>"),
        body.B == luaraft.ValueOf([]any{"&", 1<<53 - 1}),
        body.C == luaraft.ValueOf(struct{ Y, X int }{2, 1}),
        body.D == luaraft.ValueOf(nil)}
    case "twice":
      fmt.Println("no message")
      node.Reply(request, 1)
    case "stranger":
      node.Send(3, Note{})
    case "number":
      node.After("a", 50, func() {})
    case "any":
      node.Store("items", []any{1})
    case "flood":
      for {
        node.Log("again")
      }
    }
    node.Reply(request, result)
  })
}
]]

describe("a program in Go #all #once", function()
  local command

  lazy_setup(function()
    command = sim_command.open()
    command:write("it.go", PROGRAM)
    command:write("go.mod", "module it\n\ngo 1.19\n")
    local code, _, err = command:shell [[mkdir luaraft &&
      cp "$(luaraft files luaraft.go)" luaraft && go build -buildvcs=false]]
    assert.equal(0, code, err)
  end)
  lazy_teardown(function() command:close() end)

  local function run(fn, given)
    given = given or {}
    return raft.scenario { members = 2, observer = given.observer,
      program = { command.folder .. "/it", names_from = given.names_from },
      run = function(cluster)
        fn(cluster:client(2, { only = true }), cluster)
      end }:run()
  end

  local function passes(fn, given)
    local result = run(fn, given)
    assert(result.ok, result.violation and result.violation.text)
  end

  it("fails a request, definitely or not", function()
    passes(function(client)
      for number, wanted in pairs { [11] = "conflict", [13] = "unknown" } do
        local _, _, code, detail = client:try("propose",
          { type = "fail", code = number })
        assert.same({ wanted, { type = "error", code = number, text = "no" } },
          { code, detail.body })
      end
    end)
  end)

  for first = 0, 1 do
    it("counts from 1 if names count from n" .. first, function()
      passes(function(client, cluster)
        assert.equal(2, client:propose { type = "greet" })
        cluster:sleep "50ms"
        assert.equal(2, cluster:status(1).program.from)
      end, { names_from = first })
    end)
  end

  it("sends a 0 and a nil slice so that checks can read them", function()
    local sent
    passes(function(client) client:propose { type = "greet" } end,
      { observer = function(event)
        if event.kind == "send" then
          sent = event.message
        end
      end })
    assert.same({ 0, {} }, { sent.count, sent.items })
  end)

  it("shows each change of a list", function()
    passes(function(client, cluster)
      for _, items in ipairs { { 1, 2 }, { 1, 23 }, { 1, 23, 4 }, { 1 }, { 5 },
                               { 5, 6 }, { 7, 6 } } do
        client:propose { type = "keep", items = items }
        assert.same(items, cluster:status(2).program.items)
      end
    end)
  end)

  it("keeps what it has stored, until it deletes it", function()
    local syncs = 0
    passes(function(client, cluster)
      for _, row in ipairs { { "keep", { 4 } }, { "forget", {} } } do
        client:propose { type = row[1], items = { 4 } }
        cluster:crash(2)
        cluster:restart(2)
        cluster:sleep "50ms"
        assert.same(row[2], cluster:status(2).program.items)
      end
    end, { observer = function(event)
      if event.kind == "sync" then
        syncs = syncs + 1
      end
    end })
    assert.equal(2, syncs)
  end)

  it("is built for luaraft chaos too", function()
    command:write("it.lua", [[return require "raft".scenario { members = 2,
      program = "it.go", run = function(cluster)
        assert(cluster:client(2, { timeout = "20s" }):propose { type = "x" })
      end }]])
    local code, out, err = command:shell "luaraft chaos it.lua"
    assert.equal(0, code, out .. err)
  end)

  it("cancels a timer", function()
    passes(function(client, cluster)
      client:propose { type = "ring" }
      cluster:sleep "50ms"
      assert.equal("b", cluster:status(2).program.rang)
    end)
  end)

  it("compares values, however JSON has written them", function()
    passes(function(client)
      assert.same({ true, true, true, true }, client:propose { type = "same",
        a = "<é>", b = { "&", 9007199254740991 }, c = { X = 1, Y = 2 } })
    end)
  end)

  it("names the line that misuses the node", function()
    for kind, text in pairs { twice = "a request that has no answer yet",
      stranger = "1 to 2, got 3", number = "a delay such as",
      any = "holds an interface", flood = "more than 50000 outputs" } do
      assert.matches("it%.go:%d+: panic: .*" .. text, run(function(client)
        client:propose { type = kind }
      end).violation.text)
    end
  end)
end)
