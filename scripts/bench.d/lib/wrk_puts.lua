-- SPDX-License-Identifier: MIT
--
-- wrk_puts.lua - a script for the HTTP load generator wrk. Its first argument
-- names a file, whose lines it posts in turn. It prints the successes per
-- second, the 99th percentile of latency in ms, and the number of failures.
-- With a second argument, each request has a new Idempotency-Key that begins
-- with that argument.
--
-- luacheck: globals init request done wrk

local requests, sent, prefix = {}, 0, nil

function init(arguments)
  prefix = arguments[2]
  for body in io.lines(arguments[1]) do
    requests[#requests + 1] = wrk.format("POST", nil, {
      ["Content-Type"] = "application/json",
      ["Idempotency-Key"] = prefix and prefix .. "-%d" }, body)
  end
end

function request()
  sent = sent + 1
  local text = requests[sent % #requests + 1]
  return prefix and text:format(sent) or text
end

function done(summary, latency)
  local errors = summary.errors
  print(("figures %f %f %d"):format(
    (summary.requests - errors.status) / summary.duration * 1e6,
    latency:percentile(99) / 1000,
    errors.status + errors.connect + errors.read + errors.write))
end
