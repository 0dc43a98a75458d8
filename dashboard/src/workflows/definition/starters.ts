// What new workflows and new steps start as.
import type { Files } from "../../api/templates";
import type { Definition, StepDefinition, StepKind } from "../../api/workflows";
import { GREETING } from "../../editor/wording/channels";

const DEFAULTS = { class: "transactional", keep_messages: false };

// The manual's recipes are starters too. Vite embeds their files in the build.
const RECIPE_WORKFLOWS = import.meta.glob<Definition>("./*.json", {
  base: "../../../../examples/recipes/workflows",
  import: "default",
  eager: true,
});
const RECIPE_TEMPLATE_FILES = import.meta.glob<string>("./*/*", {
  base: "../../../../examples/recipes/templates",
  query: "?raw",
  import: "default",
  eager: true,
});

function recipeWorkflow(name: string): Definition {
  const definition = RECIPE_WORKFLOWS[`./${name}.json`];
  if (!definition) throw new Error(`examples/recipes has no workflow named ${name}`);
  return definition;
}

function recipeTemplates(): Record<string, Files> {
  const templates: Record<string, Files> = {};
  for (const [path, text] of Object.entries(RECIPE_TEMPLATE_FILES)) {
    const [, name = "", file = ""] = path.split("/");
    (templates[name] ??= {})[file] = text;
  }
  return templates;
}

/** A new workflow gets the browser's time zone in place of its starter's `zone`. */
export const STARTERS: Record<string, Definition> = {
  Onboarding: {
    description: "Welcomes a new user, and reminds them unless they become active within three days.",
    ...DEFAULTS,
    category: "onboarding",
    zone: "UTC",
    steps: [
      { name: "welcome", send: { channels: ["email"], template: "onboarding_welcome" } },
      { name: "activation", wait_for: { event: "activated", timeout: "3d" } },
      {
        name: "follow_up",
        branch: [
          {
            if: "steps.activation.matched",
            steps: [{ name: "first_steps", send: { channels: ["inbox"], template: "onboarding_first_steps" } }],
          },
          {
            steps: [
              { name: "morning", delay: { local_time: "0 9 * * mon-fri" } },
              { name: "reminder", send: { channels: ["email"], template: "onboarding_reminder" } },
            ],
          },
        ],
      },
    ],
  },
  "Comments and mentions": recipeWorkflow("comment"),
  "Appointment reminder": recipeWorkflow("appointment"),
  "Failed payment": recipeWorkflow("dunning"),
  "Renewal reminder": recipeWorkflow("renewal"),
  "Incident escalation": recipeWorkflow("incident"),
  "Chat messages": {
    description: "Emails a conversation’s first message at once, and the next ones together.",
    ...DEFAULTS,
    category: "conversations",
    steps: [
      { name: "first", throttle: { window: "10m", key: "{{ data.conversation }}", on_limit: "continue" } },
      {
        name: "rest",
        if: "steps.first.throttled",
        batch: { window: "10m", key: "{{ data.conversation }}", drop_muted: true },
      },
      { name: "mail", send: { channels: ["email"], template: "digest" } },
    ],
  },
  "Weekly summary": {
    description: "Collects a week’s activity, and emails it on Monday morning in each recipient’s time zone.",
    ...DEFAULTS,
    category: "summaries",
    zone: "UTC",
    steps: [
      { name: "week", batch: { window: "0 8 * * mon", max_items: 200, drop_muted: true } },
      { name: "mail", send: { channels: ["email"], template: "digest" } },
    ],
  },
};

/** The templates of `STARTERS` that are not built in. */
export const STARTER_TEMPLATES: Record<string, Files> = {
  ...recipeTemplates(),
  onboarding_welcome: {
    "meta.toml": 'description = "Welcomes a new user."\nchannels = ["email"]\nlocale = "en"\n',
    "subject.txt": "Your account is ready\n",
    "body.md": `# Welcome\n\n${GREETING},\n\nThank you for signing up. Your account is ready.\n`,
    "sample.json": "{}\n",
  },
  onboarding_first_steps: {
    "meta.toml": 'description = "Suggests what an active user can do next."\nchannels = ["inbox"]\nlocale = "en"\n',
    "push.json": '{\n  "title": "You are up and running",\n  "body": "Next, complete your profile."\n}\n',
    "sample.json": "{}\n",
  },
  onboarding_reminder: {
    "meta.toml": 'description = "Reminds a new user to get started."\nchannels = ["email"]\nlocale = "en"\n',
    "subject.txt": "Ready to get started?\n",
    "body.md": `${GREETING},\n\nYou created an account a few days ago. Sign in to finish setting it up.\n`,
    "sample.json": "{}\n",
  },
};

export const EMPTY_WORKFLOW: Definition = { ...DEFAULTS, steps: [] };

export const NEW_STEPS: Record<StepKind, StepDefinition> = {
  send: { name: "message", send: { channels: ["email"], template: "" } },
  delay: { name: "delay", delay: "1h" },
  wait_for: { name: "wait", wait_for: { event: "", timeout: "3d" } },
  branch: { name: "branch", branch: [{ if: "", steps: [] }, { steps: [] }] },
  batch: { name: "batch", batch: { window: "10m" } },
  throttle: { name: "throttle", throttle: { window: "1d" } },
  fetch: { name: "fetch", fetch: { url: "" } },
  stop_if: { name: "stop", stop_if: "" },
};
