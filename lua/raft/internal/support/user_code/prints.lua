-- SPDX-License-Identifier: MIT
--
-- prints.lua - redirects 'print' in the scenarios, drivers and models that
-- luaraft runs.
--
-- If stdout is reserved for JSON, the printed text goes to stderr. If a command
-- repeats a run, for example to show its trace, the text is not printed again.

local prints = {}

local original -- the 'print' of Lua; nil: it has not been replaced
local write -- function that writes a text; nil: stdout
local is_muted = false

local function replacement(...)
  if is_muted then
    return
  elseif not write then
    return original(...)
  end
  local words = { ... }
  for i = 1, select("#", ...) do
    words[i] = tostring(words[i])
  end
  write(table.concat(words, "\t") .. "\n")
end

--- Replaces the global function 'print'. Code that is loaded later uses the
--- replacement.
---@param write_text (fun(text: string))|false|nil default: texts go to stdout
function prints.replace(write_text)
  original = original or rawget(_G, "print")
  write, is_muted = write_text, false
  rawset(_G, "print", replacement)
end

--- Restores the original 'print'.
function prints.restore()
  if original then
    rawset(_G, "print", original)
    original, write, is_muted = nil, nil, false
  end
end

--- Sets whether printed text is discarded.
---@param muted boolean
function prints.mute(muted)
  is_muted = muted
end

--- Prints output that was captured from a worker process.
---@param printed string whole lines
function prints.pass_on(printed)
  if printed ~= "" then
    (original and replacement or print)((printed:gsub("\n$", "")))
  end
end

return prints
