-- SPDX-License-Identifier: MIT
--
-- slice.lua - the lines by which a slice reports to the search.
--
-- A slice is one process, which runs tests: seeds, specs or inputs of a fuzzer.
-- It reports each result at once, since it may crash or be killed.
--
--   search: begin COMMAND   optional: the command that repeats the next test
--   search: passed COUNT
--   search: failed TEXT
--   search: done            the slice has come to its end

local slice = {}

---@class search.Failure
---@field text string one line
---@field again string the command that repeats it

---@class search.Result
---@field verdict "passed"|"failed"|"unfinished"|"empty"
---@field passed integer how many tests
---@field failures search.Failure[]
---@field again string repeats the test that was under way, or else the slice

--- Prints one of the lines.
---@param word "begin"|"passed"|"failed"|"done"
---@param text string|integer|nil
function slice.say(word, text)
  io.write("\nsearch: ", word, " ", tostring(text or ""):match "[^\n]*", "\n")
  io.flush()
end

local function why_ended(ended, subject)
  if ended.is_late then
    return subject .. ": hangs"
  end
  return ended.log:match "SUMMARY: ([^\n]+)" -- of a sanitizer
    or ("%s: crashes with exit code %d"):format(subject, ended.status)
end

local function read_lines(log, again)
  local result, is_done = { passed = 0, failures = {}, again = again }, false
  for word, text in ("\n" .. log):gmatch "\nsearch: (%l+) ?([^\n]*)" do
    if word == "begin" then
      result.again = text
    elseif word == "passed" then
      result.passed, result.again = result.passed + (tonumber(text) or 0), again
    elseif word == "failed" then
      table.insert(result.failures, { text = text, again = result.again })
      result.again = again
    elseif word == "done" then
      is_done = true
    end
  end
  return result, is_done
end

--- Judges a slice that has ended.
---@param ended suite.Ended
---@param plan search.Plan
---@param is_over boolean whether the search has ended before the slice did
---@return search.Result
function slice.judge(ended, plan, is_over)
  local result, is_done = read_lines(ended.log,
    (plan.again or plan.command).text)
  local is_cut = is_over and ended.is_late
  local is_skipped = ended.status == 0 and ended.log:find "^skipped: "
  local is_explained = is_done and (ended.status == 0 or #result.failures > 0)
  if not (is_cut or is_skipped or is_explained) then
    table.insert(result.failures,
      { text = why_ended(ended, plan.subject), again = result.again })
  end
  if #result.failures > 0 then
    result.verdict = "failed"
  elseif is_cut then
    result.verdict = "unfinished"
  elseif result.passed == 0 then
    result.verdict = "empty"
  else
    result.verdict = "passed"
  end
  return result
end

return slice
