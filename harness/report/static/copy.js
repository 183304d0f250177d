// The button that copies the command which checks the history again.

document.getElementById("copy")?.addEventListener("click", (event) => {
  navigator.clipboard?.writeText(document.getElementById("command").textContent);
  event.target.textContent = "copied";
});
