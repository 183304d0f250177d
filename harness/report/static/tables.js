// Show each row of a table that is too wide for the screen as a list of labelled cells.

function fitTables() {
  for (const head of document.querySelectorAll(".tablebox thead")) {
    const box = head.closest(".tablebox");
    box.classList.remove("stacked");
    if (box.scrollWidth <= box.clientWidth) continue;
    const headings = head.rows[0].cells;
    for (const cell of box.querySelectorAll("td")) {
      const heading = headings[cell.cellIndex].textContent;
      cell.dataset.heading = cell.textContent.startsWith(`${heading} `) ? "" : heading;
    }
    box.classList.add("stacked");
  }
}

fitTables();
window.addEventListener("resize", fitTables);
document.addEventListener("toggle", fitTables, true); // a folded table has no width
