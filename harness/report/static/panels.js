// The two tables below the timeline: the order of a key, and the servers' logs.
//
// Both follow the selected operation while it is in view, and otherwise the visible time. Each shows a
// window of its rows, and rows at its ends move that window.

const WINDOW_ROWS = 120;
const LABEL_MAX = 60; // the details have the whole result
const LATER_VIOLATION = "⋮ The order ends here. The explanation is about this operation, which it does not reach:";
const panel = { name: orders.length ? "order" : "logs", order: orders[0], around: null, drawn: "" };

/** The order that is listed and drawn: that of the selection, of the chosen key, or the last one. */
function currentOrder() {
  const i = focus.selected >= 0 ? focus.selected : filter.key !== null ? shown.order.find(orderOf) : -1;
  panel.order = orderOf(i) ?? panel.order;
  return panel.order;
}

function tableRow(cells, className = "") {
  const row = document.createElement("tr");
  row.className = className;
  for (const words of cells) row.insertCell().textContent = words;
  return row;
}

/** Fill a table with the items around `anchor`, and scroll to that one. */
function fillWindow(box, items, anchor, rowsOf) {
  const around = Math.min(panel.around ?? anchor, items.length - 1);
  const begin = Math.max(Math.min(around - WINDOW_ROWS / 2, items.length - WINDOW_ROWS), 0);
  const end = Math.min(begin + WINDOW_ROWS, items.length);
  const more = (words, at) =>
    onActivate(spanningRow(words, "more"), () => {
      panel.around = at;
      fillPanel();
    });
  const rows = items.slice(begin, end).map((item, at) => rowsOf(item, items[begin + at - 1]));
  const listed = [
    ...(begin > 0 ? [more(`↑ ${begin.toLocaleString("en")} earlier`, begin)] : []),
    ...rows.flat(),
    ...(end < items.length ? [more(`↓ ${(items.length - end).toLocaleString("en")} later`, end)] : []),
  ];
  replaceRows(box, listed, rows[around - begin]?.at(-1));
}

function spanningRow(words, className) {
  const row = tableRow([words], className);
  row.cells[0].colSpan = 6;
  return row;
}

function orderSummary(order) {
  const count = `${order.length.toLocaleString("en")} operation${order.length === 1 ? "" : "s"}`;
  if (order.valid === null) return `There is no order${onKey(order)}, because ${order.problem}.`;
  const missing = order.problem ? ` Some states are missing, because ${order.problem}.` : "";
  if (order.valid) return `One valid order${onKey(order)}, with ${count}.${missing}`;
  return `The ${LONGEST}${onKey(order)} ends after ${count}.${missing}`;
}

function fillOrder() {
  const order = currentOrder();
  const onlyChanges = element("changes").checked;
  const isListed = (i) => !onlyChanges || ordered.before[i] !== ordered.after[i] || i === focus.selected;
  const items = listedIn(order).filter((i) => ordered.position[i] < 0 || isCrossedOut(i) || isListed(i));
  const selected = selectedInView();
  const time = selected >= 0 ? operations.call[selected] : view.from;
  let anchor = items.indexOf(selected);
  if (anchor < 0) anchor = items.findIndex((i) => operations.end[i] >= time);
  chooseOrder(order);
  element("order-summary").textContent = orderSummary(order);
  fillWindow(element("order"), items, anchor < 0 ? items.length - 1 : anchor, (i, previous) => {
    const position = ordered.position[i];
    if (position < 0 && !order.blocked.includes(i)) return [spanningRow(LATER_VIOLATION, "gap"), orderRow(i)];
    const skipped = onlyChanges ? 0 : position - (ordered.position[previous] ?? -1) - 1;
    const gap = `⋮ ${skipped.toLocaleString("en")} operations that are not in this page`;
    return [...(skipped > 0 ? [spanningRow(gap, "gap")] : []), orderRow(i)];
  });
}

