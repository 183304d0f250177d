// Link back to the list that has opened this report, and that may be younger than it.
//
// A list gives its relative address as `?list=`. Only a page in a directory above this one is accepted.

const listAddress = new URLSearchParams(location.search).get("list") ?? "";
if (/^(\.\.\/)+\w[\w.]*\.html$/.test(listAddress)) {
  document.getElementById("back").href = listAddress;
  document.getElementById("back").hidden = false;
}
