---@meta _
-- SPDX-License-Identifier: MIT
--
-- types.lua - types for the language server of a user's editor. Nothing loads
-- this file. spec/tools/editor_spec.lua shows what the server finds with it.

---@alias raft.ReadKind "linear"|"lease"|"follower"|"stale"

-- In "function Shop.command:x()", 'self' has the type of Shop.command. So the
-- tables of handlers are declared with the type of the service. A class with
-- [string] comes last among parents, because it hides the fields of later ones.

---@class raft.Service: raft.service.Methods, raft.service.Fields
---@field command raft.Service
---@field query raft.Service
---@field ready raft.Service
---@field timer raft.Service

---@class raft.service.Fields
---@field [string] any the state of the service

-- Nothing leads from Shop.command back to Shop, so the server cannot tell a
-- misspelt method from one of the user's. This line above "local Shop" lets it:
--
--   ---@class Shop: raft.Handlers<Shop>, raft.Checked
--
-- A handler's 'self' is then Shop|raft.service.Self. That fits the first
-- parameter of a method only if Shop or the library defines the method.

---@class raft.Handlers<T>
---@field command T
---@field query T
---@field ready T
---@field timer T

---@class raft.Checked: raft.Service
---@field command raft.service.Self
---@field query raft.service.Self
---@field ready raft.service.Self
---@field timer raft.service.Self

---@class raft.service.Self: raft.service.Methods, raft.service.NoMethods
---@field snapshot fun(self: any): table
---@field restore fun(self: any, image: table)

---@class raft.service.NoMethods
---@field [string] any|fun(self: "no such method"|raft.service.Self, ...): ...

-- A plain state machine has this line above "local Counter":
--
--   ---@class Counter: raft.Machine

---@class raft.Entry
---@field index integer the command's index in the log
---@field time integer the leader's time, in microseconds since 1970
---@field client string? the name in the client's certificate
---@field random fun(m: integer?, n: integer?): number like math.random
---@field full string? only while the leader's memory is full: the error with
--- which a machine without rollback refuses to add to its state

-- luacheck: no unused

---@class raft.Machine
local Machine = {}

---@param command any
---@param entry raft.Entry
---@return any answer
function Machine:apply(command, entry) end

---@param entry raft.Entry
function Machine:on_tick(entry) end
