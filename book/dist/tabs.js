"use strict";
const TITLES = {
    sh: "HTTP",
    console: "HTTP",
    typescript: "TypeScript",
    python: "Python",
    go: "Go",
    java: "Java",
};
const STORAGE_KEY = "belfry-language";
function titleOf(block) {
    const code = block.querySelector("code");
    const language = /\blanguage-(\w+)/.exec(code?.className ?? "")?.[1];
    const title = TITLES[language ?? ""];
    return title === "HTTP" && !/^(\$ )?curl /.test(code?.textContent ?? "") ? undefined : title;
}
function findGroups() {
    const groups = [];
    for (const block of document.querySelectorAll("main pre")) {
        const title = titleOf(block);
        if (title === undefined)
            continue;
        const group = groups.at(-1) ?? [];
        const isAdjacent = group.at(-1)?.block === block.previousElementSibling;
        if (isAdjacent && group.every((example) => example.title !== title))
            group.push({ title, block });
        else
            groups.push([{ title, block }]);
    }
    return groups.filter((group) => group.length > 1);
}
function addTabBar(group) {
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
function show(groups, title) {
    for (const tabs of groups) {
        const chosen = tabs.find((tab) => tab.title === title) ?? tabs[0];
        for (const tab of tabs) {
            tab.button.ariaPressed = String(tab === chosen);
            tab.block.hidden = tab !== chosen;
        }
    }
}
function setUpTabs() {
    const groups = findGroups().map(addTabBar);
    for (const { title, button } of groups.flat()) {
        button.addEventListener("click", () => {
            const top = button.getBoundingClientRect().top;
            show(groups, title);
            window.scrollBy(0, button.getBoundingClientRect().top - top);
            localStorage.setItem(STORAGE_KEY, title);
        });
    }
    show(groups, localStorage.getItem(STORAGE_KEY));
}
setUpTabs();
