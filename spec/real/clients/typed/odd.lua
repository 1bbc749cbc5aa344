-- SPDX-License-Identifier: MIT
--
-- odd.lua - a service with every type, and with names that are hard to keep.

local args = require "raft.arguments"
local raft = require "raft"
local S = require("raft.service").new()

local INT, TEXT = args.integer(), args.string()
local COUNTS = args.map(TEXT, INT)
local ODD = 'a"\\\n%s ${name} $list é\226\128\168'
local ALL = args.object { text = TEXT, int = INT, number = args.number(),
  ttl = args.duration(), flag = args.boolean(), any = args.any(),
  class = args.enum { "a", ODD, -1 }, part = args.enum { 0.5, "all" },
  list = args.list(args.nullable(INT)), [ODD] = args.optional(INT),
  map = args.map(args.enum { "x", "y" }, INT), null = args.nullable(TEXT) }

args.command(S, "echo", { all = ALL }, args.answer(ALL))
function S.command.echo(_, all) return all end

args.query(S, "empty", args.answer(args.object { list = args.list(INT),
  __proto__ = COUNTS, deep = args.list(args.map(TEXT, args.object {})),
  absent = args.optional(COUNTS) }))
function S.query.empty()
  return { list = raft.map {}, __proto__ = {}, deep = { {}, { a = {} } } }
end

args.command(S, "keep", { counts = COUNTS })
function S.command:keep(counts) self.kept = next(counts) and counts or {} end

args.query(S, "kept", args.answer(COUNTS))
function S.query:kept() return self.kept or {} end

args.query(S, "half", { int = INT }, args.answer(INT))
function S.query.half(_, int) return int / 2 end

args.command(S, "note", { first = args.optional(INT, 7) },
  { text = args.optional(args.nullable(TEXT)) }, args.answer(TEXT))
function S.command.note(_, first, text)
  return first .. (text == raft.null and "null" or text or "nil")
end

args.command(S, "gap", { a = args.optional(args.nullable(INT)) },
  { b = args.optional(INT) }, args.answer(args.optional(COUNTS)))
function S.command.gap() end

-- JavaScript refuses undefined at this place of a command with this name.
args.command(S, "set", { key = INT }, { a = args.optional(INT) },
  { b = args.optional(INT) })
function S.command.set(_, key, a, b) return key + (a or 0) + (b or 0) end

args.command(S, "words", { from = INT }, { self = INT }, { key = INT },
  { class = INT }, { class_ = INT }, { _options = INT }, { key = INT })
function S.command.words(_, ...) return table.concat { ... } end

for _, name in ipairs { "a.b", "a_b", "list", "str", "import", "then", "2fa",
    "constructor", "__init__", "note", "query_note", "EchoAll", "follow_half",
    "Follow", "", ODD } do
  args.query(S, name, args.answer(TEXT))
  S.query[name] = function() return name end
end

return S
