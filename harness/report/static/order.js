// The linearization: each operation's place in the order of its key, its point in time, and its states.
//
// `orders` has one entry for each key; see linearization.py. The points are not stored. Any times that
// rise along the order and lie between call and return are equally right, so they are spread evenly.

const linearization = data.linearization;
const orders = linearization?.orders ?? [];
const orderColumn = (name) => Int32Array.from(linearization?.[name] ?? Array(operations.count).fill(-1));
const ordered = {
  order: orderColumn("order"),
  position: orderColumn("position"),
  before: orderColumn("before"),
  after: orderColumn("after"),
  point: new Float64Array(operations.count).fill(NaN),
};
const LONGEST = isSuspected ? "longest known order" : "longest valid order";
const LINE_POINTS_MAX = 400; // a line through more visible points would only hide the bars
const POINT_WIDTH_MIN = 7; // a narrower bar has no room for its point

/** Give each order its embedded operations, and those their points. */
function placeOperations() {
  for (const order of orders) {
    order.members = [];
    order.blocked = order.blocked.map((index) => positionOfIndex.get(index)).filter((i) => i >= 0);
  }
  for (let i = 0; i < operations.count; i++) {
    if (ordered.position[i] >= 0) orders[ordered.order[i]].members.push(i);
  }
  for (const order of orders) {
    order.members.sort((a, b) => ordered.position[a] - ordered.position[b]);
    if (linearization.hasPoints) spreadPoints(order);
  }
}

function spreadPoints({ members, blocked }) {
  const latest = new Float64Array(members.length);
  const sharing = new Int32Array(members.length); // how many from here on have the same bound
  // An operation that cannot follow must still be in flight at the end of the order.
  let bound = Math.min(EXTENT.to, ...blocked.map((i) => operations.end[i]));
  for (let at = members.length - 1; at >= 0; at--) {
    const i = members[at];
    if (operations.outcome[i] !== UNKNOWN) bound = Math.min(bound, operations.end[i]);
    latest[at] = bound;
    sharing[at] = latest[at + 1] === bound ? sharing[at + 1] + 1 : 1;
  }
  let point = -Infinity;
  members.forEach((i, at) => {
    point = Math.max(point, operations.call[i]);
    point += Math.max(latest[at] - point, 0) / (sharing[at] + 1);
    ordered.point[i] = point;
  });
}

placeOperations();

const orderOf = (i) => orders[ordered.order[i]];
const stateText = (id) => (id < 0 ? "not computed" : linearization.states[id]);
const onKey = (order) => (order.key ? ` of key ${order.key}` : "");

/** Why an operation is not in the order of its key. */
function whyUnplaced(i) {
  const order = orderOf(i);
  if (order.valid === null) return `unknown: ${order.problem}`;
  if (order.blocked.includes(i)) {
    return `cannot come next: its result is impossible when the ${linearization.noun} is ${order.last}`;
  }
  if (order.valid) return "left out: the order does not need it to take effect";
  return operations.outcome[i] === UNKNOWN
    ? `left out: the ${LONGEST} does not need it`
    : `not reached: the ${LONGEST} ends before it`;
}

/** What the pane of details says about the place of operation `i`. */
function orderFacts(i) {
  const order = orderOf(i);
  if (!order) return [];
  if (ordered.position[i] < 0) return [["order", whyUnplaced(i)]];
  const whole = order.valid ? "" : ` in the ${LONGEST}`;
  return [
    ["order", `${ordered.position[i] + 1} of ${order.length}${whole}`],
    ...(linearization.hasPoints && hasClock ? [["point", formatTime(ordered.point[i], pointStep(i))]] : []),
    [`${linearization.noun} before`, stateText(ordered.before[i])],
    [`${linearization.noun} after`, stateText(ordered.after[i])],
  ];
}

/** The precision that tells a point from the call and the return of its operation. */
const pointStep = (i) => (operations.end[i] - operations.call[i] < 1e4 && operations.answered[i] ? 1 : 1e3);

