// Sorts and filters the table of runs. The address keeps the choices, so that it can be shared.

const table = document.getElementById("runs");
const filter = document.getElementById("filter");
const outcome = document.getElementById("outcome");
const headers = [...table.tHead.rows[0].cells].slice(0, -1);
const rows = [...table.tBodies[0].rows].map((element) => {
  const cells = [...element.cells].slice(0, -1).map((cell) => cell.textContent);
  return { element, cells, text: [element.dataset.path, ...cells].join(" ").toLowerCase() };
});
const collator = new Intl.Collator("en", { numeric: true });
const firstOrder = headers[0].hasAttribute("aria-sort") ? "-0" : "0";
let order = firstOrder;

const choices = () => new URLSearchParams(location.hash.slice(1));

function sort(wanted) {
  const column = Number(wanted.replace("-", ""));
  if (wanted === order || !headers[column]) return;
  order = wanted;
  const sign = wanted.startsWith("-") ? -1 : 1;
  for (const header of headers) header.removeAttribute("aria-sort");
  headers[column].setAttribute("aria-sort", sign < 0 ? "descending" : "ascending");
  // Equal rows keep the order of the file, so that an address always gives the same list.
  const compare = (one, other) => sign * collator.compare(one.cells[column], other.cells[column]);
  const sorted = wanted === firstOrder ? rows : rows.toSorted(compare);
  table.tBodies[0].replaceChildren(...sorted.map((row) => row.element));
}

function show() {
  const chosen = choices();
  filter.value = chosen.get("filter") ?? "";
  outcome.value = chosen.get("outcome") ?? "";
  sort(chosen.get("sort") ?? firstOrder);
  const words = filter.value.toLowerCase().split(/\s+/);
  for (const { element, text } of rows) {
    const hasOutcome = !outcome.value || element.dataset.outcome === outcome.value;
    element.hidden = !(hasOutcome && words.every((word) => text.includes(word)));
  }
  const shown = rows.filter((row) => !row.element.hidden).length;
  document.getElementById("shown").textContent = `${shown} of ${rows.length} shown`;
  document.getElementById("unmatched").hidden = shown > 0 || !rows.length;
}

function choose(name, value) {
  const chosen = choices();
  if (value) chosen.set(name, value);
  else chosen.delete(name);
  history.replaceState(null, "", `#${chosen}`);
  show();
}

filter.addEventListener("input", () => choose("filter", filter.value));
outcome.addEventListener("change", () => choose("outcome", outcome.value));
headers.forEach((header, column) => {
  header.addEventListener("click", () => choose("sort", order === `${column}` ? `-${column}` : `${column}`));
});
for (const link of document.querySelectorAll(".matrix a")) {
  link.addEventListener("click", (event) => {
    if (event.ctrlKey || event.metaKey || event.shiftKey) return;
    event.preventDefault(); // the link alone would drop the order
    const chosen = choices();
    chosen.delete("outcome");
    chosen.set("filter", new URLSearchParams(link.hash.slice(1)).get("filter"));
    location.hash = chosen;
  });
}
addEventListener("hashchange", show);
show();
