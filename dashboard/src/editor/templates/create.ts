// The dialog that starts a new template.
import { listTemplates } from "../../api/templates";
import { link, navigate } from "../../shell/router.svelte";
import { confirmAction } from "../../ui/confirm.svelte";

const MAX_LISTED_TEMPLATES = 100;

export async function createTemplate(): Promise<void> {
  // Without the list, a template can still start from the blank one.
  const templates = await listTemplates(MAX_LISTED_TEMPLATES).catch(() => []);
  confirmAction({
    label: "New template",
    description: "Callers send it by this name. If a template already has the name, it opens instead.",
    isLocal: true,
    fields: [
      { name: "name", label: "Name", hint: "Lower-case letters, digits, _ and -.", pattern: "[a-z][a-z0-9_\\-]{0,63}" },
      {
        name: "from",
        label: "Start from",
        options: [{ value: "", label: "A short email" }, ...templates.map(({ name }) => name)],
      },
    ],
    run(_, { name = "", from }) {
      navigate(from ? link("editor", name, from) : link("editor", name));
      return "";
    },
  });
}
