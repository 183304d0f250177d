// The chart of latencies: a dot for each operation, and the p50 and the p99 of each series.

const LATENCY_HEIGHT = 200;
const DOT_REACH = 5; // pixels from which the pointer picks a dot
const BUCKET_MIN = 3; // the minimum number of operations for meaningful quantiles
const caches = data.series.map(() => ({ name: "", value: null }));
const showsSeries = data.series.map(() => true);

/** The times at which faults begin or end. No bucket and no line crosses one. */
const FAULT_EDGES = data.bands.flatMap((band) => [band.start, bandEnd(band)]).sort((a, b) => a - b);
const periodOf = (time) => lowerBound(FAULT_EDGES, time + 0.5);

const FAULT_STARTS = data.bands.map((band) => band.start).sort((a, b) => a - b);

/** The time of an operation in the quantiles. One that a fault has met in flight counts for that fault, as in latency.py. */
function chartTime(i) {
  const start = FAULT_STARTS[lowerBound(FAULT_STARTS, operations.call[i])];
  return start <= operations.end[i] ? start : operations.call[i];
}

const charted = { version: -1, order: [], times: [] };

/** The shown operations that succeeded, in the order of `chartTime`. */
function chartedOperations() {
  if (charted.version !== filter.version) {
    const order = shown.order.filter((i) => operations.outcome[i] === OK).sort((a, b) => chartTime(a) - chartTime(b));
    Object.assign(charted, { version: filter.version, order, times: Float64Array.from(order, chartTime) });
  }
  return charted;
}

/**
 * The p50 and the p99 of one series in each bucket of the visible time, or null between two lines.
 *
 * A bucket may last seconds, so a quantile is drawn at the time of the operation that has it.
 */
function latencyBuckets(series, width) {
  const cache = caches[series];
  const first = Math.floor(view.from / width);
  const last = Math.floor(view.to / width);
  const name = [first, last, width, filter.version].join();
  if (cache.name === name) return cache.value;
  const buckets = [];
  const { order, times } = chartedOperations();
  for (let position = lowerBound(times, first * width); times[position] < (last + 1) * width; position++) {
    const i = order[position];
    if (seriesOf[operations.f[i]] !== series) continue;
    const [number, period] = [Math.floor(times[position] / width), periodOf(times[position])];
    const latest = buckets.at(-1);
    if (latest?.number === number && latest.period === period) latest.members.push(i);
    else buckets.push({ number, period, members: [i] });
  }
  cache.name = name;
  cache.value = buckets.flatMap(({ number, period, members }, place) => {
    const follows = buckets[place - 1]?.period === period && buckets[place - 1].number === number - 1;
    const quantiles = quantilesOf(members, [
      Math.max(number * width, FAULT_EDGES[period - 1] ?? -Infinity),
      Math.min((number + 1) * width, FAULT_EDGES[period] ?? Infinity),
    ]);
    return follows ? [quantiles] : [null, quantiles];
  });
  return cache.value;
}

function quantilesOf(members, period) {
  if (members.length < BUCKET_MIN) return null;
  const latency = (i) => operations.end[i] - operations.call[i];
  const sorted = Float64Array.from(members, latency).sort();
  const at = (share) => {
    const value = sorted[Math.ceil(share * sorted.length) - 1];
    return [chartTime(members.find((i) => latency(i) === value)), value];
  };
  return { period, p50: at(0.5), p99: at(0.99) };
}

const latencyRange = (() => {
  let low = Infinity;
  let high = 0;
  for (let i = 0; i < operations.count; i++) {
    if (!operations.answered[i]) continue;
    const latency = Math.max(operations.end[i] - operations.call[i], 1);
    low = Math.min(low, latency);
    high = Math.max(high, latency);
  }
  for (const each of summary?.latency.flat() ?? []) {
    if (!each) continue;
    low = Math.min(low, Math.max(each[0], 1));
    high = Math.max(high, each[2]);
  }
  if (high === 0) return [3, 9];
  const from = Math.floor(Math.log10(low));
  return [from, Math.max(Math.ceil(Math.log10(high)), from + 1)];
})();

function latencyY(latency) {
  const [low, high] = latencyRange;
  return LATENCY_HEIGHT - 8 - ((Math.log10(Math.max(latency, 1)) - low) / (high - low)) * (LATENCY_HEIGHT - 18);
}

/** The buckets that the chart shows for a series. */
function shownQuantiles(series) {
  if (!showsSeries[series]) return [];
  if (usesSummary(view.from, view.to)) return summarisedLatency(series);
  const pixels = Math.min(bucketPixels() * data.series.length, view.plotWidth / 12);
  return latencyBuckets(series, bucketWidth(view.from, view.to, pixels));
}

