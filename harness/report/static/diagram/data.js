// Decode the page's data, match send events with arrivals, and find when hosts are down.

const started = performance.now();
const data = JSON.parse(document.getElementById("data").textContent);
const { hosts, kinds, types, strings } = data;
const count = data.host.length;

/** Nanoseconds; stored as differences. */
const times = new Float64Array(count);
for (let i = 0, time = 0; i < count; i++) times[i] = time += data.at[i];
const END = Math.max(count ? times[count - 1] : 0, data.failure ? data.failure.at : 0, 1);

const kindOf = (i) => kinds[data.kind[i]];
const typeOf = (i) => types[data.type[i]];
const wordsOf = (i) => strings[data.words[i]];
const detailOf = (i) => strings[data.detail[i]];

/** The send event of each arrival (-1 for other events), and the arrivals of each send event. */
const sendingOf = new Int32Array(count).fill(-1);
const arrivalsOf = new Map();
{
  const sendings = new Map();
  for (let i = 0; i < count; i++) {
    const message = data.message[i];
    if (message < 0) continue;
    if (kindOf(i) === "send") {
      sendings.set(message, i);
      arrivalsOf.set(i, []);
    } else if (sendings.has(message)) {
      sendingOf[i] = sendings.get(message);
      arrivalsOf.get(sendingOf[i]).push(i);
    }
  }
}

/** Arrows from send events to arrivals. A message that never arrived has `to` set to -1. */
const arrows = [];
for (const [from, arrivals] of arrivalsOf) {
  for (const to of arrivals) arrows.push({ from, to, isLost: kindOf(to) === "lose" });
  if (!arrivals.length) arrows.push({ from, to: -1, isLost: true });
}

const DOWN = new Set(["crash", "refuse"]);
const UP = new Set(["start", "restart"]);
const BIG = new Set(["crash", "refuse", "start", "restart", "failure", "fault", "failpoint", "note", "heal"]);

/** Intervals in which a host is down: lane, first event, last event (-1 for the end of the run). */
const outages = [];
{
  const open = new Map();
  for (let i = 0; i < count; i++) {
    const lane = data.host[i];
    if (DOWN.has(kindOf(i)) && !open.has(lane)) open.set(lane, i);
    if (!open.has(lane) || open.get(lane) === i) continue;
    // A host that invokes or sends is up again, even if no start event was recorded.
    if (UP.has(kindOf(i)) || kindOf(i) === "invoke" || kindOf(i) === "send") {
      outages.push({ lane, from: open.get(lane), to: i });
      open.delete(lane);
    }
  }
  for (const [lane, from] of open) outages.push({ lane, from, to: -1 });
}

/** How many messages of each type were sent. */
const sentOf = types.map(() => 0);
for (let i = 0; i < count; i++) if (kindOf(i) === "send") sentOf[data.type[i]]++;

/** The time that is shown as 0 s. In a run, it is the first request, as in the report. */
const ZERO = data.zero ?? 0;

/** `1.204311 s`. */
function timeText(ns) {
  return ((ns - ZERO) / 1e9).toFixed(6) + " s";
}

/** A length of time in the unit that reads best. */
function lengthText(ns) {
  if (ns < 1e3) return ns + " ns";
  if (ns < 1e6) return (ns / 1e3).toPrecision(3) + " µs";
  if (ns < 1e9) return (ns / 1e6).toPrecision(4) + " ms";
  return (ns / 1e9).toFixed(3) + " s";
}

function shorten(words, characters) {
  return words.length <= characters ? words : words.slice(0, Math.max(characters - 1, 0)) + "…";
}
