// Link back to the list or the search that has opened this page, and that may be younger than it.
//
// That page gives its relative address as `?list=`. Its query and its fragment, which have its own way
// back, its filter and its order, follow as `&choices=`. No address can lead to another site.

const LIST_ADDRESS = /^(?:\.\.?\/)+(?:[^/\\?#\s]+\/)*(\w[\w.]*)\.html$/;
const opener = new URLSearchParams(location.search);
const listAddress = LIST_ADDRESS.exec(opener.get("list") ?? "");
const backLink = document.getElementById("back");
if (listAddress && backLink) {
  const choices = opener.get("choices") ?? "";
  backLink.href = listAddress[0] + (/^[?#]/.test(choices) ? choices : "");
  backLink.textContent = listAddress[1] === "search" ? "← The search" : "← All runs";
  backLink.hidden = false;
}

function passOnChoices(event) {
  const link = event.target.closest('main a[href*="?list="]');
  if (!link) return;
  const query = new URLSearchParams(link.search);
  query.set("choices", location.search + location.hash);
  link.search = query;
}

// A link may also be opened from its menu or with the middle button, which is not a click.
for (const type of ["pointerdown", "focusin", "click"]) document.addEventListener(type, passOnChoices);
