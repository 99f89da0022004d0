// The navigation is several screens long, so scroll it to the current page.
addEventListener("DOMContentLoaded", () => {
  const list = document.querySelector(".sidebar-scroll");
  const entry = list?.querySelector(".current-page");
  if (!entry) return;
  const below = entry.getBoundingClientRect().top - list.getBoundingClientRect().top;
  list.scrollBy({ top: below - list.clientHeight / 2, behavior: "instant" });
});