function orderRow(i) {
  const isPlaced = ordered.position[i] >= 0;
  const process = data.processes[operations.process[i]];
  const isBlocked = orderOf(i).blocked.includes(i);
  const row = tableRow([
    `${isCrossedOut(i) ? "✗" : ""} ${isPlaced ? ordered.position[i] + 1 : ""}`.trim(),
    isPlaced && linearization.hasPoints && hasClock ? formatTime(ordered.point[i], pointStep(i)) : "",
    `#${operations.index[i]} ${shorten(label(i), LABEL_MAX)}`,
    process,
    isPlaced ? stateText(ordered.before[i]) : isBlocked ? orderOf(i).last : "",
    isPlaced ? stateText(ordered.after[i]) : isCrossedOut(i) ? "impossible" : "cannot follow",
  ]);
  row.dataset.item = i;
  row.classList.toggle("blocked", isCrossedOut(i));
  row.classList.toggle("unchanged", isPlaced && ordered.before[i] === ordered.after[i]);
  row.classList.toggle("selected", i === focus.selected);
  return onActivate(row, () => select(i, { reveal: true, zoom: true }));
}

/** Show an order in the list of keys, which has only the first few hundred by itself. */
function chooseOrder(order) {
  const list = element("order-key");
  const value = String(orders.indexOf(order));
  if (![...list.options].some((option) => option.value === value)) list.add(orderOption(order));
  list.value = value;
}

function orderOption(order) {
  const remark = { false: isSuspected ? " (suspected)" : " (violation)", null: " (no order)" }[order.valid] ?? "";
  return new Option(shorten(order.key, 40) + remark, orders.indexOf(order));
}

function fillLogs() {
  const i = selectedInView();
  const items = data.log.filter((line) => filter.node === null || nodeOfLog(line[1]) === filter.node);
  const time = i >= 0 ? operations.call[i] : (view.from + view.to) / 2;
  const anchor = lowerBound(items.map((line) => line[0]), time);
  const ofNode = filter.node === null ? "" : ` of ${filter.node}`;
  const said = items.length ? `The lines${ofNode} around ${formatTime(time)}.` : `This page has no log lines${ofNode}.`;
  if (i >= 0) items.splice(anchor, 0, [time, "selected", `#${operations.index[i]} ${label(i)}`, 0, true]);
  element("log-summary").textContent = said;
  fillWindow(element("log"), items, anchor, ([at, source, words, followsGap, isSelection]) => {
    const row = tableRow([formatTime(at), source, words], isSelection ? "selected" : followsGap ? "gap" : "");
    row.dataset.item = [at, source, words].join();
    return [onActivate(row, () => showTime(at))];
  });
}

function fillPanel() {
  for (const tab of document.querySelectorAll("button[data-panel]")) {
    tab.setAttribute("aria-pressed", tab.dataset.panel === panel.name);
    element(tab.dataset.panel + "-panel").hidden = tab.dataset.panel !== panel.name;
  }
  if (panel.name === "order") fillOrder();
  else fillLogs();
}

/** Fill the visible table again if what it follows has changed. */
function followWithPanel() {
  if (!element("panels")) return;
  const followed = [focus.selected, filter.node, ...(selectedInView() >= 0 ? [] : [view.from, view.to, filter.key])];
  const drawn = [panel.name, element("changes")?.checked, orders.indexOf(currentOrder()), ...followed].join();
  if (drawn === panel.drawn) return;
  panel.drawn = drawn;
  panel.around = null;
  fillPanel();
}

function listenToPanels() {
  for (const box of document.querySelectorAll("#panels .window")) oneTabStop(box);
  for (const tab of document.querySelectorAll("button[data-panel]")) {
    tab.addEventListener("click", () => {
      panel.name = tab.dataset.panel;
      redraw();
    });
  }
  if (!orders.length) return;
  const byName = (a, b) => a.key.localeCompare(b.key, undefined, { numeric: true });
  element("order-key").append(...orders.slice(0, SUGGESTIONS_MAX).sort(byName).map(orderOption));
  element("order-key").parentElement.hidden = orders.length < 2;
  element("order-key").addEventListener("change", (event) => {
    panel.order = orders[event.target.value];
    select(-1);
    setFilters({ key: commonKey(listedIn(panel.order)) });
  });
  element("order").classList.toggle("timeless", !(hasClock && linearization.hasPoints));
  element("changes").addEventListener("change", redraw);
}
