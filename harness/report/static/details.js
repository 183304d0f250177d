// The pane that shows the details of one operation.

const OUTCOME_SENTENCES = [
  "ok: it took effect and returned this result",
  "fail: it certainly had no effect",
  "unknown: it may have taken effect at any time after its call, or never",
];

/** Name and value of everything that is known about operation `i`. */
function facts(i) {
  const o = operations;
  const found = [
    ["operation", "#" + o.index[i]],
    ["process", String(data.processes[o.process[i]])],
    ["f", text(o.f[i])],
  ];
  const add = (name, id) => id >= 0 && found.push([name, strings[id]]);
  const client = data.clients[o.process[i]];
  if (client !== String(data.processes[o.process[i]])) found.splice(2, 0, ["client", client]);
  const keys = keysOf(i);
  if (keys.length) found.push([keys.length > 1 ? "keys" : "key", keys.join(", ")]);
  add("value", o.value[i]);
  add("output", o.output[i]);
  found.push(["outcome", OUTCOME_SENTENCES[o.outcome[i]]]);
  add("error", o.error[i]);
  found.push(...orderFacts(i));
  found.push(["call", instant(o.call[i])]);
  if (o.answered[i]) {
    found.push([o.outcome[i] === UNKNOWN ? "gave up" : "return", instant(o.end[i])]);
    found.push(["took", formatDuration(o.end[i] - o.call[i])]);
  } else {
    found.push(["return", "never"]);
  }
  add("node", o.node[i]);
  const faults = data.bands.filter((band) => band.start <= o.end[i] && o.call[i] <= bandEnd(band));
  if (faults.length) {
    found.push(["faults", faults.map((band) => `${band.kind} on ${band.target}`).join("; ")]);
  }
  if (o.session[i] >= 0) found.push(["session", `${strings[o.session[i]]}, seq ${o.seq[i]}`]);
  if (o.line[i] >= 0) found.push(["line", `${o.line[i]} of ${data.source}`]);
  if (data.steps[o.index[i]]) found.push(["step", data.steps[o.index[i]]]);
  if (o.suspect[i] && isSuspected) {
    found.push(["suspected", i === culprit ? "no order that gong tried explains its result" : "may be part of a violation"]);
  } else if (o.suspect[i]) {
    found.push(["proof", i === culprit ? "no order explains its result" : "part of the counterexample"]);
  }
  return found;
}

/** Format a time since the start, followed in parentheses by the raw time from the file. */
function instant(time) {
  const origin = data.origin;
  const raw = /^-?\d+$/.test(origin) ? String(BigInt(origin) + BigInt(Math.round(time))) : "";
  if (!hasClock) return raw || String(time);
  return formatTime(time, 1e3) + (raw && origin !== "0" ? ` (${raw})` : "");
}

/** Fill a description list. All text goes through textContent, because it is untrusted. */
function fillFacts(list, pairs) {
  list.replaceChildren(
    ...pairs.flatMap(([name, value]) => {
      const term = document.createElement("dt");
      const description = document.createElement("dd");
      term.textContent = name;
      description.textContent = value;
      return [term, description];
    }),
  );
}

/** The operation before (-1) or after (+1) `i` in its row, or -1. */
function neighbour(i, direction) {
  const name = GROUPINGS[grouping.value](i);
  const row = shown.rows.find((each) => each.name === name);
  if (!row) return -1;
  const members = row.lanes.length === 1 ? row.lanes[0] : row.lanes.flat().sort(
    (a, b) => operations.call[a] - operations.call[b] || a - b,
  );
  return members[members.indexOf(i) + direction] ?? -1;
}
