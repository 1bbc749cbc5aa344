-- SPDX-License-Identifier: MIT
--
-- coverage.lua - the options --lcov and --min-coverage of sim and lint.

local output = require "raft.internal.support.output"

local cli_coverage = {}

local function percent(text)
  local value = tonumber(text:match "^(%d+%.?%d?)%%?$" or "")
  if not value or value > 100 then
    return nil, "expected a share from 0 to 100, such as 90 or 99.5, got "
      .. text
  end
  return value
end

cli_coverage.FLAGS = {
  { "--lcov FILE", "Write how often each line of the machine ran, for"
    .. " genhtml.",
    is_output = true },
  { "--min-coverage PERCENT", "Fail if a smaller share of the lines ran.",
    parse = percent },
}

--- Writes the file of --lcov, if there is one. A command first writes it
--- without hits, so that a wrong path fails early and no old result stays.
---@param args table the parsed command line
---@param hits raft.coverage.File[]?
---@return string? problem
function cli_coverage.write(args, hits)
  if not args.lcov or not (hits or output.target(args.lcov)) then
    return nil -- a pipe can be written only once
  end
  local ok, message = output.write(args.lcov, "lcov",
    { require("raft.coverage").lcov(hits or {}) })
  return not ok and "--lcov: " .. message or nil
end

---@param args table the parsed command line
---@param summary raft.coverage.Summary?
---@return string? text why --min-coverage fails
function cli_coverage.shortfall(args, summary)
  local least = args.min_coverage
  if least and not summary then
    return "expected a machine of your own for --min-coverage, got none"
  elseif least and summary and summary.unmeasured then
    return "expected files that --min-coverage can measure, got unknown syntax"
      .. " at " .. table.concat(summary.unmeasured, ", ")
  elseif least and summary and summary.percent < least then
    return ("expected at least %g%% of the lines to run, got %g%%"):format(
      least, summary.percent)
  end
end

return cli_coverage
