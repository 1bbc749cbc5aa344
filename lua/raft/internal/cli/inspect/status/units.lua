-- SPDX-License-Identifier: MIT
--
-- units.lua - writes the sizes and times of a status for people.

local units = {}

---@param bytes number
---@return string
function units.bytes(bytes)
  for _, unit in ipairs { { 2 ^ 30, "GiB" }, { 2 ^ 20, "MiB" },
    { 2 ^ 10, "KiB" } } do
    if bytes >= unit[1] then
      return ("%.1f%s"):format(bytes / unit[1], unit[2])
    end
  end
  return ("%.0fB"):format(bytes)
end

---@param ms number
---@return string
function units.ago(ms)
  for _, unit in ipairs { { 864e5, "d" }, { 36e5, "h" }, { 6e4, "min" },
    { 1e3, "s" } } do
    if ms >= 2 * unit[1] then
      return ("%.0f%s"):format(ms / unit[1], unit[2])
    end
  end
  return ("%.0fms"):format(ms)
end

-- Returns a percentile of a histogram, as the upper bound of its bucket.
---@param counts integer[] how many samples are in each bucket; the upper bounds
--- are powers of two, in microseconds
---@param part number 0.99 for the 99th percentile
---@param longest number the largest sample, which serves as the upper bound of
--- the last bucket
local function percentile(counts, part, longest)
  local all, sum = 0, 0
  for _, count in ipairs(counts) do
    all = all + count
  end
  for i, count in ipairs(counts) do
    sum = sum + count
    if count > 0 and sum >= all * part and i < #counts then
      return math.min(2 ^ (i - 1), longest)
    end
  end
  return longest
end

---@param counts integer[] as for percentile
---@param longest number
---@return string
function units.times(counts, longest)
  local words = {}
  for _, part in ipairs { 50, 99, 99.9 } do
    words[#words + 1] = ("p%g %.3fms"):format(part,
      percentile(counts, part / 100, longest) / 1e3)
  end
  return ("%s, longest %.3fms"):format(table.concat(words, ", "),
    longest / 1e3)
end

return units
