// Throughput, the overview and the time axis that all charts share.

const RATE_HEIGHT = 140;
const OVERVIEW_HEIGHT = 34;
const AXIS_HEIGHT = 22;
const HINT_FAULTS_MAX = 3;

/** Width of a bucket on the screen: wide enough for a dozen of the visible operations. */
function bucketPixels() {
  if (usesSummary(view.from, view.to)) return 9;
  const visible = lowerBound(shown.calls, view.to) - lowerBound(shown.calls, view.from);
  return Math.min(Math.max(9, (view.plotWidth / Math.max(visible, 1)) * 12), view.plotWidth / 12);
}

/** Operations that ended in [from, to), by outcome. */
const endedWithin = (from, to, isSummarised) =>
  shown.times.map((times, outcome) =>
    isSummarised
      ? filter.outcomes[outcome] * (endedBy(outcome, to) - endedBy(outcome, from))
      : lowerBound(times, to) - lowerBound(times, from),
  );

/** The length of time of a bucket that is about `pixels` wide while [from, to] is shown. */
const bucketWidth = (from, to, pixels) => roundStep(((to - from) / view.plotWidth) * pixels);

/**
 * Bars per bucket: ok below, then unknown, then failed. Returns the rate at the top of the scale.
 *
 * The load sets the scale. The final reads come as fast as they can, so their bars may be cut off.
 */
function rateBars(pen, from, to, x, height, pixels) {
  const width = bucketWidth(from, to, pixels);
  const bars = [];
  for (let start = Math.floor(from / width) * width; start < to; start += width) {
    const counts = endedWithin(start, start + width, usesSummary(from, to));
    bars.push([start, counts]);
  }
  const total = (counts) => counts[OK] + counts[FAIL] + counts[UNKNOWN];
  const most = (some) => Math.max(0, ...some.map(([, counts]) => total(counts)));
  const ofLoad = bars.filter(([start]) => start + width <= (data.loadEnd ?? Infinity));
  const scale = roundStep(Math.max(most(ofLoad) || most(bars), 1) * 1.02);
  for (const [start, counts] of bars) {
    const left = x(start);
    const wide = Math.max(x(start + width) - left - (pixels > 5 ? 1 : 0), 1);
    let bottom = height;
    for (const [outcome, colour] of [[OK, ink.read], [UNKNOWN, ink.unknown], [FAIL, ink.fail]]) {
      const tall = (counts[outcome] / Math.max(scale, total(counts))) * height;
      pen.fillStyle = colour;
      pen.fillRect(left, bottom - tall, wide, tall);
      bottom -= tall;
    }
    if (total(counts) > scale) markCutOff(pen, left + wide / 2);
  }
  return (scale / width) * 1e9;
}

function markCutOff(pen, x) {
  pen.fillStyle = ink.text;
  pen.beginPath();
  pen.moveTo(x, 0);
  pen.lineTo(x + 4, 6);
  pen.lineTo(x - 4, 6);
  pen.fill();
}

function drawRate(canvas) {
  const pen = openCanvas(canvas, RATE_HEIGHT);
  clipPlot(pen, RATE_HEIGHT);
  wash(pen, RATE_HEIGHT);
  timeGrid(pen, RATE_HEIGHT);
  const [top, height] = [8, RATE_HEIGHT - 16];
  const shares = [1, 0.75, 0.5, 0.25, 0];
  pen.translate(0, top);
  pen.fillStyle = ink.grid;
  for (const share of shares) pen.fillRect(GUTTER, (1 - share) * height, view.plotWidth, 1);
  const perSecond = rateBars(pen, view.from, view.to, (t) => view.x(t), height, bucketPixels());
  pen.restore();
  for (const share of shares) gutterText(pen, formatRate(share * perSecond), top + (1 - share) * height);
}

/** The period and the rates of the bar at `x`. */
function rateAt(x) {
  if (x < GUTTER) return "";
  const width = bucketWidth(view.from, view.to, bucketPixels());
  const start = Math.floor(view.time(x) / width) * width;
  const counts = endedWithin(start, start + width, usesSummary(view.from, view.to));
  const rates = OUTCOME_WORDS.map((word, outcome) => `${word} ${formatRate((counts[outcome] / width) * 1e9)}`);
  return describePeriod(start, start + width, [rates.join(" · ")]);
}

/** Put a period before the lines with its values, and its faults after them. */
function describePeriod(from, to, lines) {
  const period = [from, to].map((time) => formatTime(time, (to - from) / 10)).join(" to ");
  const faults = data.bands.filter((band) => band.start < to && from < bandEnd(band)).slice(0, HINT_FAULTS_MAX);
  return [period, ...lines, ...faults.map((band) => `during ${band.kind} on ${band.target}`)].join("\n");
}

function formatRate(rate) {
  const [unit, prefix] = rate >= 1e6 ? [1e6, "M"] : rate >= 1e4 ? [1e3, "k"] : [1, ""];
  return `${+(rate / unit).toPrecision(3)}${prefix}/s`;
}

/** The whole history in one strip, with the visible part framed. */
function drawOverview(canvas) {
  const pen = openCanvas(canvas, OVERVIEW_HEIGHT);
  gutterText(pen, "whole history", OVERVIEW_HEIGHT / 2);
  clipPlot(pen, OVERVIEW_HEIGHT);
  const x = (time) => GUTTER + (time / EXTENT.to) * view.plotWidth;
  wash(pen, OVERVIEW_HEIGHT, x);
  rateBars(pen, 0, EXTENT.to, x, OVERVIEW_HEIGHT, 3);
  pen.fillStyle = ink.suspect;
  for (const i of counterexample) {
    const from = x(operations.call[i]);
    pen.fillRect(from - 1, 0, Math.max(x(operations.end[i]) - from, 3), 5);
  }
  const from = x(view.from);
  const to = x(view.to);
  if (view.to - view.from < (EXTENT.to - EXTENT.from) * 0.999) {
    pen.fillStyle = ink.window;
    pen.fillRect(0, 0, from, OVERVIEW_HEIGHT);
    pen.fillRect(to, 0, view.width, OVERVIEW_HEIGHT);
    pen.strokeStyle = ink.text;
    pen.lineWidth = 1;
    pen.strokeRect(from - 0.5, 0.5, Math.max(to - from, 2) + 1, OVERVIEW_HEIGHT - 1);
  }
  pen.restore();
}

function drawAxis(canvas) {
  const pen = openCanvas(canvas, AXIS_HEIGHT);
  const { step, found } = ticks(110);
  pen.fillStyle = ink.muted;
  for (const tick of found) {
    const x = Math.round(view.x(tick));
    if (x < GUTTER || x > view.width - MARGIN) continue;
    pen.fillRect(x, AXIS_HEIGHT - 6, 1, 6);
    pen.textAlign = x < view.width - 60 ? "left" : "right";
    pen.fillText(formatTime(tick, step), x + (x < view.width - 60 ? 4 : -4), AXIS_HEIGHT / 2 - 1);
  }
  pen.textAlign = "left";
}
