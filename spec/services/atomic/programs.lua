-- SPDX-License-Identifier: MIT
--
-- programs.lua - generates Lua programs with every form of assignment, loop and
-- call. They all end, and keep to what Lua defines: no expression changes what
-- another one reads, and no list has a hole.

local programs = {}

local HAS_ENV = _VERSION ~= "Lua 5.1"

-- A program returns a function that runs it, and one that returns all its data.
local BEFORE = [[
local u, v, said, behind, list = 1, "v", {}, { x = 0 }, { 3, 1, 2 }
local T = { x = 1, t = { t = {} }, [1] = {} }
local marked, map = raft.map {}, require("raft.ordered").compact { x = 1 }
local heir = setmetatable({ x = 1 }, { __newindex = behind, __index = behind })
local function say(...) said[#said + 1] = { ... } return ... end
local spy = setmetatable({}, { __newindex = function(_, k, x) say(k, x) end })
local function data() return u, v, said, list, T, marked, map, heir, spy end
return data, function(...) local a, b, t, _atomic = 2, "b", T.t, 0
]]
local AFTER = "\nreturn a, b, t, _atomic end"

-- $NAME stands for one of the forms of that name, and @ for a new number. The
-- first form of each name leads to an end.
local FORMS = {
  BLOCK = { "$STATEMENT", "$STATEMENT $STATEMENT", "$STATEMENT ; $BLOCK" },
  STATEMENT = { "$WRITE", "$WRITE", "$LOOP", "$CALL", "$SCOPE", "$LIBRARY",
    "say ( pcall ( function ( ... ) $BLOCK end , 4 ) )",
    "say ( pcall ( function ( ... ) $MISTAKE end ) )" },
  WRITE = { "$TARGET = $VALUE", "$TARGET , $TARGET = $VALUES",
    "$TARGET , $TARGET , $TARGET = $VALUES", "$TARGET = $VALUES",
    "do ( $TABLE ) . x = $VALUE end", "a , b = b , a", "map [ $KEY ] = $TEXT",
    "map . x = nil", "heir . x , heir . x = $VALUE , nil",
    "do local i = 1 i , T [ i + 1 ] , t [ i ] = 2 , $VALUES end",
    "do local t = t t . x , t = $VALUE , nil end",
    "function $NAME ( ... ) $BLOCK end", "function T . t . y ( ) end",
    "function spy : y ( ) end" },
  LOOP = { "for i = 1 , 2 do $BLOCK end", "for i = 2 , 1 , - 1 do end",
    "for _ , a in ipairs { 5 , 6 } do $BLOCK end",
    "for _ , u in pairs { x = 1 } do $BLOCK end",
    "while true do $BLOCK break end",
    "do local n = 0 while n < 2 do n = n + 1 $BLOCK end end",
    "repeat local u = 1 $BLOCK until say ( u ) or true",
    "repeat local v until ( function ( ) v = 1 return v end ) ( )",
    "for _ in coroutine.wrap ( function ( ... ) $BLOCK coroutine.yield ( 1 )"
      .. " $BLOCK end ) do $BLOCK end" },
  CALL = { "say ( $VALUES )", "say 'text'", "say { $VALUES }", "say [[long]]",
    "do ( function ( a , ... ) $BLOCK end ) ( $VALUES ) end",
    "local function f ( ... ) $BLOCK return say ( $VALUES ) end u = f ( 1 )",
    "function T : m ( ... ) self . y = ... $BLOCK end T : m ( $VALUES )",
    "local function u ( ) u = 1 end u ( )",
    "string.gsub ( 'ab' , '.' , function ( ... ) $BLOCK end )",
    "say ( coroutine.resume ( coroutine.create ( function ( ... ) $BLOCK"
      .. " $MISTAKE end ) , $VALUES ) )",
    "say ( xpcall ( function ( ... ) $BLOCK $MISTAKE end , say ) )",
    "load ( 'local\\tt=...;t.y=1' ) ( $TABLE )" },
  SCOPE = { "local $NAME = $VALUE", "local $NAME , $NAME = $VALUES",
    "do $BLOCK end", "if $VALUE then $BLOCK end",
    "local v = ( function ( ) v = 3 end ) ( )",
    "if $VALUE then $BLOCK elseif $VALUE then $BLOCK else $BLOCK end" },
  LIBRARY = { "table.insert ( list , 7 )", "table.insert ( list , 1 , 8 )",
    "table.remove ( list )", "table.remove ( list , 1 )", "table.sort ( list )",
    "table.move ( list , 1 , # list , 2 )", "list [ # list + 1 ] = 9",
    "table.move ( list , 1 , 2 , 2 , $TABLE )",
    "rawset ( $TABLE , ( $KEY ) , ( $VALUE ) )",
    "setmetatable ( t , { __newindex = behind } )",
    "setmetatable ( heir , nil )" },
  MISTAKE = { "$WRONG = $VALUE", "$TARGET , $WRONG = $VALUES",
    "$WRONG , $TARGET = $VALUES", "$WRONG , $WRONG = $VALUES",
    "$TARGET = T . no . x", "$TARGET = 'a' .. T . no", "$TARGET = no ( )",
    "say ( $TEXT .. no .. $TEXT )", "do ( 'a' .. 1 ) . x = 1 end",
    "error 'plain'", "error { $VALUE }", "function T . no . f ( ) end",
    "function no : f ( ) end", "function string . f ( ) end",
    "local n n . x = 1", "for i = 1 , T do end", "for _ in 1 do end" },
  WRONG = { "T . no . x", "no . x", "T . no . no . x", "T [ 'no' ] [ $KEY ]",
    "T [ 77 ] . x", "T [ T ] . x", "say ( 1 ) . x", "T [ nil ]", "t [ 0 / 0 ]",
    "_VERSION . x", "say . x", "string . x", "map [ T ]" },
  TARGET = { "$NAME", "$TABLE . x", "$TABLE . y", "$TABLE [ $KEY ]" },
  NAME = { "a", "b", "u", "v", "g", "h", "_atomic" },
  TABLE = { "t", "T", "T . t", "T . t [ 't' ]", "T [ 1 ]", "heir", "spy",
    "marked", "say ( $TABLE , 1 )", "say { }" },
  KEY = { "2", "'x'", "0x3", "( 'y' )", "[[x]]", "[=[\ny]=]", "1 + 1", "$TEXT",
    "say ( $KEY , 1 )", "no or 'x'" },
  TEXT = { "'--'", '"\\"]]"', "'a\\\nb'", "type ( $NAME ) .. $TEXT" },
  VALUES = { "$VALUE", "$VALUE , $VALUES" },
  VALUE = { "1", "nil", "false", "2.5e+1", ".5", "$TEXT", "$TARGET", "$NAME",
    "...", "( ... )", "say ( )", "say ( $VALUES )", "not $VALUE", "- # list",
    "$VALUE and $VALUE or $VALUE", "$TEXT .. 1 + 2 == $NAME", "map . x",
    "{ x = $VALUE ; [ 'y' ] = $VALUE , $VALUES }", "( 'x' ) : rep ( 2 )",
    "{ [ $KEY ] = $VALUE }", "say { 1 , [ $KEY ] = $VALUE }",
    "function ( ... ) $BLOCK end" },
}

local function add(name, ...)
  for _, form in ipairs { ... } do
    table.insert(FORMS[name], form)
  end
end

if HAS_ENV or rawget(_G, "jit") then
  add("LOOP", "for i = 1 , 2 do if i == 1 then goto on@ end local z $BLOCK"
    .. " :: on@ :: end",
    "do local n = 0 :: up@ :: n = n + 1 $BLOCK if n < 2 then goto up@ end end")
end
if HAS_ENV then
  add("VALUE", "7 // 2 | 1 << 3 ~ ~ 0", "0x1p-1", "'\\z\n\\u{41}'")
  add("TABLE", "_ENV")
  add("SCOPE", "do local _ENV = $TABLE x , y = 1 , 2 end",
    "do local e = _ENV _ENV = T y = 5 _ENV = e end",
    "do local e = _ENV y , _ENV = 6 , T _ENV = e end")
end
if _VERSION >= "Lua 5.4" then
  add("SCOPE", "local k < const > , c < close > = 'x' , nil t [ k ] = $VALUE")
end
if _VERSION >= "Lua 5.5" then
  add("SCOPE", "do global * global u , a $BLOCK end",
    "do _ENV . n@ = nil global * global n@ = $VALUE $BLOCK end",
    "do _ENV . n@ = nil global * global function n@ ( ... ) $BLOCK end end",
    "do global < const > * t . x = g end", "local < const > k , c = 1 , 2",
    "do ( function ( ... r ) r [ 1 ] = 5 say ( ... ) end ) ( $VALUES ) end")
end

local function expand(random, words, form, depth)
  for word in form:gsub("@", #words):gmatch "[^ ]+" do
    local forms = FORMS[word:match "^%$(%u+)$"]
    if forms then
      expand(random, words, depth > 0 and random:pick(forms) or forms[1],
        depth - 1)
    else
      words[#words + 1] = word
    end
  end
end

local BREAKS = { "\n", "\r\n", " -- a = 1\n", " --[=[ ]]\n]=]" }

local function space_between(random, left, right)
  if right ~= "(" and random:one_in(8) then -- Lua 5.1 refuses a break there
    return random:pick(BREAKS)
  elseif (left:find "[(){},;'%]]$" or right:find "^[(){},;']")
     and random:boolean() then
    return ""
  end
  return " "
end

--- Returns some statements.
function programs.body(random)
  local words = {}
  for _ = 1, random:integer(1, 4) do
    expand(random, words, "$STATEMENT", 8)
  end
  for i = 1, #words - 1 do
    words[i] = words[i] .. space_between(random, words[i], words[i + 1])
  end
  return table.concat(words)
end

local PIECES = { "", "--", "[[", "]]", "[=[", "]=]", "'", '"', "\\", "\n", "\r",
  "\f", "\200", "(", ")", ",", ";", "=", ".", "..", "...", ":", "#", "-",
  "0x", "e", "e-", "p+", "1", "1.", "_atomic0", "_atomic_0", "_ENV", " arg ",
  " local ", " return ", " break ", " goto ", " global ", " nil ", "()", "{}" }

--- Returns a text with one random edit.
function programs.edited(random, text)
  local at, piece = random:integer(0, #text), random:pick(PIECES)
  if random:one_in(3) then
    local from = random:integer(0, #text)
    piece = text:sub(from, from + random:integer(0, 30))
  end
  return text:sub(1, at) .. piece .. text:sub(at + random:pick { 1, 2, 3, 9 })
end

programs.compile = rawget(_G, "loadstring") or load

--- Returns statements with those of many edits after which they compile.
function programs.damaged(random, body)
  for _ = 1, 60 do
    local edited = programs.edited(random, body)
    if programs.compile(" " .. edited) then -- LuaJIT would skip a line with #
      body = edited
    end
  end
  return body
end

--- Returns the program that runs these statements.
function programs.around(body)
  return BEFORE .. body .. AFTER
end

return programs