/** The same in one line, for the tooltip. */
function orderHint(i) {
  if (!orderOf(i)) return "";
  if (ordered.position[i] < 0) return whyUnplaced(i);
  return `${linearization.noun}: ${stateText(ordered.before[i])} ⇒ ${stateText(ordered.after[i])}`;
}

/**
 * The operations to cross out. On the key of the explanation, that is only the one which it blames,
 * although the order may end at another violation, or at several operations.
 */
const crossedOut = (order) => (orderOf(culprit) === order && order.valid === false ? [culprit] : order.blocked);
const isCrossedOut = (i) => crossedOut(orderOf(i)).includes(i);

/** The members of an order, then what cannot follow them, and then the violation if the order does not reach it. */
const listedIn = (order) => [...new Set([...order.members, ...order.blocked, ...crossedOut(order)])];

/** The operation before (-1) or after (+1) `i` in its order, or -1. */
function neighbourInOrder(i, direction) {
  const order = orderOf(i);
  const listed = order ? listedIn(order) : [];
  return listed.includes(i) ? (listed[listed.indexOf(i) + direction] ?? -1) : -1;
}

/** Mark the point of each wide bar, and join the points of `order`, if there is one. */
function drawOrder(pen, order, scrollTop) {
  if (!linearization?.hasPoints) return;
  pen.fillStyle = pen.strokeStyle = ink.text;
  for (const box of Object.values(boxes).flat()) {
    if (box.to - box.from < POINT_WIDTH_MIN || ordered.position[box.i] < 0) continue;
    const x = view.x(ordered.point[box.i]);
    pen.fillRect(x - 1, box.top - 2, 2, 4);
    pen.fillRect(x - 1, box.top + BAR - 2, 2, 4);
  }
  if (!order) return;
  const middle = (i) => shown.laneOf[i] * PITCH - scrollTop + 3 + BAR / 2;
  const members = order.members.filter((i) => shown.laneOf[i] >= 0);
  const points = members.map((i) => ordered.point[i]);
  const visible = members.slice(Math.max(lowerBound(points, view.from) - 1, 0), lowerBound(points, view.to) + 1);
  drawBlocked(pen, order, middle);
  if (visible.length > LINE_POINTS_MAX) return;
  pen.strokeStyle = ink.text;
  pen.lineWidth = 1;
  pen.globalAlpha = 0.6;
  pen.beginPath();
  visible.forEach((i, at) => {
    const follows = at > 0 && ordered.position[i] === ordered.position[visible[at - 1]] + 1;
    pen[follows ? "lineTo" : "moveTo"](view.x(ordered.point[i]), middle(i));
  });
  pen.stroke();
  pen.globalAlpha = 1;
  for (const i of visible) pen.fillRect(view.x(ordered.point[i]) - 1.5, middle(i) - 1.5, 3, 3);
}

/** Draw the crosses, with a dashed line from the last point to each operation that cannot follow it. */
function drawBlocked(pen, order, middle) {
  const last = order.members.at(-1);
  const since = ordered.point[last] ?? -Infinity;
  for (const i of crossedOut(order).filter((each) => shown.laneOf[each] >= 0)) {
    const from = order.blocked.includes(i) ? Math.max(since, operations.call[i]) : operations.call[i];
    const x = view.x((from + operations.end[i]) / 2);
    pen.strokeStyle = ink.suspect;
    pen.lineWidth = 1.5;
    if (order.blocked.includes(i) && shown.laneOf[last] >= 0 && ordered.position[last] === order.length - 1) {
      pen.setLineDash([4, 3]);
      pen.beginPath();
      pen.moveTo(view.x(since), middle(last));
      pen.lineTo(x, middle(i));
      pen.stroke();
      pen.setLineDash([]);
    }
    for (const [colour, width] of [[ink.paper, 5], [ink.text, 2]]) {
      pen.strokeStyle = colour;
      pen.lineWidth = width;
      pen.beginPath();
      for (const side of [-5, 5]) {
        pen.moveTo(x - 5, middle(i) - side);
        pen.lineTo(x + 5, middle(i) + side);
      }
      pen.stroke();
    }
  }
}
