// Filter the operations, group them into rows (processes, nodes or keys), and assign lanes.
//
// Operations in one lane never overlap, so a lane is sorted by both call time and end time, and
// binary search finds the visible operations.

const NO_FILTERS = { key: null, process: null, node: null, outcomes: [true, true, true] };
const filter = { ...NO_FILTERS, isKeyAutomatic: false, version: 0 };
const shown = { rows: [], lanes: 0, order: [], times: [[], [], []], count: 0, laneOf: [], arrangement: "" };

const GROUPINGS = {
  // A process shares its row with the processes that replace it.
  process: (i) => data.clients[operations.process[i]],
  node: (i) => text(operations.node[i]) || "no node",
  key: (i) => text(operations.key[i]) || "no key",
};

/** The label of a row. A row of processes names the first and the last that are in view. */
function rowLabel(row) {
  if (grouping.value !== "process") return row.name;
  const lane = row.lanes[0];
  const begin = Math.min(firstEndingAfter(lane, view.from), lane.length - 1);
  let end = Math.min(firstEndingAfter(lane, view.to), lane.length - 1);
  if (end > begin && operations.call[lane[end]] > view.to) end--;
  const [first, last] = [begin, end].map((at) => data.processes[operations.process[lane[at]]]);
  if (typeof first !== "number") return first === last ? first : `${first} → ${last}`;
  return first === last ? `process ${first}` : `process ${first} → ${last}`;
}

/** For each filter, whether it lets an operation through. */
const TESTS = {
  key: (i) => filter.key === null || keysOf(i).includes(filter.key),
  process: (i) => filter.process === null || namesOfProcess[operations.process[i]].includes(filter.process),
  node: (i) => filter.node === null || text(operations.node[i]) === filter.node,
  outcomes: (i) => filter.outcomes[operations.outcome[i]],
};
const ALL_TESTS = Object.values(TESTS);
const matches = (i) => ALL_TESTS.every((test) => test(i));

/** Apply the filters, group into rows, and give each operation a lane. */
function arrange(grouping) {
  const arrangement = JSON.stringify([grouping, ...Object.keys(TESTS).map((field) => filter[field])]);
  if (arrangement === shown.arrangement) return;
  shown.arrangement = arrangement;
  const nameOf = GROUPINGS[grouping];
  const byName = new Map();
  const order = [];
  for (let i = 0; i < operations.count; i++) if (matches(i)) order.push(i);
  order.sort((a, b) => operations.call[a] - operations.call[b] || a - b);
  for (const i of order) {
    const name = nameOf(i);
    if (!byName.has(name)) byName.set(name, []);
    byName.get(name).push(i);
  }
  shown.order = order;
  shown.calls = Float64Array.from(order, (i) => operations.call[i]);
  shown.count = order.length;
  shown.times = [OK, FAIL, UNKNOWN].map((outcome) =>
    Float64Array.from(
      order.filter((i) => operations.outcome[i] === outcome),
      (i) => operations.end[i],
    ).sort(),
  );
  const cited = new Set(counterexample.map(nameOf)); // these rows come first, so that they need no scrolling
  shown.rows = [...byName.entries()]
    .sort(([a], [b]) => cited.has(b) - cited.has(a) || a.localeCompare(b, undefined, { numeric: true }))
    .map(([name, members]) => ({ name, lanes: inLanes(members), top: 0 }));
  shown.lanes = 0;
  shown.laneOf = new Int32Array(operations.count).fill(-1); // counted over all rows
  for (const row of shown.rows) {
    row.top = shown.lanes;
    for (const lane of row.lanes) {
      for (const i of lane) shown.laneOf[i] = shown.lanes;
      shown.lanes++;
    }
  }
  filter.version++;
}

/** Split operations, sorted by call, into as few lanes without overlap as possible. */
function inLanes(members) {
  const lanes = [];
  for (const i of members) {
    let lane = lanes.find((each) => operations.end[each[each.length - 1]] <= operations.call[i]);
    if (!lane) lanes.push((lane = []));
    lane.push(i);
  }
  return lanes;
}

/** First position in a lane whose operation ends after `time`. */
function firstEndingAfter(lane, time) {
  let low = 0;
  let high = lane.length;
  while (low < high) {
    const middle = (low + high) >> 1;
    if (operations.end[lane[middle]] < time) low = middle + 1;
    else high = middle;
  }
  return low;
}
