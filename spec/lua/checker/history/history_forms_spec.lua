-- SPDX-License-Identifier: MIT
--
-- history_forms_spec.lua - tests the file formats that history.read accepts:
-- histories as Jepsen, Knossos, elle-cli and porcupine write them (often in
-- EDN, Clojure's data notation), and histories written by hand.

local core = require "raft.core"
local helper = require "spec.support.helper"
local history = require "raft.history"
local whole_file = require "spec.support.whole_file"

-- Writes the text to a temporary file, and parses that file with history.read.
local function read(text)
  local path = os.tmpname()
  whole_file.write(path, text)
  local h, message = history.read(path)
  os.remove(path)
  return h, message and message:gsub("^" .. path:gsub("%p", "%%%0"), "FILE")
end

local function verdict_of(text)
  local h = assert(read(text))
  return h:check().verdict, h
end

-- Builds an EDN history of sequential operations. Each row lists an operation's
-- name, argument and result.
local function edn_of(rows)
  local lines = {}
  for i, row in ipairs(rows) do
    lines[2 * i - 1] = ("{:process %d, :type :invoke, :f :%s, :value %s}")
      :format(i, row[1], row[2])
    lines[2 * i] = ("{:process %d, :type :%s, :f :%s, :value %s}")
      :format(i, row[4] or "ok", row[1], row[3] or row[2])
  end
  return table.concat(lines, "\n")
end

local WRITE = '{"process":1,"type":"invoke","f":"write","value":3}\n'
  .. '{"process":1,"type":"ok","f":"write","value":3}\n'
local READ = '{"process":2,"type":"invoke","f":"read","value":null}\n'
  .. '{"process":2,"type":"ok","f":"read","value":3}\n'

local function utf16(text, is_little)
  return (text:gsub(".", is_little and "%0\0" or "\0%0"))
end

-- Returns variants of a history file's text that must all parse alike.
local function variants_of(text)
  local list = "[" .. text:gsub("}\n{", "},\n{") .. "]"
  return {
    plain = text,
    ["byte-order mark"] = "\239\187\191" .. text,
    ["files with marks, joined"] = "\239\187\191"
      .. text:gsub("^.-\n.-\n", "%0\239\187\191"),
    ["carriage returns"] = text:gsub("\n", "\r\n"),
    ["only carriage returns"] = text:gsub("\n", "\r"),
    ["no end of line"] = text:gsub("\n$", ""),
    ["empty lines"] = "\n\n" .. text:gsub("\n", "\n  \n"),
    list = list,
    ["list in one line"] = list:gsub("\n", ""),
    ["objects over several lines"] = list:gsub(',"', ',\n  "'),
    ["UTF-16, little-endian"] = "\255\254" .. utf16(text, true),
    ["UTF-16, big-endian"] = "\254\255" .. utf16(text),
    ["UTF-16 without a mark"] = utf16(text, true),
  }
end

describe("a file with a history", function ()
  it("may be saved in many ways", function ()
    for name, text in pairs(variants_of(WRITE .. READ)) do
      local verdict, h = verdict_of(text)
      assert.equal("linearizable", verdict, name)
      assert.equal(4, #h:events(), name)
    end
    for name, text in pairs(variants_of(WRITE .. READ:gsub("3", "4"))) do
      assert.equal("not", (verdict_of(text)), name)
    end
  end)

  it("is read the same in whatever parts it arrives", function ()
    local text = WRITE .. READ .. "[" .. WRITE:gsub("}\n{", "},{") .. "]"
    local edn = "\239\187\191(" .. edn_of { { "write", '"é ; #_"' },
      { "read", "nil", "#{3 1 2}" } } .. " #_ {:a 1} ; end\n)"
    helper.check(200, function (random)
      local whole = random:pick { text, edn, utf16(text, true) }
      local record = core.history(2 ^ 30)
      local at = 1
      while at <= #whole do
        local size = random:integer(1, random:pick { 1, 7, 300 })
        assert(record:feed(whole:sub(at, at + size - 1)))
        at = at + size
      end
      assert(record:feed())
      local other = core.history(2 ^ 30)
      assert(other:feed(whole) and other:feed())
      for i = 1, other:counts().operations do
        assert.same({ other:operation(i) }, { record:operation(i) })
      end
      assert.equal(other:counts().events, record:counts().events)
    end)
  end)

  it("may be a log of Jepsen, with and without a logger", function ()
    local lines = { "0\t:invoke\t:write\t3", "0\t:ok\t:write\t3",
      ":nemesis\t:info\t:start\t{\"n1\" #{\"n2\"}}", "1\t:invoke\t:read\tnil",
      "1\t:ok\t:read\tSEEN" }
    for _, prefix in ipairs { "", "INFO  jepsen.util - ",
      "INFO [2019-04-01 11:25:23,791] jepsen worker 1 - jepsen.util ",
      "2022-07-28 07:53:02,859{GMT}\tINFO\t[jepsen worker 2] jepsen.util: ",
      "INFO\t[jepsen worker 2] jepsen.print: ",
      "2022-07-28 07:53:02,859{GMT}\tINFO\t[w 2] jepsen.util: [ 1350999542 ] "
    } do
      local text = prefix .. table.concat(lines, "\n" .. prefix) .. "\n"
      assert.equal("linearizable", (verdict_of(text:gsub("SEEN", "3"))))
      assert.equal("not", (verdict_of(text:gsub("SEEN", "4"))), prefix)
      assert.equal("not", (verdict_of(text:gsub("SEEN", "4")
        :gsub("\n", "\r"))), prefix)
      if prefix ~= "" then -- unrelated log lines must be ignored
        assert.equal("not", (verdict_of("INFO starting\n" .. text
          .. "java.lang.Exception: no\n\tat jepsen.core\n" .. text:gsub("SEEN",
          "4"))))
      end
    end
  end)

  it("has its mistakes named by line", function ()
    local log = "0\t:invoke\t:write\t3\n"
    for _, row in ipairs {
      { log .. "0\t:okay\t:write\t3\n", "FILE:2: expected PROCESS :TYPE :F"
        .. " VALUE in each line, got 0" },
      { log .. "0\t:ok\t:write\n", "FILE:2: expected PROCESS :TYPE :F VALUE in"
        .. " a line of a log, got 0" },
      { log .. "0\t:ok\t:write\t[3\n", "FILE:2: expected a ], got the end of"
        .. " the line" },
      { "hello\nworld\n", "FILE:3: expected a history as JSON, as EDN or as a"
        .. " log of Jepsen, got input without operations" },
      { "JEPSEN\0\0\0\1", "FILE:1: expected a history as text, got Jepsen's"
        .. " binary file: history.edn beside it has the same history" },
      { "\31\139\8", "FILE:1: expected a history as text, got a compressed"
        .. " file: gunzip -c FILE | luaraft check -" },
      { WRITE .. "\n" .. READ:gsub('3', '3'):gsub('"value":3', '"value":'),
        "FILE:5: expected a value for each field, got }" },
      { '{"process":1 "type":"invoke"}', "FILE:1: expected a comma or a }, got"
        .. ' "type":"invoke"}' },
      { '{"process":1,}', "FILE:1: expected a field after the comma, got }" },
    } do
      assert.equal(row[2], select(2, read(row[1])))
    end
  end)
end)

describe("values", function ()
  it("are compared exactly, or refused", function ()
    for _, row in ipairs { { "9007199254740993", "9007199254740992" },
      { "18446744073709551615", "18446744073709551614" },
      { "123456789012345678901", "123456789012345678902" },
      { "9223372036854775807N", "9223372036854775806N" },
      { "0.1234567890123456789M", "0.1234567890123456788M" } } do
      local text = edn_of { { "write", row[1] }, { "read", "nil", row[2] } }
      local h, message = read(text)
      if h then
        assert.equal("not", h:check().verdict, row[1])
      else
        assert.matches("^FILE:1: expected numbers that can be compared exactly",
          message)
      end
      -- Written as strings, these numbers compare exactly on every Lua.
      assert.equal("not", (verdict_of(edn_of {
        { "write", '"' .. row[1] .. '"' },
        { "read", "nil", '"' .. row[2] .. '"' } })))
    end
    -- The parser may round numbers that do not affect the verdict.
    assert.equal("linearizable", (verdict_of(WRITE:gsub("}",
      ',"time":17000000000000000001,"id":99999999999999999999}'))))
  end)

  it("of EDN that is discarded do not count", function ()
    local lines = edn_of { { "write", "1" }, { "write", "2" },
      { "read", "nil", "1" } }
    assert.equal("not", (verdict_of(lines)))
    assert.equal("linearizable", (verdict_of(lines:gsub("{:process 2",
      "#_%0"))))
  end)

  it("of EDN are equal sets in any order, and records of any type", function ()
    assert.equal("linearizable", (verdict_of(edn_of { { "write", "#{1 2 :a}" },
      { "read", "nil", "#{:a 2 1}" } })))
    assert.equal("not", (verdict_of(edn_of { { "write", "[1 2]" },
      { "read", "nil", "[2 1]" } })))
    assert.equal("linearizable", (verdict_of(edn_of {
      { "write", "#user.Point{:x 1, :y 2}" }, { "read", "nil",
        "#user.Point{:y 2, :x 1}" } }:gsub("{:process",
      "#jepsen.history.Op%0"))))
  end)

  it("that are pairs have a key, in JSON, in EDN and in logs", function ()
    local json = WRITE:gsub("3", '["a",1]') .. WRITE:gsub("3", '["b",2]')
      .. READ:gsub("null", '["a",null]')
    local edn = edn_of { { "write", '["a" 1]' }, { "write", '["b" 2]' },
      { "read", '["a" nil]', '["a" SEEN]' } }
    local log = "0 :invoke :write [a 1]\n0 :ok :write [a 1]\n"
      .. "0 :invoke :write [b 2]\n0 :ok :write [b 2]\n"
      .. "0 :invoke :read [a nil]\n0 :ok :read [a SEEN]\n"
    for _, text in ipairs { json:gsub("3", '["a",SEEN]') .. "", edn, log } do
      assert.equal("linearizable", (verdict_of(text:gsub("SEEN", "1"))), text)
      assert.equal("not", (verdict_of(text:gsub("SEEN", "2"))), text)
    end
  end)

  it("of a cas may begin with the key", function ()
    local text = edn_of { { "write", '["nuts" "few"]' },
      { "cas", '["nuts" "few" "many"]' }, { "read", '["nuts" nil]',
        '["nuts" "SEEN"]' } }
    assert.equal("linearizable", (verdict_of(text:gsub("SEEN", "many"))))
    assert.equal("not", (verdict_of(text:gsub("SEEN", "few"))))
    -- A compare-and-set (cas) with three elements means [key old new], so it is
    -- invalid if the other operations have no keys.
    local ok, message = pcall(verdict_of, edn_of { { "write", "1" },
      { "cas", "[1 2 3]" } })
    assert.is_false(ok)
    assert.matches("expected { old, new }, got a table with 3", message, 1,
      true)
  end)

  it("of a cas that failed count only if it compared", function ()
    for reason, verdict in pairs { ["connection-refused"] = "linearizable",
      ["timed-out"] = "linearizable", ["precondition"] = "linearizable",
      ["did-not-succeed"] = "not", ["cas-mismatch"] = "not",
      ["not-equal"] = "not" } do
      local log = "0 :invoke :write 1\n0 :ok :write 1\n0 :invoke :cas [1 2]\n"
        .. "0 :fail :cas [1 2] " .. reason .. "\n"
        .. "0 :invoke :read nil\n0 :ok :read 1\n"
      assert.equal(verdict, (verdict_of(log)), reason)
      assert.equal(verdict, (verdict_of(log:gsub("%[1 2%] " .. reason,
        ":" .. reason))), reason)
      assert.equal(verdict, (verdict_of((edn_of { { "write", "1" },
        { "cas", "[1 2]", "[1 2], :error :" .. reason, "fail" } }))), reason)
    end
  end)

  it("of a cas that failed count by the whole reason", function ()
    for reason, verdict in pairs { CASMismatch = "not", ["not equal"] = "not",
      ["cluster ID mismatch"] = "linearizable",
      ["cas failed: no leader"] = "linearizable",
      ["cas failed: 503"] = "linearizable",
      ["terms are not equal"] = "linearizable" } do
      assert.equal(verdict, (verdict_of(edn_of { { "write", "1" },
        { "cas", "[1 2]", ('[1 2], :error "%s"'):format(reason), "fail" } })),
        reason)
    end
  end)

  it("of a cas that failed count if only its call has the name", function ()
    for f, outcome in pairs { cas = "ok", ["cas_register.cas"] = "ok",
                              orcas = "fail" } do
      local h = assert(read(edn_of {
        { f, "[1 2]", "[1 2], :error :not-equal", "fail" }
      }:gsub(":fail, :f :[^,]*", ":fail")))
      assert.equal(outcome, h:operation(1).outcome, f)
    end
  end)

  it("of a completion lose only the key of their call", function ()
    assert.equal("not", (verdict_of(edn_of { { "write", "[:a 1]" },
      { "read", "[:a nil]", "[:b 1]" } })))
    assert.equal("linearizable", (verdict_of(edn_of { { "add", "[:a 1]" },
      { "add", "[:a 2]" }, { "read", "[:a nil]", "[1 2]" } })))
  end)

  it("of a cas that failed may have an error and a reason", function ()
    local function failed(fields)
      return edn_of { { "write", "1" },
        { "cas", "[1 2]", "[1 2], " .. fields, "fail" } }
    end
    assert.equal("not", (verdict_of(failed ":error :mismatch, :reason :x")))
    assert.equal("not", (verdict_of(failed ":error :x, :reason :mismatch")))
    for fields, reason in pairs { [":error :a, :reason :b"] = "b",
      [":reason :b, :error :a"] = "b", [":error :a, :reason nil"] = "a" } do
      local verdict, h = verdict_of(failed(fields))
      assert.same({ "linearizable", reason }, { verdict, h:events()[4].reason })
    end
    assert.matches("each field once",
      (select(2, read(failed ":error :a, :error :b"))))
  end)

  it("may be chosen when a write takes effect", function ()
    assert.equal("linearizable", (verdict_of(edn_of {
      { "add", "nil", "17" }, { "read", "nil", "[17]" } })))
  end)
end)

describe("times", function ()
  local CLIENT_1 = '{"process":1,"type":"invoke","f":"read","time":5000}\n'
    .. '{"process":1,"type":"ok","f":"read","value":null,"time":6000}\n'
  local CLIENT_2 = '{"process":2,"type":"invoke","f":"write","value":2,'
    .. '"time":3000}\n{"process":2,"type":"ok","f":"write","time":4000}\n'

  it("that go back sort the events of joined files", function ()
    local verdict, h = verdict_of(CLIENT_1 .. CLIENT_2)
    assert.equal("not", verdict)
    assert.same({ 1, "FILE:3: the times go back by 0.003 s: the events were"
      .. " sorted by their times" }, { #h.notes,
        (h.notes[1]:gsub("^.-:", "FILE:", 1)) })
    assert.same({ "write", "write", "read", "read" }, { h:events()[1].f,
      h:events()[2].f, h:events()[3].f, h:events()[4].f })
    verdict, h = verdict_of(CLIENT_2 .. CLIENT_1)
    assert.same({ "not" }, { verdict, h.notes })
  end)

  it("that go far back do not count beside a rising index", function ()
    for indexes, expected in pairs { ["0 1 5 6"] = "linearizable",
      ["0 1 0 1"] = "not", ["0 1 1 2"] = "not", ["0 1 2 null"] = "not" } do
      local next_index = indexes:gmatch "%S+"
      local verdict, h = verdict_of(((CLIENT_1 .. CLIENT_2):gsub("}",
        function () return ',"index":' .. next_index() .. "}" end)))
      assert.same({ expected, expected == "not" }, { verdict, h.notes ~= nil })
    end
  end)

  it("that cannot sort the events are noted by line", function ()
    for _, text in ipairs {
      CLIENT_1 .. CLIENT_2:gsub('"process":2', '"process":1'),
      CLIENT_1 .. CLIENT_2 .. WRITE,
    } do
      local _, h = verdict_of(text)
      assert.matches(":3: the times go back by 0.003 s and cannot be sorted",
        h.notes[1], 1, true)
      assert.equal("read", h:events()[1].f)
    end
  end)

  it("that go back a little are no mistake", function ()
    -- Events are logged a little after they happen, so their times can be
    -- slightly out of order.
    local verdict, h = verdict_of((CLIENT_2 .. CLIENT_1):gsub("4000", "5001")
      :gsub("6000", "6000000"))
    assert.same({ "unknown" }, { verdict, h.notes })
    assert.equal("orders", h:check().reason)
  end)

  it("may be missing, or -1 as in Jepsen", function ()
    assert.equal("linearizable", (verdict_of((WRITE .. READ):gsub("}",
      ',"time":-1}'))))
  end)
end)

describe("history: a log of Jepsen with --logging-json", function ()
  local function log_of(...)
    local lines = {}
    for i, message in ipairs { "Running test\\n {:nodes 5}", "", ... } do
      lines[i] = ('{"@timestamp":"2024-01-06T15:07:51.658Z","@version":"1",'
        .. '"message":"%s","logger_name":"jepsen.util","level":"INFO"}\n')
        :format((message:gsub(" ", "\\t")))
    end
    return table.concat(lines)
  end

  it("is judged by its messages", function ()
    for seen, verdict in pairs { a = "linearizable", b = "not" } do
      local got, h = verdict_of(log_of('0 :invoke :write \\"a\\"',
        ":nemesis :info :start nil", '0 :ok :write \\"a\\"',
        "1 :invoke :read nil", ('1 :ok :read \\"%s\\"'):format(seen)))
      assert.same({ verdict, 2 }, { got, #h.operations })
    end
  end)

  it("is refused with the line of a mistake, or without operations", function ()
    assert.matches("^FILE:3: ", select(2, read(log_of "0 :invoke :write [1")))
    assert.matches("without operations", select(2, read(log_of())))
  end)
end)
