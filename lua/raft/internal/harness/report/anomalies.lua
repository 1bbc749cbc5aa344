-- SPDX-License-Identifier: MIT
--
-- anomalies.lua - the section of the HTML page on anomalies of transactions. A
-- cycle is drawn as a column of transactions with an arrow from each to the
-- next, and one from the last back to the first.

local escape = require("raft.internal.harness.report.cluster_view").escape

local report_anomalies = {}

local SHOWN = 20 -- transactions of a cycle

report_anomalies.style = [==[
.anomaly { margin: 12px 20px 8px; flex: none; overflow-wrap: anywhere; }
.anomaly > div { max-width: 760px; margin-left: 34px; position: relative; }
.anomaly p { margin: 6px 0 0; }
.anomaly .txn { border: 1px solid var(--soft); border-radius: 8px;
  padding: 4px 10px; margin-top: 4px; }
.anomaly .txn small { color: var(--soft); }
.anomaly .txn code { display: block; font-size: 12.5px; }
.anomaly .edge { margin: 4px 0 9px 24px; padding: 8px 0 6px 14px;
  border-left: 2px solid var(--bad); position: relative; }
.anomaly .edge b, .anomaly > p b { color: var(--bad); }
.anomaly .edge::after, .anomaly .back::after { content: ""; position: absolute;
  border: 6px solid transparent; }
.anomaly .edge::after { left: -7px; bottom: -15px;
  border-top: 10px solid var(--bad); }
.anomaly .back { position: absolute; left: -30px; top: 22px; bottom: 22px;
  width: 28px; border: 2px solid var(--bad); border-right: 0;
  border-radius: 14px 0 0 14px; }
.anomaly .back::after { right: -8px; top: -7px;
  border-left: 10px solid var(--bad); }
]==]

local function box(txn)
  return ('<div class="txn"><b>%s</b> <small>%s</small><code>%s</code></div>')
    :format(txn.name, escape(txn.about), escape(table.concat(txn.steps, "; ")))
end

local function reason(example, i)
  return ("<b>%s</b> %s"):format(example.cycle[i].kind,
    escape(example.sentences[i]))
end

local function drawing(example)
  local parts, count = {}, #example.transactions
  for i = 1, math.min(count, SHOWN) do
    parts[#parts + 1] = box(example.transactions[i])
    if example.cycle and i < count then
      parts[#parts + 1] = '<div class="edge">' .. reason(example, i) .. "</div>"
    end
  end
  if count > SHOWN then
    parts[#parts + 1] = ('<div class="txn">… %d more</div>')
      :format(count - SHOWN)
  end
  if example.cycle then
    parts[#parts + 1] = '<div class="back"></div>'
  end
  return table.concat(parts, "\n")
end

local function premises(example)
  if not example.premises then
    return ""
  end
  local parts = { "<p>The cycle rests on what this level implies:</p><ul>" }
  for i = 1, math.min(#example.premises, SHOWN) do
    parts[#parts + 1] = "<li>" .. escape(example.premises[i]) .. "</li>"
  end
  if #example.premises > SHOWN then
    parts[#parts + 1] = ("<li>… %d more</li>"):format(#example.premises - SHOWN)
  end
  return ("%s</ul><div>%s</div>"):format(table.concat(parts, "\n"),
    drawing { transactions = example.others })
end

local function section_of(example)
  local last = escape(example.sentences[#example.sentences])
  if example.cycle then
    last = reason(example, #example.cycle) .. " " .. last
  end
  return ('<section class="box anomaly"><h2>%s <small>%s</small></h2>\n'
    .. "<div>%s</div>\n<p>%s</p>%s</section>\n"):format(example.name,
    example.meaning, drawing(example), last, premises(example))
end

--- Returns the HTML of a run's anomalies, which is empty if it has none.
---@param run Run
---@return string
function report_anomalies.section(run)
  local parts = {}
  for i, example in ipairs(run.anomalies or {}) do
    parts[i] = section_of(example)
  end
  return table.concat(parts)
end

return report_anomalies
