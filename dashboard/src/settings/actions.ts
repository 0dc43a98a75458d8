// The dialogs that change users.
import { request } from "../api/client";
import { link, navigate } from "../shell/router.svelte";
import { roleLabel, type Role } from "../shell/session.svelte";
import { confirmAction, type ActionField } from "../ui/confirm.svelte";
import { createdInvitation } from "./created-invitation.svelte";

export interface UserSummary {
  role: Role;
  has_password: boolean;
  /** When their link expires, if they have not accepted their invitation. */
  invited_until?: number;
}

export const ROLE_DESCRIPTIONS: Record<Role, string> = {
  viewer: "Sees figures and masked records.",
  support: "Also finds and helps individual recipients. Reads messages only if an admin allows it.",
  editor: "Sees what a viewer sees, and edits templates and brands.",
  manager: "Edits as an editor does, sends broadcasts, and opens their own tests.",
  operator: "Helps recipients, pauses, redrives, and can read messages.",
  admin: "Can do everything, including managing users and API keys.",
};

const ROLE_FIELD: ActionField = {
  name: "role",
  label: "Role",
  options: Object.keys(ROLE_DESCRIPTIONS).map((value) => ({ value, label: roleLabel(value) })),
};
const PASSWORD_FIELD: ActionField = {
  name: "password",
  label: "New password",
  type: "password",
  hint: "At least 12 characters.",
};

/** With `invited`, it replaces that user's link. */
export function inviteUser(invited?: { name: string; role: Role }): void {
  confirmAction({
    label: "Create link",
    title: invited ? `New link for ${invited.name}` : "Invite a user",
    description: invited
      ? "The earlier link stops working."
      : "You get a link to send to them, with which they choose their password. Users see all tenants.",
    suggestedReason: "a new colleague",
    fields: invited
      ? []
      : [{ name: "name", label: "Name or email address", hint: "Their tests go to this address." }, ROLE_FIELD],
    async run(confirmation, values) {
      const body = invited ?? values;
      const { name, token } = await request<{ name: string; token: string }>("POST", "/admin/api/invitations", {
        ...confirmation,
        body,
      });
      createdInvitation.value = { name, url: `${location.origin}/admin#invite/${token}` };
      navigate(link("users"));
      return "";
    },
  });
}

export function revokeInvitation(name: string): void {
  confirmAction({
    label: "Revoke invitation",
    title: `Revoke the invitation of ${name}`,
    danger: true,
    description: "Its link stops working.",
    async run(confirmation) {
      await request("POST", "/admin/api/users", { ...confirmation, body: { name, role: "none" } });
      if (createdInvitation.value?.name === name) createdInvitation.value = undefined;
      return `The invitation of ${name} was revoked.`;
    },
  });
}

export function addUser(): void {
  confirmAction({
    label: "Add user",
    description: "Users see all tenants. An existing user with the same name is replaced.",
    fields: [{ name: "name", label: "Name or email address" }, ROLE_FIELD, PASSWORD_FIELD],
    async run(confirmation, body) {
      await request("POST", "/admin/api/users", { ...confirmation, body });
      return `${body.name} was added.`;
    },
  });
}

export function editUser(name: string, { role }: UserSummary): void {
  confirmAction({
    label: "Save",
    title: `Edit ${name}`,
    description: `A new password signs ${name} out.${role === "admin" ? " Another role ends their open invitations." : ""}`,
    fields: [
      { ...ROLE_FIELD, value: role },
      { ...PASSWORD_FIELD, optional: true, hint: "At least 12 characters. Leave it empty to keep the current one." },
    ],
    async run(confirmation, values) {
      await request("POST", "/admin/api/users", { ...confirmation, body: { name, ...values } });
      return `${name} was updated.`;
    },
  });
}

export function removeUser(name: string, { role, has_password }: UserSummary): void {
  const effect = has_password
    ? `${name} is signed out and cannot sign in again.`
    : `${name} is signed out, but can sign in again while the identity provider grants a role.`;
  confirmAction({
    label: "Remove user",
    title: `Remove ${name}`,
    danger: true,
    description: role === "admin" ? `${effect} The invitations that they made stop working.` : effect,
    async run(confirmation) {
      await request("POST", "/admin/api/users", { ...confirmation, body: { name, role: "none" } });
      return `${name} was removed.`;
    },
  });
}
