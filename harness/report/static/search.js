// Filters the tables of points on the page of a search.

function filterPoints() {
  const words = document.getElementById("filter").value.toLowerCase().split(/\s+/);
  const onlyUntried = document.getElementById("only-untried").checked;
  for (const row of document.querySelectorAll(".points tbody tr")) {
    const name = row.cells[0].textContent.toLowerCase();
    row.hidden = !words.every((word) => name.includes(word)) || (onlyUntried && !row.querySelector(".untried"));
  }
  document.getElementById("unmatched").hidden = document.querySelector(".points tbody tr:not([hidden])") !== null;
}

document.querySelector(".toolbar")?.addEventListener("input", filterPoints);
