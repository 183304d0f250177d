// Pan, zoom, select and show hints with a mouse or a finger.

/** Drag to pan, Shift-drag to select a time range, and Ctrl-wheel to zoom. */
function listen(canvas, { at = () => -1, hint = () => "" } = {}) {
  let drag = null;
  canvas.addEventListener("pointerdown", (event) => {
    if (event.button !== 0) return;
    drag = { x: event.offsetX, from: view.from, to: view.to, moved: false, pick: event.shiftKey };
    canvas.setPointerCapture(event.pointerId);
  });
  canvas.addEventListener("pointermove", (event) => {
    if (!drag) return hover(event, at(event.offsetX, event.offsetY), hint(event.offsetX, event.offsetY));
    const shift = event.offsetX - drag.x;
    drag.moved ||= Math.abs(shift) > 3;
    if (drag.moved && !drag.pick) {
      const time = (shift / view.plotWidth) * (drag.to - drag.from);
      view.set(drag.from - time, drag.to - time);
    }
    return undefined;
  });
  canvas.addEventListener("pointerup", (event) => {
    if (!drag) return;
    if (drag.pick && drag.moved) {
      const [from, to] = [view.time(drag.x), view.time(event.offsetX)].sort((a, b) => a - b);
      view.set(from, to);
    } else if (!drag.moved) {
      const i = at(event.offsetX, event.offsetY);
      if (i >= 0 || canvas.id === "rows") select(i);
      if (i >= 0 && isNarrow()) scrollToLane(i); // its details may be outside the window
    }
    drag = null;
  });
  canvas.addEventListener("pointercancel", () => (drag = null));
  canvas.addEventListener("pointerleave", () => hover(null, -1, ""));
  let selected = -1; // before a double click, whose first click may clear the selection
  canvas.addEventListener("mousedown", (event) => event.detail === 1 && (selected = focus.selected));
  canvas.addEventListener("dblclick", (event) => {
    if (focus.selected < 0) select(selected);
    view.zoom(4, view.time(event.offsetX));
  });
  canvas.addEventListener("wheel", onWheel, { passive: false });
}

function onWheel(event) {
  if (event.ctrlKey || event.metaKey || event.altKey) {
    event.preventDefault();
    view.zoom(Math.exp(-event.deltaY * 0.003), view.time(event.offsetX));
  } else if (event.shiftKey || Math.abs(event.deltaX) > Math.abs(event.deltaY)) {
    event.preventDefault();
    view.pan((event.deltaX || event.deltaY) / 900);
  }
}

function hover(event, i, hint) {
  const tip = element("tip");
  if (i !== focus.hovered) {
    focus.hovered = i;
    redraw();
  }
  const words = `${i >= 0 ? describe(i) : ""}\n${hint}`.trim();
  tip.hidden = !words;
  if (!words) return;
  tip.textContent = words;
  tip.style.left = Math.min(event.clientX + 14, window.innerWidth - 330) + "px";
  const fits = event.clientY + 18 + tip.offsetHeight < window.innerHeight;
  tip.style.top = event.clientY + (fits ? 18 : -tip.offsetHeight - 8) + "px";
}

function describe(i) {
  const key = operations.key[i] >= 0 ? ` on ${text(operations.key[i])}` : "";
  const took = operations.answered[i] ? formatDuration(operations.end[i] - operations.call[i]) : "no response";
  const outcome = OUTCOME_WORDS[operations.outcome[i]];
  return `#${operations.index[i]} ${label(i)}${key} · ${outcome} · ${took}\n${orderHint(i)}`.trim();
}

/** On the overview, dragging selects the visible range, and clicking centres it. */
function listenOverview(canvas) {
  const time = (x) => ((x - GUTTER) / view.plotWidth) * EXTENT.to;
  let start = null;
  canvas.addEventListener("pointerdown", (event) => {
    start = event.offsetX;
    canvas.setPointerCapture(event.pointerId);
  });
  canvas.addEventListener("pointermove", (event) => {
    if (start === null || Math.abs(event.offsetX - start) < 4) return;
    const [from, to] = [time(start), time(event.offsetX)].sort((a, b) => a - b);
    view.set(from, to);
  });
  canvas.addEventListener("pointerup", (event) => {
    if (start !== null && Math.abs(event.offsetX - start) < 4) {
      const span = view.to - view.from;
      view.set(time(start) - span / 2, time(start) + span / 2);
    }
    start = null;
  });
  canvas.addEventListener("dblclick", fit);
}
