-- SPDX-License-Identifier: MIT
--
-- charts.lua - draws the latency and the rate of a run's calls over time, with
-- the faults shaded, as SVG.
--
-- The size of a chart does not grow with the run: calls that fall on the same
-- spot are drawn once. Colours come from the classes in report/calls.lua.

local printable = require "raft.internal.support.printable"
local statistics = require "raft.internal.harness.trace.statistics"

local charts = {}

local WIDTH, HEIGHT = 480, 230
local LEFT, RIGHT, TOP, BOTTOM = 54, 470, 22, 206 -- edges of the plot
local SPOT = 3 -- distance of two marks that are both drawn
local STEPS = 50 -- the most points on a line
local CALLS_PER_STEP = 12 -- fewer would make a line mere noise
local SHADES_MAX = 400
local LABEL = 70 -- the least distance of two labels of pauses

-- Each series has its own mark and dashes, so that colour is not the only sign.
local SERIES = {
  { "read", "reads ok", mark = "m-1.3 -1.3h2.6v2.6h-2.6z" },
  { "write", "writes ok", mark = "m0 -2l2 2l-2 2l-2 -2z" },
  { "fail", "failed", mark = "m-2.5 -2.5l5 5m0 -5l-5 5" },
  { "refused", "refused", mark = "m-2.5 -.7h5v1.4h-5z" },
  { "unknown", "unknown", mark = "m0 -3l3 5h-6z" },
}

local FATES = {
  { "write", "kept", mark = SERIES[2].mark },
  { "fail", "lost", mark = SERIES[3].mark },
}

local function fate_of(write)
  return write.is_lost and "fail" or "write"
end

local function series_of(call)
  if call.is_refused then
    return "refused"
  end
  return call.outcome ~= "ok" and call.outcome
    or call.is_write and "write" or "read"
end

-- ---- axes -----------------------------------------------------------------

-- Formats a coordinate. "%f" would follow the locale.
local function whole(number)
  return ("%d"):format(math.floor(number + 0.5))
end

-- Returns 1, 2 or 5 times a power of ten: the first that is at least 'least'.
local function round_step(least)
  local power = 1
  while power * 5 < least do
    power = power * 10
  end
  return power >= least and power or power * 2 >= least and power * 2
    or power * 5
end

local function time_label(us)
  return us >= 1e6 and ("%g s"):format(us / 1e6) or ("%g ms"):format(us / 1000)
end

