// Select an operation, show its details, and bring it into view.

/** With `reveal`, bring the operation into view. With `zoom`, also make it wide enough to see. */
function select(i, { reveal = false, zoom = false } = {}) {
  if (reveal && i >= 0) showDespiteFilters(i);
  if (i >= 0 && !matches(i)) i = -1;
  // The buttons of the details disappear with them, and would take the keyboard's focus along.
  if (i < 0 && element("details").contains(document.activeElement)) scroller.focus({ preventScroll: true });
  focus.selected = i;
  element("details").classList.toggle("empty", i < 0);
  element("details-title").textContent = i < 0 ? "Operation" : shorten(label(i), 2 * LABEL_MAX);
  fillFacts(element("facts"), i < 0 ? [] : facts(i));
  page.dataset.selected = i < 0 ? "" : operations.index[i];
  for (const line of document.querySelectorAll("tr[data-op]")) {
    line.classList.toggle("selected", i >= 0 && Number(line.dataset.op) === operations.index[i]);
  }
  if (reveal && i >= 0) bringIntoView(i, zoom);
  redraw();
}

/** The selected operation, or -1 if there is none or the user has moved the view away from it. */
function selectedInView() {
  const i = focus.selected;
  return i >= 0 && operations.call[i] <= view.to && operations.end[i] >= view.from ? i : -1;
}

function bringIntoView(i, zoom) {
  const [call, end, span] = [operations.call[i], operations.end[i], view.to - view.from];
  if (zoom && end > call && view.x(end) - view.x(call) < POINT_WIDTH_MIN) zoomTo([i], 8);
  else if (call < view.from || call > view.to) view.set(call - span / 2, call + span / 2);
  scrollToLane(i);
}

/** Scroll the rows so that the lane of an operation is visible. */
function scrollRowsTo(i) {
  if (shown.laneOf[i] < 0) return;
  const height = resizeRows();
  const top = shown.laneOf[i] * PITCH;
  if (top < scroller.scrollTop || top + PITCH > scroller.scrollTop + height) {
    scroller.scrollTop = top - height / 2;
  }
}

/** Scroll the rows, and then the page, so that the lane of an operation and its details are visible. */
function scrollToLane(i) {
  if (shown.laneOf[i] < 0) return;
  scrollRowsTo(i);
  const top = () => scroller.getBoundingClientRect().top + shown.laneOf[i] * PITCH - scroller.scrollTop;
  const covered = Math.max(element("toolbar").getBoundingClientRect().bottom, 0);
  const bottom = isNarrow() ? element("details").getBoundingClientRect().bottom : top() + PITCH;
  if (top() < covered || bottom > window.innerHeight) scrollToRows();
  window.scrollBy(0, Math.max(top() + PITCH - window.innerHeight, 0));
}

/** Scroll the page to the rows, but no further than to the end of the table or the details below them. */
function scrollToRows() {
  resizeRows();
  const above = AXIS_HEIGHT + (isNarrow() ? 0 : element("toolbar").offsetHeight);
  const last = isNarrow() && focus.selected >= 0 ? element("details") : element("panels");
  const end = last ? last.getBoundingClientRect().bottom - window.innerHeight + 4 : Infinity;
  window.scrollBy(0, Math.min(scroller.getBoundingClientRect().top - above, end));
}

/** Centre the view on a time. With `span`, also zoom to that length. */
function showTime(time, span = view.to - view.from) {
  view.set(time - span / 2, time + span / 2);
}

function zoomTo(members, pad = 0.6) {
  const from = Math.min(...members.map((i) => operations.call[i]));
  const to = Math.max(...members.map((i) => operations.end[i]));
  const room = Math.max((to - from) * pad, SPAN_MIN);
  view.set(from - room, to + room);
}

/** The name of the key that all these operations are on, or null. */
function commonKey(members) {
  const keys = new Set(members.map((i) => operations.key[i]));
  return (keys.size === 1 && text([...keys][0])) || null;
}

/** Zoom to the counterexample and keep only the key it is about. With `reveal`, the page may scroll. */
function showCounterexample({ reveal = true } = {}) {
  if (!counterexample.length) return;
  setFilters({ ...NO_FILTERS, key: commonKey(counterexample), isKeyAutomatic: true });
  zoomTo(counterexample);
  select(culprit, { reveal });
  scrollRowsTo(culprit);
}

function step(direction) {
  if (focus.selected < 0) return select(shown.order[lowerBound(shown.calls, view.from)] ?? -1, { reveal: true });
  const next = neighbour(focus.selected, direction);
  if (next >= 0) select(next, { reveal: true });
  return undefined;
}

function stepInOrder(direction) {
  const next = neighbourInOrder(focus.selected, direction);
  if (next >= 0) select(next, { reveal: true });
}
