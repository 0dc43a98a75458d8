// Syntax highlighting and completion for each kind of template file.
import type { Completion } from "@codemirror/autocomplete";
import { html } from "@codemirror/lang-html";
import { jinja } from "@codemirror/lang-jinja";
import { json } from "@codemirror/lang-json";
import { LanguageSupport, StreamLanguage } from "@codemirror/language";
import { toml } from "@codemirror/legacy-modes/mode/toml";
import type { Extension } from "@codemirror/state";

const withKeys = (keys: string) => Object.fromEntries(keys.split(" ").map((key) => [key, null]));

const PERSON = withKeys("id name avatar_url attributes");

/** The variables that Belfry gives to every template. */
const BELFRY_VARIABLES = {
  ...withKeys("locale time_zone unsubscribe_url preferences_url actors actor_count actor_names actors_by_id"),
  recipient: { ...PERSON, locale: null },
  actor: PERSON,
  brand: withKeys("id name from reply_to sms_from logo_url color text_color link_color dark_link_color footer data"),
};

const plainText = new LanguageSupport(
  StreamLanguage.define({
    token(stream) {
      stream.skipToEnd();
      return null;
    },
  }),
);

const isObject = (value: unknown): value is Record<string, unknown> =>
  typeof value === "object" && value !== null && !Array.isArray(value);

/** Lists the members at `path` of the variables that a sample provides. */
function completionsAt(sample: string, path: readonly string[]): Completion[] {
  let value: unknown = { belfry: BELFRY_VARIABLES };
  try {
    value = { ...JSON.parse(sample), belfry: BELFRY_VARIABLES };
  } catch {
    // The sample is being edited. Its error is reported with the preview.
  }
  for (const name of path) value = isObject(value) ? value[name] : undefined;
  return isObject(value) ? Object.keys(value).map((label) => ({ label, type: "variable", boost: 1 })) : [];
}

/** `sample` is the JSON whose members are offered as completions. */
export function languageOf(path: string, sample: string): Extension {
  if (path.endsWith(".toml")) return StreamLanguage.define(toml);
  if (/(^|\/)(sample|data)\.json$/.test(path)) return json();
  return jinja({
    base: /\.(html|mjml)$/.test(path) ? html() : path.endsWith(".json") ? json() : plainText,
    variables: completionsAt(sample, []),
    properties: (members) => completionsAt(sample, members),
  });
}
