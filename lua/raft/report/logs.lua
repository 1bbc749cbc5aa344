-- SPDX-License-Identifier: MIT
--
-- logs.lua - a script of the HTML page: the logs of all members at each call of
-- cluster:note and at the violation, drawn as in the Raft paper: a box for each
-- entry, with its term.
--
-- Real processes do not report their logs, so the page hides this section for
-- runs of luaraft chaos.

return [==[
function logCell(log, index) {
  const cell = element("i", "");
  const term = log.terms[index - log.first];
  if (index < log.first) {
    cell.textContent = "\u00b7";
    cell.title = "entry " + index + ": replaced by the snapshot";
    cell.className = "done";
  } else if (term === undefined) {
    cell.className = "none";
  } else {
    cell.textContent = term;
    cell.title = "entry " + index + " of term " + term;
    cell.style.setProperty("--hue", term * 137 % 360);
    if (index <= log.commit) {
      cell.className = "done";
      cell.title += ", committed as far as the member knows";
    }
  }
  return cell;
}
function logPanel(name, moment) {
  const panel = document.createElement("figure");
  const from = Math.min(...moment.logs.map(l => l.first));
  const to = Math.max(...moment.logs.map(l => l.last));
  const head = document.createElement("div");
  head.append(button(name, "show this moment", () => show(moment.time)));
  for (let i = from; i <= to; i++) head.append(element("small", i));
  panel.append(head);
  for (const log of moment.logs) {
    const row = document.createElement("div");
    row.className = log.down ? "down" : "";
    row.append(element("b", log.member));
    if (log.last < from) {
      row.append(element("span", "ends at " + log.last));
    } else {
      for (let i = from; i <= to; i++) row.append(logCell(log, i));
    }
    panel.append(row);
  }
  return panel;
}
function listLogs() {
  const moments = D.notes.map((n, i) => [String(i + 1), n]);
  if (D.violation) moments.push(["\u2691", D.violation]);
  const known = moments.filter(([, m]) => m.logs && m.logs.length);
  for (const [name, moment] of known) {
    byId("panels").append(logPanel(name, moment));
  }
  byId("logs").hidden = !known.length;
}
]==]
