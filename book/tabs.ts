// Shows adjacent code blocks in different languages as tabs. The Markdown needs no markup for this, so the pages also
// read well on GitHub. `scripts/generate/book-tabs` compiles this file.

/** The tab's title for each language of a code block. A shell block counts only if it starts with `curl`. */
const TITLES: Record<string, string> = {
  sh: "HTTP",
  console: "HTTP",
  typescript: "TypeScript",
  python: "Python",
  go: "Go",
  java: "Java",
};
const STORAGE_KEY = "belfry-language";

interface Example {
  title: string;
  block: HTMLElement;
}

interface Tab extends Example {
  button: HTMLButtonElement;
}

function titleOf(block: Element): string | undefined {
  const code = block.querySelector("code");
  const language = /\blanguage-(\w+)/.exec(code?.className ?? "")?.[1];
  const title = TITLES[language ?? ""];
  return title === "HTTP" && !/^(\$ )?curl /.test(code?.textContent ?? "") ? undefined : title;
}

/** Returns each run of two or more adjacent blocks. A language that comes again starts a new run. */
function findGroups(): Example[][] {
  const groups: Example[][] = [];
  for (const block of document.querySelectorAll<HTMLElement>("main pre")) {
    const title = titleOf(block);
    if (title === undefined) continue;
    const group = groups.at(-1) ?? [];
    const isAdjacent = group.at(-1)?.block === block.previousElementSibling;
    if (isAdjacent && group.every((example) => example.title !== title)) group.push({ title, block });
    else groups.push([{ title, block }]);
  }
  return groups.filter((group) => group.length > 1);
}

function addTabBar(group: Example[]): Tab[] {
  const bar = document.createElement("div");
  bar.className = "language-tabs";
  bar.role = "group";
  bar.ariaLabel = "Language of the example";
  group[0]?.block.before(bar);
  return group.map((example) => {
    const button = bar.appendChild(document.createElement("button"));
    button.textContent = example.title;
    example.block.classList.add("language-panel");
    return { ...example, button };
  });
}

/** Shows the language in every group that has it, and the first language in the others. */
function show(groups: Tab[][], title: string | null): void {
  for (const tabs of groups) {
    const chosen = tabs.find((tab) => tab.title === title) ?? tabs[0];
    for (const tab of tabs) {
      tab.button.ariaPressed = String(tab === chosen);
      tab.block.hidden = tab !== chosen;
    }
  }
}

function setUpTabs(): void {
  const groups = findGroups().map(addTabBar);
  for (const { title, button } of groups.flat()) {
    button.addEventListener("click", () => {
      // The examples further up change their height too, which would move this one away from the pointer.
      const top = button.getBoundingClientRect().top;
      show(groups, title);
      window.scrollBy(0, button.getBoundingClientRect().top - top);
      localStorage.setItem(STORAGE_KEY, title);
    });
  }
  show(groups, localStorage.getItem(STORAGE_KEY));
}

setUpTabs();
