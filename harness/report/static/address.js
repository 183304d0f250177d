// Keep the view in the URL, so that a link or a reload shows the same thing.
//
// The fragment is `#counterexample`, or a query such as `#from=1.5&to=2&key=k3&op=17`. Times are
// seconds, or steps in a history without times. Values that the page does not know are ignored.
// Without a fragment, a page opens on its counterexample, or on the outage that has decided its run.

const TIME_UNIT = hasClock ? 1e9 : 1;
const address = { known: "", timer: 0 };

function viewAsQuery() {
  const query = new URLSearchParams();
  const isZoomed = view.from > EXTENT.from || view.to < EXTENT.to;
  // A link with only `op` zooms to the operation, and so does not keep the view.
  if (isZoomed || focus.selected >= 0 || data.excerpt.period || counterexample.length || data.opening) {
    const digits = Math.max(Math.ceil(Math.log10((1e4 * TIME_UNIT) / (view.to - view.from))), 0);
    for (const end of ["from", "to"]) query.set(end, Number((view[end] / TIME_UNIT).toFixed(digits)));
  }
  if (data.excerpt.key) query.set("key", "");
  for (const field of FIELDS) if (filter[field] !== null) query.set(field, filter[field]);
  if (filter.isKeyAutomatic && filter.key !== null) query.set("fit", "all-keys");
  if (focus.selected >= 0) query.set("op", operations.index[focus.selected]);
  if (grouping.value !== "process") query.set("rows", grouping.value);
  const hidden = OUTCOME_WORDS.filter((_, outcome) => !filter.outcomes[outcome]);
  if (hidden.length) query.set("hide", hidden.join(" "));
  for (const name of data.series.filter((_, series) => !showsSeries[series])) query.append("hide-latency", name);
  if (orders.length && panel.name !== "order") query.set("show", panel.name);
  else if (element("changes")?.checked) query.set("show", "changes");
  return query.toString();
}

/** Browsers limit how often a page may change its URL, so this waits until the view is at rest. */
function rememberView() {
  clearTimeout(address.timer);
  address.timer = setTimeout(() => {
    if (viewAsQuery() === address.known) return;
    address.known = viewAsQuery();
    history.replaceState(null, "", address.known ? "#" + address.known : location.href.split("#")[0]);
  }, 150);
}

function followAddress() {
  element("missing").hidden = true;
  if (location.hash === "#counterexample") showCounterexample();
  else showQuery(new URLSearchParams(location.hash.slice(1)));
  // The verdict stays on the screen. An excerpt opens on the part that the user has asked for.
  if (!location.hash && !data.excerpt.period && !data.excerpt.key) {
    if (data.opening) showTime((data.opening[0] + data.opening[1]) / 2, 2 * (data.opening[1] - data.opening[0]));
    else showCounterexample({ reveal: false });
  }
  address.known = viewAsQuery();
}

function showQuery(query) {
  const rows = [...grouping.options].find((option) => option.value === query.get("rows"));
  grouping.value = rows?.value ?? "process";
  if (query.get("client")) query.set("process", `client ${query.get("client")}`);
  const chosen = Object.fromEntries(FIELDS.map((field) => [field, chosenName(field, query.get(field))]));
  const ofExcerpt = chosenName("key", data.excerpt.key);
  if (!query.has("key") && CHOICES.key.has(ofExcerpt)) chosen.key = ofExcerpt;
  setFilters({
    ...chosen,
    isKeyAutomatic: query.get("fit") === "all-keys",
    outcomes: OUTCOME_WORDS.map((word) => !(query.get("hide") ?? "").split(" ").includes(word)),
  });
  hideSeries(query.getAll("hide-latency"));
  panel.name = (query.get("show") === "logs" && data.log.length) || !orders.length ? "logs" : "order";
  if (orders.length) element("changes").checked = query.get("show") === "changes";

  const [from, to] = ["from", "to"].map((end) => Number.parseFloat(query.get(end)) * TIME_UNIT);
  const hasPeriod = Number.isFinite(from) || Number.isFinite(to);
  if (hasPeriod) view.set(Number.isFinite(from) ? from : EXTENT.from, Number.isFinite(to) ? to : EXTENT.to);
  else showAtFirst();

  const i = query.has("op") ? (positionOfIndex.get(Number(query.get("op"))) ?? -1) : -1;
  if (i >= 0 && !hasPeriod) zoomTo([i], 20);
  select(i, { reveal: !hasPeriod });
  if (query.has("op") && i < 0) reportMissing(`operation #${query.get("op")}`);
  else if (!shown.count) element("timeline").scrollIntoView();
  else if (i >= 0) scrollToLane(i);
  else if ([...FIELDS, "show"].some((field) => query.has(field))) scrollToRows();
  else if (hasPeriod) element("timeline").scrollIntoView();
}

/** Show the excerpt, or only the load if the final reads came after a wait that would dwarf it. */
function showAtFirst() {
  if (data.excerpt.period) return view.set(...data.excerpt.period);
  let load = 0;
  for (const call of operations.call) if (call < EXTENT.to * 0.9) load = Math.max(load, call);
  const isDwarfed = hasClock && !summary && EXTENT.to >= 30e9 && load > 0 && load < EXTENT.to / 3;
  return isDwarfed ? view.set(0, load * 1.1) : view.fit();
}

function reportMissing(what) {
  element("missing").textContent = `This page has no ${what}.${OTHER_PARTS}`;
  element("missing").hidden = false;
  element("timeline").scrollIntoView();
}
