// The totals of a history that is too large to embed whole; see selection.py.
//
// `summary` is null if the page has every operation. Otherwise, the charts use it unless the visible
// time lies within one stretch whose operations are all embedded.

const summary = data.summary;
const OTHER_PARTS = summary ? " gong report --key, --from and --to choose other parts of the history." : "";

/** Whether a chart of [from, to] must be drawn from the totals. They cannot be filtered by key, process or node. */
const usesSummary = (from, to) =>
  summary !== null && !summary.stretches.some(([begin, end]) => begin <= from && to <= end);

/** The number of operations with this outcome that had ended by `time`, interpolated. */
function endedBy(outcome, time) {
  const counts = summary.ended[outcome];
  const place = Math.min(Math.max(time / summary.width, 0), counts.length - 1);
  const before = Math.floor(place);
  return counts[before] + (place - before) * (counts[Math.ceil(place)] - counts[before]);
}

/** The latency of each visible interval, with null between two lines. No line leads into a fault. */
function summarisedLatency(series) {
  const first = Math.max(Math.floor(view.from / summary.width) - 1, 0);
  return summary.latency[series].slice(first, view.to / summary.width + 2).flatMap((each, number) => {
    if (!each) return [null];
    const period = [first + number, first + number + 1].map((bound) => bound * summary.width);
    const fault = FAULT_STARTS[lowerBound(FAULT_STARTS, period[1]) - 1];
    const hasFault = fault >= period[0];
    const time = Math.max((period[0] + period[1]) / 2, hasFault ? fault : 0);
    const bucket = { period, p50: [time, each[0]], p99: [time, each[1]], max: [time, each[2]] };
    return hasFault ? [null, bucket] : [bucket];
  });
}

/** Shade and label the times whose operations are not all embedded. */
function shadeSummarised(pen, height) {
  if (summary === null) return;
  const edges = [EXTENT.from, ...summary.stretches.flat(), EXTENT.to];
  for (let at = 0; at < edges.length; at += 2) {
    const from = Math.max(view.x(edges[at]), GUTTER);
    const to = Math.min(view.x(edges[at + 1]), view.width);
    if (to <= from) continue;
    pen.fillStyle = ink.window;
    pen.fillRect(from, 0, to - from, height);
    if (to - from < 100) continue;
    pen.fillStyle = ink.text;
    pen.fillText("summarised", (from + to) / 2 - 33, Math.min(height / 2, 120));
  }
}
