// Use the rows of a table with the keyboard. A table is one tab stop, and the arrow keys move within it.

const ROW_STEPS = { ArrowUp: -1, ArrowDown: 1, PageUp: -5, PageDown: 5 };

function onActivate(row, action) {
  row.tabIndex = -1;
  row.addEventListener("click", () => jumpFrom(row, action));
  row.addEventListener("keydown", (event) => event.key === "Enter" && jumpFrom(row, action));
  return row;
}

/** Make `row`, or else the first row, the one that the tab key reaches. */
function setTabStop(box, row = box.querySelector("tr[tabindex]")) {
  for (const other of box.querySelectorAll('tr[tabindex="0"]')) other.tabIndex = -1;
  if (row) row.tabIndex = 0;
}

function oneTabStop(box) {
  box.tabIndex = -1; // Firefox would stop at a box that scrolls
  setTabStop(box);
  box.addEventListener("focusin", (event) => event.target !== box && setTabStop(box, event.target));
  box.addEventListener("keydown", (event) => {
    if (!(event.key in ROW_STEPS)) return;
    event.preventDefault();
    const rows = [...box.querySelectorAll("tr[tabindex]")];
    const place = rows.indexOf(event.target) + ROW_STEPS[event.key];
    rows[Math.min(Math.max(place, 0), rows.length - 1)]?.focus();
  });
}

/** Replace the rows of a table. The focus stays on the row of the same item, or else moves to `anchor`. */
function replaceRows(box, rows, anchor) {
  const focused = box.contains(document.activeElement) ? document.activeElement : null;
  box.querySelector("tbody").replaceChildren(...rows);
  const item = focused?.dataset.item;
  const current = rows.find((row) => item && row.dataset.item === item) ?? anchor;
  setTabStop(box, current);
  if (current) box.scrollTop = current.offsetTop - box.clientHeight / 2;
  if (focused) current?.focus({ preventScroll: true });
}
