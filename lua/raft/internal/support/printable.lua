-- SPDX-License-Identifier: MIT
--
-- printable.lua - turns any bytes into text that a terminal, a page and an XML
-- file all accept.
--
-- Valid UTF-8 stays as it is. Every other byte, and every control character
-- except tab and line feed, is written as \xNN, so nothing is lost.

local printable = {}

local TAIL = "[\128-\191]"

-- The encodings of all characters beyond ASCII (RFC 3629, section 4), without
-- the C1 controls, and without U+FFFE and U+FFFF, which XML forbids.
local SEQUENCES = {
  "^\194[\160-\191]", "^[\195-\223]" .. TAIL,
  "^\224[\160-\191]" .. TAIL, "^[\225-\236\238]" .. TAIL .. TAIL,
  "^\237[\128-\159]" .. TAIL,
  "^\239[\128-\190]" .. TAIL, "^\239\191[\128-\189]",
  "^\240[\144-\191]" .. TAIL .. TAIL, "^[\241-\243]" .. TAIL .. TAIL .. TAIL,
  "^\244[\128-\143]" .. TAIL .. TAIL,
}

local ESCAPES = {}
for byte = 0, 255 do
  ESCAPES[string.char(byte)] = ("\\x%02X"):format(byte)
end

-- 'bytes' is one byte above 127 and all continuation bytes that follow it.
local function character(bytes)
  local valid
  for i = 1, #bytes > 1 and #SEQUENCES or 0 do
    valid = valid or bytes:match(SEQUENCES[i])
  end
  valid = valid or ""
  return ESCAPES[bytes] or valid .. bytes:sub(#valid + 1):gsub(".", ESCAPES)
end

--- Returns 'bytes' as valid UTF-8 without control characters, except tabs and
--- line feeds.
---@param bytes string
---@return string
function printable.text(bytes)
  return (bytes:gsub("[^\t\n -~\128-\255]", ESCAPES)
    :gsub("[\128-\255]" .. TAIL .. "*", character))
end

--- Like printable.text, but line breaks become spaces.
---@param bytes string
---@return string
function printable.line(bytes)
  return printable.text((bytes:gsub("[\r\n]+", " ")))
end

local ENTITIES = { ["&"] = "&amp;", ["<"] = "&lt;", [">"] = "&gt;",
                   ['"'] = "&quot;" }

--- Like printable.text, for an element or a quoted attribute of XML or HTML.
---@param bytes string
---@return string
function printable.markup(bytes)
  return (printable.text(bytes):gsub('[&<>"]', ENTITIES))
end

return printable
