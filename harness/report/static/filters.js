// The controls that choose which operations are shown.

const SUGGESTIONS_MAX = 500; // other names can be typed

/** The names among `ids` with their ids, which are positions in `names`. */
function idsByName(ids, names) {
  return new Map([...new Set(ids)].filter((id) => id >= 0).map((id) => [names[id], id]));
}

/** The filters that choose one name. Each is a field of `filter`, a text box and a part of the URL. */
const CHOICES = {
  key: { names: strings, ids: idsByName(operations.key, strings) },
  client: { names: clientNames, ids: idsByName(clientOfProcess, clientNames) },
  node: { names: strings, ids: idsByName(operations.node, strings) },
};

/** Change some fields of `filter`. A key counts as the user's choice unless `changes` says otherwise. */
function setFilters(changes) {
  Object.assign(filter, "key" in changes ? { isKeyAutomatic: false } : {}, changes);
  for (const [field, { names }] of Object.entries(CHOICES)) {
    if (!(field in changes)) continue;
    element(field).value = names[filter[field]] ?? "";
    element(field).setCustomValidity("");
  }
  for (const box of document.querySelectorAll("input[data-outcome]")) {
    box.checked = filter.outcomes[box.dataset.outcome];
  }
  rearrange();
}

function rearrange() {
  arrange(grouping.value);
  if (focus.selected >= 0 && !matches(focus.selected)) select(-1);
  redraw();
}

/** Clear the filters that hide an operation. */
function showDespiteFilters(i) {
  const hiding = Object.keys(TESTS).filter((field) => !TESTS[field](i));
  if (hiding.length) setFilters(Object.fromEntries(hiding.map((field) => [field, NO_FILTERS[field]])));
}

function hideSeries(names) {
  for (const box of document.querySelectorAll("input[data-series]")) {
    box.checked = showsSeries[box.dataset.series] = !names.includes(data.series[box.dataset.series]);
  }
}

function listenToChoice(field, ids) {
  const box = element(field);
  box.parentElement.hidden = ids.size < 2;
  const names = [...ids.keys()].sort((a, b) => a.localeCompare(b, undefined, { numeric: true }));
  box.list.append(...names.slice(0, SUGGESTIONS_MAX).map((name) => new Option("", name)));
  box.addEventListener("input", () => {
    if (box.value === "" || ids.has(box.value)) setFilters({ [field]: ids.get(box.value) ?? -1 });
    else box.setCustomValidity(`no such ${field}`);
  });
}

function listenToFilters() {
  for (const [field, { ids }] of Object.entries(CHOICES)) listenToChoice(field, ids);
  for (const option of [...grouping.options]) if (CHOICES[option.value]?.ids.size === 0) option.remove();
  grouping.addEventListener("change", rearrange);
  const outcomes = [...document.querySelectorAll("input[data-outcome]")];
  for (const box of outcomes) {
    box.addEventListener("change", () => setFilters({ outcomes: outcomes.map((each) => each.checked) }));
  }
  for (const box of document.querySelectorAll("input[data-series]")) {
    box.addEventListener("change", () => {
      showsSeries[box.dataset.series] = box.checked;
      redraw();
    });
  }
}
