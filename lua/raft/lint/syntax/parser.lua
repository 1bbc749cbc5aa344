-- SPDX-License-Identifier: MIT
--
-- parser.lua - lists the names, assignments and calls of a Lua file, and finds
-- the local variable that each name stands for. The file is known to compile,
-- so the parser accepts more than Lua does.

local tokens = require "raft.machine.tokens"
local set_of = require("raft.support.list").set_of

local parser = {}

---@class raft.lint.Node an expression
---@field kind "name"|"index"|"call"|"other"
---@field line integer?
---@field name string? of a variable, or of a field after a dot or a colon
---@field variable table? the same for all uses of a local; nil: it is a global
---@field base raft.lint.Node? what is indexed or called
---@field arguments raft.lint.Node[]?
---@field is_method boolean? an index with a colon
---@field is_base boolean? it is indexed with a dot or brackets
---@field is_set boolean? it is assigned to
---@field is_tested boolean? it is a condition, or is compared
---@field is_in_function boolean? of a name

---@class raft.lint.Syntax
---@field names raft.lint.Node[]
---@field calls raft.lint.Node[]
---@field assignments { target: raft.lint.Node, value: raft.lint.Node? }[] also
--- those of 'local' and 'function'

---@class raft.lint.Parser: raft.lint.Syntax
---@field tokens raft.machine.Token[]
---@field at integer
---@field scope table<string, table> variables by name
---@field depth integer of functions
local Parser = {}
Parser.__index = Parser

local ENDS_BLOCK = set_of "else elseif end until eof"
local UNARY = set_of "not - # ~"
local BINARY = set_of "+ - * / // % ^ .. & | ~ << >> < <= > >= == ~="
local UNKNOWN_SYNTAX = {}

-- ---- tokens and scopes ------------------------------------------------------

