// The fields of the `http` settings. Each is a single value, for which the server describes no form.
import type { FormField } from "../api/settings";

export const PUBLIC_URL_FIELD: FormField = {
  key: "value",
  label: "Public URL",
  type: "text",
  required: true,
  description: "Where recipients and providers reach Belfry. Links in email that was already sent do not change.",
  example: "https://notify.example.com",
};

export const ORIGINS_FIELD: FormField = {
  key: "value",
  label: "Origins",
  type: "list",
  required: true,
  description: "The scheme, host and port of each site, without a path.",
  example: ["https://app.example.com", "http://localhost:3000"],
};