-- Returns the ticks of a time without pauses, or else one after each pause
-- that has room for its label.
local function time_ticks(periods, place)
  local ticks, from, to = {}, periods[1].from, periods[1].to
  if not periods[2] then
    local step = round_step((to - from) / 7)
    for us = math.ceil(from / step) * step, to, step do
      ticks[#ticks + 1] = { us, time_label(us) }
    end
    return ticks
  end
  local free = 0
  for _, period in ipairs(periods) do
    local at = place(period.from)
    if at >= free and at <= WIDTH - LABEL / 2 then
      free = at + LABEL
      ticks[#ticks + 1] = { period.from, statistics.time_text(period.from) }
    end
  end
  return ticks
end

-- An axis has a function 'place' from values to coordinates, and its 'ticks'.
-- That of time joins the periods in which clients called, which last 'us'.
local function time_axis(calls)
  local periods, length = statistics.periods(calls)
  local function share(us)
    local passed = 0
    for _, period in ipairs(periods) do
      if us <= period.from then
        break
      end
      passed = passed + math.min(us, period.to) - period.from
    end
    return passed / length
  end
  local function place(us)
    return LEFT + share(us) * (RIGHT - LEFT)
  end
  return { ticks = time_ticks(periods, place), periods = periods, us = length,
    from = periods[1].from, to = periods[#periods].to, share = share,
    place = place }
end

local function latency_axis(calls)
  local least, most = math.huge, 1
  for _, call in ipairs(calls) do
    if call.to and call.to > call.from then
      least = math.min(least, call.to - call.from)
      most = math.max(most, call.to - call.from)
    end
  end
  local low, ticks = 1, {}
  while low * 10 <= math.min(least, most) do
    low = low * 10
  end
  local high = low
  ticks[1] = { low, time_label(low) }
  repeat
    high = high * 10
    ticks[#ticks + 1] = { high, time_label(high) }
  until high >= most
  return { ticks = ticks, place = function(us)
    return BOTTOM - math.log(math.max(us, low) / low) / math.log(high / low)
      * (BOTTOM - TOP)
  end }
end

local function rate_axis(most)
  local step, ticks = round_step(most / 5), {}
  local high = math.max(math.ceil(most / step), 1) * step
  for rate = 0, high, step do
    ticks[#ticks + 1] = { rate, whole(rate) .. "/s" }
  end
  return { ticks = ticks, place = function(rate)
    return BOTTOM - rate / high * (BOTTOM - TOP)
  end }
end

local function grid(x, y)
  local parts = {}
  for _, tick in ipairs(y.ticks) do
    local at = whole(y.place(tick[1]))
    parts[#parts + 1] = ('<path class="grid" d="M%d %sH%d"/><text x="%d" y="%s"'
      .. ' dy="4" text-anchor="end">%s</text>'):format(LEFT, at, RIGHT,
      LEFT - 6, at, tick[2])
  end
  for _, tick in ipairs(x.ticks) do
    local at = x.place(tick[1])
    parts[#parts + 1] = ('<path class="grid" d="M%s %dv4"/><text x="%s" y="%d"'
      .. ' text-anchor="%s">%s</text>'):format(whole(at), BOTTOM, whole(at),
      BOTTOM + 17, at > RIGHT - 15 and "end" or "middle", tick[2])
  end
  for i = 2, #x.periods do
    parts[#parts + 1] = ('<path class="pause" d="M%s %dV%d"/>'):format(
      whole(x.place(x.periods[i].from)), TOP, BOTTOM)
  end
  return table.concat(parts)
end

-- ---- faults ---------------------------------------------------------------

-- A fault is labelled if its name fits before the label of the next one.
local function shades(x, faults)
  local parts, is_drawn, free = {}, {}, 0
  for _, fault in ipairs(faults) do
    local from, to = x.place(fault.from), x.place(fault.to or x.to)
    local key = whole(from) .. (#faults <= SHADES_MAX and " " .. #parts or "")
    if fault.from <= x.to and (fault.to or x.to) >= x.from
       and not is_drawn[key] then
      is_drawn[key] = true
      parts[#parts + 1] = ('<rect class="shade" x="%s" y="%d" width="%s"'
        .. ' height="%d"><title>%s</title></rect>'):format(whole(from), TOP,
        whole(math.max(to - from, 1)), BOTTOM - TOP, printable.markup(
          fault.name .. " " .. (fault.text
            or table.concat(fault.targets, " "))))
      local width = #fault.name * 6
      if from >= free and from + width <= WIDTH then
        free = from + width + 4
        parts[#parts + 1] = ('<text class="name" x="%s" y="%d">%s</text>')
          :format(whole(from), TOP - 6, printable.markup(fault.name))
      end
    end
  end
  return table.concat(parts)
end

-- ---- series ---------------------------------------------------------------

local function path(class, parts)
  return ('<path class="%s" d="%s"/>'):format(class, table.concat(parts))
end

-- Returns the drawing of a series with its entry in the legend, or nil.
local function drawn(class, label, parts, sample)
  return parts[1] and { svg = path(class, parts),
    legend = ('<span><svg viewBox="0 0 20 8" aria-hidden="true">%s</svg>%s'
      .. "</span>"):format(path(class, { sample }), label) }
end

-- 'classify' returns the name of a call's series, which is one of 'all'.
local function marks(calls, x, y, all, classify)
  local list = {}
  for _, series in ipairs(all) do
    local parts, is_drawn = {}, {}
    for _, call in ipairs(calls) do
      if call.to and classify(call) == series[1] then
        local left, top = x.place(call.from), y.place(call.to - call.from)
        local spot = math.floor(left / SPOT) * HEIGHT + math.floor(top / SPOT)
        if not is_drawn[spot] then
          is_drawn[spot] = true
          parts[#parts + 1] = ("M%s %s%s"):format(whole(left), whole(top),
            series.mark)
        end
      end
    end
    list[#list + 1] = drawn("marks " .. series[1], series[2], parts,
      "M14 4" .. series.mark)
  end
  return list
end

-- Draws a line through values[1 .. steps], with a gap where one is missing.
local function line(class, label, values, steps, y)
  local parts = {}
  for i = 1, steps do
    if values[i] then
      parts[#parts + 1] = ("%s%s %sh0"):format(values[i - 1] and "L" or "M",
        whole(LEFT + (i - 0.5) / steps * (RIGHT - LEFT)),
        whole(y.place(values[i])))
    end
  end
  return drawn("line " .. class, label, parts, "M1 4h18")
end

local function step_of(x, steps, us)
  return math.min(math.floor(x.share(us) * steps) + 1, steps)
end

local function quantiles(calls, x, y, steps)
  local buckets, list = {}, {}
  for _, call in ipairs(calls) do
    if call.outcome == "ok" then
      local step = step_of(x, steps, call.from)
      buckets[step] = buckets[step] or {}
      table.insert(buckets[step], call.to - call.from)
    end
  end
  for step, latencies in pairs(buckets) do
    buckets[step] = statistics.quantiles(latencies)
  end
  for _, row in ipairs(statistics.QUANTILES) do
    local values = {}
    for step, found in pairs(buckets) do
      values[step] = found[row[1]]
    end
    list[#list + 1] = line(row[1], row[1], values, steps, y)
  end
  return list
end

-- Returns the lines of the rates, and their axis.
local function rates(calls, x, steps)
  local one, by_series, most = steps * 1e6 / x.us, {}, 0
  for _, call in ipairs(calls) do
    if call.to then
      local name, step = series_of(call), step_of(x, steps, call.to)
      by_series[name] = by_series[name] or {}
      by_series[name][step] = (by_series[name][step] or 0) + one
      most = math.max(most, by_series[name][step])
    end
  end
  local y, list = rate_axis(most), {}
  for _, series in ipairs(SERIES) do
    local values = by_series[series[1]]
    for step = 1, values and steps or 0 do
      values[step] = values[step] or 0
    end
    list[#list + 1] = line(series[1], series[2], values or {}, steps, y)
  end
  return list, y
end

-- ---- figures --------------------------------------------------------------

local FIGURE = '<figure><figcaption><b>%s</b>%s</figcaption><svg class="chart"'
  .. ' viewBox="0 0 %d %d" role="img" aria-label="%s over time"'
  .. ' data-periods="[%s]" data-left="%d" data-right="%d">%s%s%s'
  .. '<rect class="seen" y="%d" height="3"/></svg></figure>\n'

--- Draws three figures: the latency of each call, the quantiles of the latency,
--- and the rate of calls by outcome. If writes are lost, a figure before these
--- shows which.
---@param calls CountedCall[]
---@param faults table[] as in a Run
---@param fates table[]? as in a Run
---@return string html
function charts.figures(calls, faults, fates)
  local x, latency = time_axis(calls), latency_axis(calls)
  local steps = math.min(math.ceil(#calls / CALLS_PER_STEP), STEPS)
  local shaded, periods = shades(x, faults), {}
  for i, period in ipairs(x.periods) do
    periods[i] = ("[%s,%s]"):format(whole(period.from), whole(period.to))
  end
  local function figure(title, list, y)
    local legend, svg = {}, {}
    for i, series in ipairs(list) do
      legend[i], svg[i] = series.legend, series.svg
    end
    return FIGURE:format(title, table.concat(legend), WIDTH, HEIGHT, title,
      table.concat(periods, ","), LEFT, RIGHT, grid(x, y), shaded,
      table.concat(svg), BOTTOM + 1)
  end
  local writes = ""
  if fates then
    writes = figure("Acknowledged writes",
      marks(fates, x, latency, FATES, fate_of), latency)
  end
  return writes
    .. figure("Latency", marks(calls, x, latency, SERIES, series_of), latency)
    .. figure("Latency quantiles", quantiles(calls, x, latency, steps), latency)
    .. figure("Throughput", rates(calls, x, steps))
end

return charts
