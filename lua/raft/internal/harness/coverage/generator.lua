-- SPDX-License-Identifier: MIT
--
-- generator.lua - finds the function 'commands' and the code that only it uses.
-- That is test code, which no member runs.
--
-- A definition is a file, a variable at the top of a file, or a field of the
-- table that a file returns. It is test code if test code uses it, nothing else
-- mentions it, and none of its functions has run. When in doubt, it is not.

local generator = {}

---@class raft.coverage.Definition
---@field tokens table<raft.machine.Token, true> those that it consists of
---@field mentions table<raft.machine.Token, boolean> true: it is surely meant

local function definition_of(all, key)
  all[key] = all[key] or { tokens = {}, mentions = {} }
  return all[key]
end

local function define(all, key, tokens, range)
  local own = definition_of(all, key).tokens
  for at = range.first, range.last do
    own[tokens[at]] = true
  end
end

-- Returns the name of the file that the token 'at' requires, if it does so.
local function required_at(tokens, at)
  if tokens[at] and tokens[at].text == "require" then
    local literal = tokens[tokens[at + 1].kind == "(" and at + 2 or at + 1]
    return (literal.source or ""):sub(2, -2):gsub("%.", "/") .. ".lua"
  end
end

local function is_field(tokens, at)
  return at > 1 and (tokens[at - 1].kind == "." or tokens[at - 1].kind == ":")
end

-- A variable's key begins with 'prefix', and a field's key with a dot.
local function add_definitions(all, syntax, prefix, returned)
  local tokens, is_class = syntax.tokens, false
  for _, span in ipairs(syntax.spans) do
    local at, within = span.first, span.within
    if not within then
      while tokens[at].kind == "local" or tokens[at].kind == "function" do
        at = at + 1
      end
      is_class = tokens[at].kind == "return" or tokens[at].text == returned
      if tokens[at].kind == "name" and not span.is_call then
        define(all, prefix .. tokens[at].text, tokens, span)
        if is_class and is_field(tokens, at + 2) then
          is_class = false
          if tokens[at + 3].kind == "(" or tokens[at + 3].kind == "=" then
            define(all, "." .. tokens[at + 2].text, tokens, span)
          end
        end
      end
    elseif is_class and within.first > 3
       and tokens[within.first - 3].text == "commands" then
      define(all, ".commands", tokens, span) -- in the class's constructor
    end
  end
end

-- A function may give a class its generator while the files are loaded.
local function add_nested_generators(all, syntax)
  for _, write in ipairs(syntax.writes) do
    local target, tokens = write.targets[1], syntax.tokens
    if target.name == "commands" and target.base and target.base.is_in_function
       and not target.is_method and (write.kind == "function"
         or tokens[target.last + 2].kind == "function") then
      define(all, ".commands", tokens,
        { first = target.last, last = write.last })
    end
  end
end

local function add_mentions(all, tokens, prefix, returned)
  local is_module = { [returned] = true }
  for at, token in ipairs(tokens) do
    local file = required_at(tokens, at)
    if file then
      definition_of(all, file).mentions[token] = true
    elseif token.kind == "name" and is_field(tokens, at) then
      definition_of(all, "." .. token.text).mentions[token]
        = is_module[tokens[at - 2].text] == true
    elseif token.kind == "name" then
      definition_of(all, prefix .. token.text).mentions[token] = true
      if required_at(tokens, at + 2) then
        is_module[token.text] = true
      end
    end
  end
end

---@param definition raft.coverage.Definition
local function is_only_used_by(definition, test_tokens)
  local is_used = false
  for token, is_sure in pairs(definition.mentions) do
    if not definition.tokens[token] then
      if not test_tokens[token] then
        return false
      end
      is_used = is_used or is_sure
    end
  end
  return is_used
end

local function add_unless_run(definition, test_tokens, has_run)
  for token in pairs(definition.tokens) do
    if has_run[token] then
      return
    end
  end
  for token in pairs(definition.tokens) do
    test_tokens[token] = true
  end
end

--- Returns the tokens of the test code, after statements.count.
---@param files { name: string, syntax: raft.syntax.Syntax }[]
---@return table<raft.machine.Token, true>
function generator.tokens(files)
  local all, test_tokens, has_run = {}, {}, {}
  for i, file in ipairs(files) do
    local tokens = file.syntax.tokens
    local returned = tokens[math.max(#tokens - 1, 1)].text or ""
    define(all, file.name, tokens, { first = 1, last = #tokens })
    add_definitions(all, file.syntax, i .. " ", returned)
    add_nested_generators(all, file.syntax)
    add_mentions(all, tokens, i .. " ", returned)
    for _, span in ipairs(file.syntax.spans) do
      has_run[tokens[span.first]] = span.within and (span.count or 0) > 0
    end
  end
  repeat
    local has_grown = false
    for key, definition in pairs(all) do
      if key == ".commands" or is_only_used_by(definition, test_tokens) then
        add_unless_run(definition, test_tokens, has_run)
        all[key], has_grown = nil, true
      end
    end
  until not has_grown
  return test_tokens
end

return generator
