// What new workflows and new steps start as.
import type { Files } from "../../api/templates";
import type { Definition, StepDefinition, StepKind } from "../../api/workflows";
import { GREETING } from "../../editor/wording/channels";

const DEFAULTS = { class: "transactional", keep_messages: false };
const STARTS_AT = "{{ data.starts_at }}";

const reminderBefore = (name: string, before: string): StepDefinition[] => [
  { name: `${name}_before`, delay: { until: STARTS_AT, before, if_past: "skip" } },
  { name: `${name}_reminder`, send: { channels: ["email"], template: "appointment_reminder", expires_at: STARTS_AT } },
];

export const STARTERS: Record<string, Definition> = {
  Onboarding: {
    description: "Welcomes a new user, and reminds them unless they become active within three days.",
    ...DEFAULTS,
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
  Comment: {
    description: "Shows a comment in the app at once, and sends one email about those that stay unread.",
    ...DEFAULTS,
    steps: [
      { name: "in_app", send: { channels: ["inbox"], template: "comment" } },
      { name: "unread", batch: { window: "10m", key: "{{ data.document }}", drop_if: "steps.in_app.seen" } },
      { name: "mail", send: { channels: ["email"], template: "digest" } },
    ],
  },
  "Appointment reminder": {
    description: "Reminds a day and an hour before an appointment, and never after it has begun.",
    ...DEFAULTS,
    steps: [...reminderBefore("day", "1d"), ...reminderBefore("hour", "1h")],
  },
  "Chat messages": {
    description: "Emails a conversation’s first message at once, and the next ones together.",
    ...DEFAULTS,
    steps: [
      { name: "first", throttle: { window: "10m", key: "{{ data.conversation }}", on_limit: "continue" } },
      { name: "rest", if: "steps.first.throttled", batch: { window: "10m", key: "{{ data.conversation }}" } },
      { name: "mail", send: { channels: ["email"], template: "digest" } },
    ],
  },
  "Weekly summary": {
    description: "Collects a week’s activity, and emails it on Monday morning in each recipient’s time zone.",
    ...DEFAULTS,
    steps: [
      { name: "week", batch: { window: "0 8 * * mon", max_items: 200 } },
      { name: "mail", send: { channels: ["email"], template: "digest" } },
    ],
  },
};

/** The templates of `STARTERS` that are not built in. */
export const STARTER_TEMPLATES: Record<string, Files> = {
  appointment_reminder: {
    "meta.toml": 'description = "Reminds of an appointment."\nchannels = ["email"]\nlocale = "en"\n',
    "subject.txt": "Reminder: {{ title }} on {{ starts_at|date }}\n",
    "body.md": `${GREETING},\n\n{{ title }} starts on {{ starts_at|datetime }}.\n`,
    "sample.json": '{\n  "title": "Haircut",\n  "starts_at": "2026-12-01T14:00:00Z"\n}\n',
  },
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