/** The p50 and the p99 of each series in the bucket at `x`. */
function quantilesAt(x) {
  const time = view.time(x);
  const found = data.series.flatMap((name, series) => {
    const bucket = shownQuantiles(series).find((each) => each?.period[0] <= time && time < each.period[1]);
    return bucket ? [{ name, ...bucket }] : [];
  });
  if (x < GUTTER || !found.length) return "";
  const lines = found.map(({ name, p50, p99 }) => `${name}: p50 ${formatDuration(p50[1])} · p99 ${formatDuration(p99[1])}`);
  return describePeriod(...found[0].period, lines);
}

/** The operation whose dot is closest to a point, or -1 if none is near. */
function dotAt(x, y) {
  let [found, least] = [-1, DOT_REACH];
  let position = lowerBound(shown.calls, view.time(Math.max(x - DOT_REACH, GUTTER)));
  for (; position < shown.count && shown.calls[position] <= view.time(x + DOT_REACH); position++) {
    const i = shown.order[position];
    if (!operations.answered[i] || (operations.outcome[i] === OK && !showsSeries[seriesOf[operations.f[i]]])) continue;
    const distance = Math.hypot(view.x(operations.call[i]) - x, latencyY(operations.end[i] - operations.call[i]) - y);
    if (distance < least) [found, least] = [i, distance];
  }
  return found;
}

function drawLatency(canvas) {
  const pen = openCanvas(canvas, LATENCY_HEIGHT);
  const [[low, high], y] = [latencyRange, latencyY];
  for (let decade = low; decade <= high; decade++) {
    gutterText(pen, formatDecade(decade), y(10 ** decade));
  }
  clipPlot(pen, LATENCY_HEIGHT);
  wash(pen, LATENCY_HEIGHT);
  timeGrid(pen, LATENCY_HEIGHT);
  pen.fillStyle = ink.grid;
  for (let decade = low; decade <= high; decade++) {
    pen.fillRect(GUTTER, Math.round(y(10 ** decade)), view.plotWidth, 1);
  }
  scatter(pen, y);
  data.series.forEach((_, series) => {
    pen.fillStyle = pen.strokeStyle = ink["series-" + series];
    drawQuantiles(pen, shownQuantiles(series), y);
  });
  pen.restore();
}

const formatDecade = (decade) =>
  10 ** (decade % 3) + " " + ["ns", "µs", "ms", "s", "ks", "Ms", "Gs"][Math.floor(decade / 3)];

/** Draw one dot per operation, skipping dots that fall on the same pixel. */
function scatter(pen, y) {
  const colours = [...data.series.map((_, series) => "series-" + series), "fail", "unknown"];
  const spots = colours.map(() => new Set());
  const width = view.width;
  let position = lowerBound(shown.calls, view.from);
  for (; position < shown.count && shown.calls[position] <= view.to; position++) {
    const i = shown.order[position];
    if (!operations.answered[i]) continue;
    const spot = Math.round(view.x(operations.call[i])) +
      width * Math.round(y(operations.end[i] - operations.call[i]));
    const series = seriesOf[operations.f[i]];
    if (operations.outcome[i] !== OK) spots.at(operations.outcome[i] === FAIL ? -2 : -1).add(spot);
    else if (showsSeries[series]) spots[series].add(spot);
  }
  const count = spots.reduce((sum, each) => sum + each.size, 0);
  for (const [group, colour] of colours.entries()) {
    pen.fillStyle = ink[colour];
    pen.globalAlpha = group < data.series.length ? Math.min(0.55, 0.2 + 400 / count) : 0.9;
    const size = (colour === "unknown" ? 3 : 2) + (count < 400 ? 2 : 0);
    for (const spot of spots[group]) {
      pen.fillRect((spot % width) - 1, Math.floor(spot / width) - 1, size, size);
    }
  }
  pen.globalAlpha = 1;
}

/** Join the medians. A p99 is one slow operation, and a line to it would suggest others before it. */
function drawQuantiles(pen, buckets, y) {
  pen.lineWidth = 1.75;
  pen.beginPath();
  buckets.forEach((bucket, place) => {
    if (!bucket) return;
    const point = ([time, latency]) => [view.x(time), y(latency)];
    const [[x50, y50], [x99, y99]] = [point(bucket.p50), point(bucket.p99)];
    if (buckets[place - 1]) pen.lineTo(x50, y50);
    else pen.moveTo(x50, y50);
    if (!buckets[place - 1] && !buckets[place + 1]) pen.lineTo(x50 + 2, y50);
    pen.fillRect(Math.max(x99 - 4, view.x(FAULT_EDGES[periodOf(bucket.p99[0]) - 1] ?? -Infinity)), y99, 8, 1);
    if (bucket.max) pen.fillRect(...point(bucket.max), 1, 1);
  });
  pen.stroke();
}
