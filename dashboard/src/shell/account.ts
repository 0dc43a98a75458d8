// Signing in and out, and the user's own password.
import { get, request, toApiError } from "../api/client";
import { confirmAction } from "../ui/confirm.svelte";
import { toast } from "../ui/toast.svelte";
import { session, type User } from "./session.svelte";

export async function loadSession(): Promise<void> {
  const { user, owners } = await get<{ user: User; owners: string[] }>("/admin/api/session");
  // Assigning an equal value would reload every screen that reads it.
  if (JSON.stringify([user, owners]) === JSON.stringify([session.user, session.owners])) return;
  [session.user, session.owners] = [user, owners];
}

export function signOut(): void {
  request("DELETE", "/admin/api/session").then(
    () => location.reload(),
    (error) => toast(toApiError(error).message, "danger"),
  );
}

export function changePassword(): void {
  confirmAction({
    label: "Change password",
    description: "You will be signed out on all devices.",
    reason: "my own password",
    fields: [
      { name: "old", label: "Current password", type: "password" },
      { name: "password", label: "New password", type: "password", hint: "At least 12 characters." },
    ],
    async run(confirmation, body) {
      await request("POST", "/admin/api/password", { ...confirmation, body });
      location.reload();
      return "";
    },
  });
}
