// The controls that choose which operations are shown.

const SUGGESTIONS_MAX = 500; // other names can be typed

const namesIn = (ids) => [...new Set(ids)].filter((id) => id >= 0).map(text);

/** The filters that choose one name, with the names on this page. Each is a field of `filter`, a box and a part of the URL. */
const CHOICES = {
  key: new Set(namesIn([...operations.key, ...(data.operations.keys ?? []).flat()])),
  process: new Set(namesOfProcess.flat()),
  node: new Set([...namesIn(operations.node), ...data.log.map((line) => nodeOfLog(line[1]))]),
};
const FIELDS = Object.keys(CHOICES);

/** The name that some words stand for, or null for all. An explanation writes `process 71` and `key "x"`. */
function chosenName(field, words) {
  const trimmed = words?.trim();
  if (!trimmed) return null;
  const bare = trimmed.replace(new RegExp(`^${field}\\s+`, "i"), "");
  return [trimmed, bare, bare.replace(/^"(.+)"$/, "$1")].find((name) => CHOICES[field].has(name)) ?? bare;
}

const isUnknown = (field) => filter[field] !== null && !CHOICES[field].has(filter[field]);
const describeChoice = (field) =>
  field === "process" && filter.process.startsWith("client ") ? filter.process : `${field} ${filter[field]}`;

/** Change some fields of `filter`. A key counts as the user's choice unless `changes` says otherwise. */
function setFilters(changes) {
  Object.assign(filter, "key" in changes ? { isKeyAutomatic: false } : {}, changes);
  for (const field of FIELDS) {
    const box = element(field);
    if (chosenName(field, box.value) !== filter[field]) box.value = filter[field] ?? "";
    box.setCustomValidity(isUnknown(field) ? `no such ${field}` : "");
  }
  for (const box of document.querySelectorAll("input[data-outcome]")) {
    box.checked = filter.outcomes[box.dataset.outcome];
  }
  rearrange();
}

function rearrange() {
  arrange(grouping.value);
  if (focus.selected >= 0 && !matches(focus.selected)) select(-1);
  element("unmatched").hidden = shown.count > 0;
  element("unmatched-reason").textContent = shown.count ? "" : whyUnmatched() + OTHER_PARTS;
  redraw();
}

function whyUnmatched() {
  const unknown = FIELDS.find(isUnknown);
  if (unknown) return `This page has no ${describeChoice(unknown)}.`;
  const outcomes = OUTCOME_WORDS.filter((_, outcome) => filter.outcomes[outcome]);
  if (!outcomes.length) return "All outcomes are hidden.";
  const chosen = FIELDS.filter((field) => filter[field] !== null).map(describeChoice);
  if (outcomes.length < OUTCOME_WORDS.length) chosen.push(`outcome ${outcomes.join(" or ")}`);
  return `No operation on this page matches ${new Intl.ListFormat("en-GB").format(chosen)}.`;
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

function listenToChoice(field) {
  const box = element(field);
  const hasReplacements = new Set(data.clients).size < data.processes.length;
  const names = field === "process" && !hasReplacements ? data.processes.map(String) : [...CHOICES[field]];
  box.parentElement.hidden = names.length < 2;
  names.sort(new Intl.Collator(undefined, { numeric: true }).compare);
  box.list.append(...names.slice(0, SUGGESTIONS_MAX).map((name) => new Option("", name)));
  let wanted = -1; // half of a name hides the selected operation, and the whole name brings it back
  box.addEventListener("blur", () => (wanted = -1));
  box.addEventListener("input", () => {
    if (focus.selected >= 0) wanted = focus.selected;
    setFilters({ [field]: chosenName(field, box.value) });
    select(wanted);
  });
}

function listenToFilters() {
  FIELDS.forEach(listenToChoice);
  for (const field of ["node", "key"]) {
    if (operations[field].every((id) => id < 0)) grouping.querySelector(`[value=${field}]`).remove();
  }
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
