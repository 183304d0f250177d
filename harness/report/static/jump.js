// When a control scrolls the page to the timeline, take the keyboard's focus along and offer a way back.

/** `origin` is a button, or the box of a table, because the rows of a panel are replaced. */
const jump = { origin: null, selected: -1 };

/** The height of the part of the window that the toolbar covers. */
const coveredHeight = () => (isNarrow() ? 0 : Math.max(element("toolbar").getBoundingClientRect().bottom, 0));

function isOnScreen(control) {
  const { top, bottom } = control.getBoundingClientRect();
  return top >= (control.closest("#toolbar") ? 0 : coveredHeight()) && bottom <= window.innerHeight;
}

/** Run the action of a row or a button. One within the timeline keeps the focus while it is on the screen. */
function jumpFrom(control, action) {
  const box = control.closest(".tablebox, .window");
  const isOutside = !control.closest("#timeline");
  if (box) setTabStop(box, control);
  action();
  if (!isOutside && (!control.isConnected || isOnScreen(control))) return;
  Object.assign(jump, { origin: box ?? control, selected: focus.selected });
  element("jump-back").hidden = false;
  if (!isOnScreen(element("jump-back"))) scrollToRows();
  scroller.focus({ preventScroll: true });
}

/** Whether Escape should go back. If the user has selected another operation, it closes that one first. */
const isAtJump = () => jump.origin !== null && (focus.selected < 0 || focus.selected === jump.selected);

function jumpBack() {
  const control = jump.origin.querySelector('tr[tabindex="0"]') ?? jump.origin;
  jump.origin = null;
  control.scrollIntoView({ block: "center" });
  control.focus({ preventScroll: true });
  element("jump-back").hidden = true;
}
