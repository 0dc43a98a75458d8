// The dialog that starts a new template.
import { listTemplates } from "../../api/templates";
import { formatHash } from "../../shell/location";
import { navigate, router } from "../../shell/router.svelte";
import { confirmAction } from "../../ui/confirm.svelte";

/** For a screen that sends the template, and that the editor leads back to. */
interface Origin {
  /** The suggested name. */
  name?: string;
  description?: string;
  query?: Record<string, string | undefined>;
  onnamed?: (name: string) => unknown;
}

export async function createTemplate({ name: value, description, query, onnamed }: Origin = {}): Promise<void> {
  // Without the list, a template can still start from the blank one.
  const templates = await listTemplates(Infinity).catch(() => []);
  confirmAction({
    label: "New template",
    description: description ?? "Callers send it by this name. If a template already has the name, it opens instead.",
    isLocal: true,
    fields: [
      {
        name: "name",
        label: "Name",
        value,
        hint: "Lower-case letters, digits, _ and -.",
        pattern: "[a-z][a-z0-9_\\-]{0,63}",
      },
      {
        name: "from",
        label: "Start from",
        options: [
          { value: "", label: query?.channels ? "A short message" : "A short email" },
          ...templates.map(({ name }) => name),
        ],
      },
    ],
    run(_, { name = "", from }) {
      onnamed?.(name);
      navigate(formatHash(router.owner, from ? ["editor", name, from] : ["editor", name], query));
      return "";
    },
  });
}