function Parser:peek(ahead)
  return self.tokens[math.min(self.at + (ahead or 0), #self.tokens)]
end

function Parser:accept(kind)
  local token = self:peek()
  if token.kind == kind then
    self.at = self.at + 1
    return token
  end
end

function Parser:expect(kind)
  return self:accept(kind) or error(UNKNOWN_SYNTAX)
end

function Parser:accept_any(kinds)
  return kinds[self:peek().kind] and self:accept(self:peek().kind)
end

-- Opens a scope, and returns the one to go back to.
function Parser:enter()
  local outer = self.scope
  self.scope = setmetatable({}, { __index = outer })
  return outer
end

function Parser:declare(name)
  self.scope[name] = {}
  return { kind = "name", name = name, variable = self.scope[name] }
end

function Parser:assign(targets, values)
  for i, target in ipairs(targets) do
    target.is_set = true
    table.insert(self.assignments, { target = target, value = values[i] })
  end
end

-- ---- expressions ------------------------------------------------------------

function Parser:name()
  local token = self:expect "name"
  local node = { kind = "name", name = token.text, line = token.line,
    variable = self.scope[token.text] or self.scope._ENV,
    is_in_function = self.depth > 0 }
  table.insert(self.names, node)
  return node
end

-- Reads .name, :name or [key], if one follows.
function Parser:index(base)
  local node = { kind = "index", base = base, line = self:peek().line }
  if self:accept "[" then
    self:expression()
    self:expect "]"
  elseif self:accept "." then
    node.name = self:expect("name").text
  elseif self:accept ":" then
    node.name, node.is_method = self:expect("name").text, true
  else
    return nil
  end
  base.is_base = not node.is_method
  return node
end

-- Reads the arguments of a call, if they follow.
function Parser:call(base)
  local node = { kind = "call", base = base, line = self:peek().line,
    arguments = {} }
  if self:accept "(" then
    if not self:accept ")" then
      node.arguments = self:expressions()
      self:expect ")"
    end
  elseif self:peek().kind == "{" or self:peek().kind == "literal" then
    node.arguments[1] = self:operand()
  else
    return nil
  end
  table.insert(self.calls, node)
  return node
end

function Parser:suffixed()
  local node
  if self:accept "(" then
    node = self:expression()
    self:expect ")"
  else
    node = self:name()
  end
  while true do
    local outer = self:index(node) or self:call(node)
    if not outer then
      return node
    end
    node = outer
  end
end

function Parser:constructor()
  while not self:accept "}" do
    if self:accept "[" then
      self:expression()
      self:expect "]"
      self:expect "="
    elseif self:peek(1).kind == "=" then
      self.at = self.at + 2
    end
    self:expression()
    local _ = self:accept "," or self:accept ";"
  end
end

function Parser:function_body(is_method)
  local outer = self:enter()
  if is_method then
    self:declare "self"
  end
  self:expect "("
  while not self:accept ")" do
    if not (self:accept "," or self:accept "...") then
      self:declare(self:expect("name").text)
    end
  end
  self.depth = self.depth + 1
  self:statements()
  self:expect "end"
  self.depth, self.scope = self.depth - 1, outer
end

function Parser:operand()
  local operator = self:accept_any(UNARY)
  if operator then
    self:operand().is_tested = operator.kind == "not"
  elseif self:accept "{" then
    self:constructor()
  elseif self:accept "function" then
    self:function_body()
  elseif not (self:accept "literal" or self:accept "...") then
    return self:suffixed()
  end
  return { kind = "other" }
end

-- Reads the operators that bind tighter than 'and'. Their order is of no use.
function Parser:comparison()
  local node = self:operand()
  while true do
    local operator = self:accept_any(BINARY)
    if not operator then
      return node
    end
    local is_tested = operator.kind == "==" or operator.kind == "~="
    node.is_tested, self:operand().is_tested = is_tested, is_tested
    node = { kind = "other" }
  end
end

-- 'a and b' stands for b, and 'a or b' for a.
function Parser:expression()
  local node = self:comparison()
  while self:accept "and" do
    node.is_tested = true
    node = self:comparison()
  end
  if self:accept "or" then
    self:expression()
  end
  return node
end

function Parser:expressions()
  local list = {}
  repeat
    list[#list + 1] = self:expression()
  until not self:accept ","
  return list
end

-- ---- statements -------------------------------------------------------------

function Parser:block()
  local outer = self:enter()
  self:statements()
  self.scope = outer
end

function Parser:new_names()
  local names = {}
  repeat
    names[#names + 1] = self:expect("name").text
    if self:accept "<" then
      self.at = self.at + 2
    end
  until not self:accept ","
  return names
end

function Parser:if_statement()
  repeat
    self:expression().is_tested = true
    self:expect "then"
    self:block()
  until not self:accept "elseif"
  if self:accept "else" then
    self:block()
  end
  self:expect "end"
end

function Parser:do_statement()
  self:block()
  self:expect "end"
end

function Parser:while_statement()
  self:expression().is_tested = true
  self:expect "do"
  self:do_statement()
end

function Parser:for_statement()
  local names = self:new_names()
  local _ = self:accept "=" or self:expect "in"
  self:expressions()
  local outer = self:enter()
  for _, name in ipairs(names) do
    self:declare(name)
  end
  self:expect "do"
  self:do_statement()
  self.scope = outer
end

function Parser:repeat_statement()
  local outer = self:enter()
  self:statements()
  self:expect "until"
  self:expression().is_tested = true
  self.scope = outer
end

function Parser:function_statement()
  local target = self:name()
  while self:peek().kind ~= "(" do
    target = self:index(target) or error(UNKNOWN_SYNTAX)
  end
  self:assign({ target }, {})
  self:function_body(target.is_method)
end

function Parser:local_statement()
  if self:accept "function" then
    self:declare(self:expect("name").text)
    self:function_body()
    return
  end
  local targets, values = self:new_names(), {}
  if self:accept "=" then
    values = self:expressions()
  end
  for i, name in ipairs(targets) do
    targets[i] = self:declare(name)
  end
  self:assign(targets, values)
end

function Parser:return_statement()
  if not ENDS_BLOCK[self:peek().kind] and self:peek().kind ~= ";" then
    self:expressions()
  end
end

function Parser:call_or_assignment()
  local targets = { self:suffixed() }
  if targets[1].kind ~= "call" then
    while self:accept "," do
      targets[#targets + 1] = self:suffixed()
    end
    self:expect "="
    self:assign(targets, self:expressions())
  end
end

local STATEMENTS = {
  ["do"] = Parser.do_statement, ["for"] = Parser.for_statement,
  ["function"] = Parser.function_statement, ["if"] = Parser.if_statement,
  ["local"] = Parser.local_statement, ["repeat"] = Parser.repeat_statement,
  ["return"] = Parser.return_statement, ["while"] = Parser.while_statement,
}

function Parser:statements()
  while not ENDS_BLOCK[self:peek().kind] do
    local keyword = self:accept_any(STATEMENTS)
    if keyword then
      STATEMENTS[keyword.kind](self)
    elseif self:accept "::"
       or self:peek().text == "goto" and self:peek(1).kind == "name" then
      self.at = self.at + 2
    elseif not (self:accept ";" or self:accept "break") then
      self:call_or_assignment()
    end
  end
end

---@param text string Lua source
---@return raft.lint.Syntax? syntax nil: the file has syntax of a newer Lua
function parser.read(text)
  local self = setmetatable({ tokens = tokens.read(text), at = 1, scope = {},
    depth = 0, names = {}, calls = {}, assignments = {} }, Parser)
  local ok, raised = pcall(self.statements, self)
  if ok then
    return self
  elseif raised ~= UNKNOWN_SYNTAX then
    error(raised, 0)
  end
  return nil
end

return parser
