// The fault panel: rows for each kind of fault above the charts, and shading behind the charts.

const LANE = 17;
const FAULT_NAMES_MAX = 32;
const FAULT_LANES_MAX = 7; // of one name; further bands overlap

const bandEnd = (band) => (band.end === null ? EXTENT.to : band.end);
const bandInk = (band) => ink["fault-" + band.family];

/** Rows of the fault panel: the outages, the leaders of each shard, then each name, with more rows where its bands overlap. */
function faultRows() {
  const emptyRow = (name) => ({ name, bands: [], marks: [] });
  const byName = new Map();
  const rowsOf = (wanted) => {
    const name = byName.has(wanted) || byName.size < FAULT_NAMES_MAX ? wanted : "all others";
    if (!byName.has(name)) byName.set(name, [emptyRow(name)]);
    return byName.get(name);
  };
  for (const band of data.bands) {
    const rows = rowsOf(band.fault);
    const free = rows.find((row) => !row.bands.length || bandEnd(row.bands.at(-1)) <= band.start);
    if (!free && rows.length < FAULT_LANES_MAX) rows.push(emptyRow(""));
    (free ?? rows.at(-1)).bands.push(band);
  }
  for (const mark of data.marks) rowsOf(mark.f)[0].marks.push(mark);
  const shards = [...new Set(data.leaders.map((leader) => leader.shard))];
  shards.sort((a, b) => a.localeCompare(b, undefined, { numeric: true }));
  // gong has numbered the leaders if the adapter names no shards. They may be a split brain.
  const nameOf = (shard) => (shard.startsWith("#") ? `leader ${shard}` : `shard ${shard} leader`);
  const leaders = shards.map((shard) => ({
    ...emptyRow(shards.length > 1 && shard ? nameOf(shard) : "leader"),
    leaders: data.leaders.filter((leader) => leader.shard === shard),
  }));
  const labelOf = (kind) => (kind === "failover" ? kind : `${kind} ${kind.startsWith("shard ") ? "down" : "unavailable"}`);
  const outages = Object.entries(data.outages).map(([kind, periods]) => ({ ...emptyRow(labelOf(kind)), periods }));
  return outages.concat(leaders, ...byName.values());
}

const FAULT_ROWS = faultRows();
const FAULTS_HEIGHT = FAULT_ROWS.length * LANE + 6;

/** The pale columns behind a plot, which show the faults in effect. */
function wash(pen, height, x = (time) => view.x(time)) {
  for (const band of data.bands) {
    const from = x(band.start);
    const to = x(bandEnd(band));
    if (to < GUTTER || from > view.width) continue;
    pen.fillStyle = bandInk(band);
    pen.globalAlpha = 0.09;
    pen.fillRect(from, 0, Math.max(to - from, 1.5), height);
    pen.globalAlpha = 0.35;
    pen.fillRect(from, 0, 1, height);
  }
  pen.globalAlpha = 1;
}

function drawFaults(canvas) {
  const pen = openCanvas(canvas, FAULTS_HEIGHT);
  FAULT_ROWS.forEach((row, position) => gutterText(pen, row.name, position * LANE + 11));
  clipPlot(pen, FAULTS_HEIGHT);
  timeGrid(pen, FAULTS_HEIGHT);
  FAULT_ROWS.forEach((row, position) => {
    const top = position * LANE + 3;
    if (row.periods) drawOutages(pen, row.periods, top);
    if (row.leaders) drawLeaders(pen, row.leaders, top);
    drawBands(pen, row.bands, top);
    drawMarks(pen, row.marks, top);
  });
  pen.restore();
}

function drawOutages(pen, periods, top) {
  pen.fillStyle = ink.text;
  for (const [start, end] of periods) {
    const from = view.x(start);
    pen.fillRect(from, top + 3, Math.max(view.x(end) - from, 2), LANE - 10);
  }
}

function drawLeaders(pen, leaders, top) {
  leaders.forEach((leader, position) => {
    const from = view.x(leader.time);
    const next = leaders[position + 1];
    const to = view.x(leader.killed ?? (next ? next.time : EXTENT.to));
    pen.fillStyle = position % 2 ? ink["leader-other"] : ink.leader;
    pen.fillRect(from, top, Math.max(to - from - 1, 1), LANE - 4);
    boxText(pen, leader.name, from, to, top, ink.text);
  });
}

/** Draw each band with its target, which follows the band if it does not fit inside. */
function drawBands(pen, bands, top) {
  for (const [position, band] of bands.entries()) {
    const from = view.x(band.start);
    const to = view.x(bandEnd(band));
    if (to < GUTTER || from > view.width) continue;
    pen.fillStyle = bandInk(band);
    pen.fillRect(from, top, Math.max(to - from, 2), LANE - 4);
    if (boxText(pen, band.target, from, to, top, ink.paper)) continue;
    const next = bands[position + 1];
    boxText(pen, band.target, to, next ? view.x(next.start) : view.width, top, ink.text);
  }
}

function drawMarks(pen, marks, top) {
  const middle = top + (LANE - 4) / 2;
  pen.fillStyle = ink.muted;
  for (const mark of marks) {
    const x = view.x(mark.time);
    pen.beginPath();
    pen.moveTo(x, middle - 5);
    pen.lineTo(x + 4, middle);
    pen.lineTo(x, middle + 5);
    pen.lineTo(x - 4, middle);
    pen.fill();
  }
}

/** Draw text inside a box and keep it visible while the box is. Return whether it fits. */
function boxText(pen, words, from, to, top, colour) {
  const start = Math.max(from, GUTTER) + 4;
  const room = Math.floor((Math.min(to, view.width) - start - 3) / 6);
  if (room < Math.min(words.length, 10)) return false;
  pen.fillStyle = colour;
  pen.fillText(shorten(words, room), start, top + (LANE - 4) / 2 + 0.5);
  return true;
}

/** The fault or event under a point of the panel, in words; "" when there is none. */
function faultAt(x, y) {
  const row = FAULT_ROWS[Math.floor((y - 2) / LANE)];
  if (!row || x < GUTTER) return "";
  const time = view.time(x);
  const near = Math.abs(view.time(x + 5) - time);
  const mark = row.marks.find((each) => Math.abs(each.time - time) < near);
  if (mark) return `${mark.f} on ${mark.target} ${mark.detail} at ${formatTime(mark.time)}`;
  const band = row.bands.find((each) => each.start - near < time && time < bandEnd(each) + near);
  if (band) {
    const until = band.end === null ? "to the end" : `for ${formatDuration(band.end - band.start)}`;
    return `${band.kind} on ${band.target} ${band.detail} at ${formatTime(band.start)}, ${until}`;
  }
  const period = row.periods?.find(([start, end]) => start - near < time && time < end + near);
  if (period) return `${row.name} at ${formatTime(period[0])}, for ${formatDuration(period[1] - period[0])}`;
  const leader = row.leaders && row.leaders.findLast((each) => each.time <= time);
  return leader && time < (leader.killed ?? Infinity) ? `${leader.name} leads from ${formatTime(leader.time)} ${leader.detail}` : "";
}
