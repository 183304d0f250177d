// What the buttons, the keys and the rows of the tables do.

/** Show the whole history, without a filter that the user has not chosen. */
function fit() {
  if (filter.isKeyAutomatic) setFilters({ key: null });
  view.fit();
}

/** Zoom around the selected operation if it is in view, so that it stays there. */
function zoom(factor) {
  const i = selectedInView();
  if (i < 0) view.zoom(factor);
  else view.zoom(factor, (Math.max(operations.call[i], view.from) + Math.min(operations.end[i], view.to)) / 2);
}

/** Show only the key of the selected operation. For a transaction, each call chooses its next key. */
function showOnlyKey() {
  const keys = focus.selected >= 0 ? keysOf(focus.selected) : [];
  if (keys.length) setFilters({ key: keys[(keys.indexOf(filter.key) + 1) % keys.length] });
}

const COMMANDS = {
  "zoom-in": () => zoom(2),
  "zoom-out": () => zoom(0.5),
  "pan-left": () => view.pan(-0.25),
  "pan-right": () => view.pan(0.25),
  fit,
  counterexample: showCounterexample,
  previous: () => step(-1),
  next: () => step(1),
  earlier: () => stepInOrder(-1),
  later: () => stepInOrder(1),
  "zoom-selected": () => focus.selected >= 0 && zoomTo([focus.selected], 4),
  "only-key": showOnlyKey,
  deselect: () => select(-1),
  "clear-key": () => setFilters({ key: null }),
  "clear-filters": () => {
    scroller.focus({ preventScroll: true }); // the button disappears
    setFilters(NO_FILTERS);
  },
  "jump-back": jumpBack,
  escape: () => (isAtJump() ? jumpBack() : select(-1)),
};

const KEYS = {
  "+": "zoom-in", "=": "zoom-in", "-": "zoom-out", ArrowLeft: "pan-left", ArrowRight: "pan-right",
  0: "fit", Home: "fit", c: "counterexample", p: "previous", n: "next", z: "zoom-selected",
  k: "only-key", a: "clear-key", Escape: "escape", "[": "earlier", "]": "later",
};

function listenToCommands() {
  for (const button of document.querySelectorAll("button[data-command]")) {
    const command = COMMANDS[button.dataset.command];
    const mayJump = button.dataset.command === "counterexample";
    button.addEventListener("click", () => (mayJump ? jumpFrom(button, command) : command()));
    if (button.dataset.command === "counterexample") button.hidden = !counterexample.length;
  }
  for (const line of document.querySelectorAll("tr[data-op]")) {
    const i = positionOfIndex.get(Number(line.dataset.op)) ?? -1;
    onActivate(line, () => {
      if (i < 0) reportMissing(`operation #${line.dataset.op}`);
      select(i, { reveal: true, zoom: true });
    });
  }
  for (const line of document.querySelectorAll("tr[data-time]")) {
    onActivate(line, () => {
      select(-1);
      showTime(Number(line.dataset.time), EXTENT.to / 10);
      element("timeline").scrollIntoView();
    });
  }
  for (const box of document.querySelectorAll(".tablebox:has(tr[data-op], tr[data-time])")) oneTabStop(box);
  document.addEventListener("keydown", onKeyDown);
}

function onKeyDown(event) {
  if (event.ctrlKey || event.metaKey || event.altKey) return;
  if (event.target.closest("input, select, textarea")) return;
  const inTimeline = event.target === document.body || event.target.closest("#timeline");
  const command = KEYS[event.key];
  if (!command || !inTimeline) return;
  event.preventDefault();
  COMMANDS[command]();
}
