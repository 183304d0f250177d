// Size and draw all parts of the timeline, at most once per frame.

const element = (id) => document.getElementById(id);
const page = document.documentElement;
const scroller = element("scroller");
const grouping = element("grouping");
const STACK_MARGINS = 40;
const DETAILS_SHARE = 0.42; // of a narrow window's height, as in page.css
const ROWS_HEIGHT_MIN = 144;
const ROWS_HEIGHT_MAX = 560;

/** Whether the details are below the rows, because the window is too narrow for a column of their own. */
const isNarrow = () => getComputedStyle(element("details")).position === "static";

/** Give the rows the height that leaves room on the screen for what is below them, and return it. */
function resizeRows() {
  const wide = element("toolbar").offsetHeight + OVERVIEW_HEIGHT + (element("panels")?.offsetHeight ?? 0);
  const others = isNarrow() ? window.innerHeight * DETAILS_SHARE : wide;
  const room = window.innerHeight - others - FAULTS_HEIGHT - AXIS_HEIGHT - STACK_MARGINS;
  const most = Math.min(Math.max(room, ROWS_HEIGHT_MIN), ROWS_HEIGHT_MAX);
  const height = Math.min(Math.max(shown.lanes * PITCH, PITCH) + 2, most);
  scroller.style.height = height + "px";
  element("spacer").style.height = Math.max(shown.lanes * PITCH - height, 0) + "px";
  element("rows").style.height = height + "px";
  return height;
}

function draw() {
  followWithPanel();
  rememberView();
  const height = resizeRows();
  view.width = Math.max(scroller.clientWidth, 240);
  drawOverview(element("overview"));
  if (FAULT_ROWS.length) drawFaults(element("faults"));
  if (hasClock && operations.count) {
    drawLatency(element("latency"));
    drawRate(element("rate"));
    drawAxis(element("charts-axis"));
  }
  drawAxis(element("axis"));
  const drawn = drawTimeline(element("rows"), scroller.scrollTop, height);
  page.dataset.drawn = drawn;
  page.dataset.shown = shown.count;
  const total = summary?.count ?? operations.count;
  const isInView = (lane) => operations.call[lane[firstEndingAfter(lane, view.from)]] <= view.to;
  const isFiltered = 0 < shown.count && shown.count < operations.count;
  const areElsewhere = isFiltered && !shown.rows.some((row) => row.lanes.some(isInView));
  element("count").textContent =
    `${shown.count.toLocaleString("en")} of ${total.toLocaleString("en")} operations, ` +
    `${shown.rows.length} row${shown.rows.length === 1 ? "" : "s"}${areElsewhere ? ", none in this period" : ""}`;
  element("details").style.setProperty("--toolbar-height", element("toolbar").offsetHeight + "px");
}

let scheduled = false;
function redraw() {
  if (scheduled) return;
  scheduled = true;
  requestAnimationFrame(() => {
    scheduled = false;
    draw();
  });
}
