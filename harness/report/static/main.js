// Start the timeline.

function start() {
  readInk();
  listenToFilters();
  listenToCommands();
  view.onChange = redraw;
  view.width = Math.max(scroller.clientWidth, 240);
  listenToPanels();
  arrange(grouping.value);
  listen(element("rows"), { at: (x, y) => operationAt(x, y + scroller.scrollTop) });
  listen(element("latency"), { at: dotAt, hint: quantilesAt });
  listen(element("rate"), { hint: rateAt });
  listen(element("faults"), { hint: faultAt });
  listen(element("axis"));
  listen(element("charts-axis"));
  listenOverview(element("overview"));
  scroller.addEventListener("scroll", redraw, { passive: true });
  window.addEventListener("resize", redraw);
  new ResizeObserver(redraw).observe(scroller);
  matchMedia("(prefers-color-scheme: dark)").addEventListener("change", () => {
    readInk();
    redraw();
  });
  window.addEventListener("hashchange", followAddress);
  element("faults").hidden = !FAULT_ROWS.length;
  element("charts").hidden = !hasClock;
  const violation = document.querySelector("#logs tr.opening") ?? document.querySelector("#logs tr.culprit");
  if (violation) element("logs").scrollTop = violation.offsetTop - element("logs").clientHeight * 0.7;
  else element("logs")?.scrollTo(0, element("logs").scrollHeight);
  draw(); // a link may scroll the page, so the canvases must have their sizes by then
  followAddress();
  draw();
  page.dataset.renderMs = (performance.now() - started).toFixed(1);
  page.dataset.rendered = operations.count;
}

start();
