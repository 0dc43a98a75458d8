// The signed-in user.
import { untrack } from "svelte";
import { capitalize } from "../ui/format";

export type Permission =
  "look" | "help" | "edit" | "broadcast" | "open_own_tests" | "reveal" | "edit_profiles" | "operate" | "administer";
export type Role = "viewer" | "support" | "editor" | "manager" | "operator" | "admin";

export const roleLabel = (role: string): string => (role === "manager" ? "Product manager" : capitalize(role));

export interface User {
  name: string;
  role: Role;
  rights: Permission[];
  csrf: string;
  has_password: boolean;
}

class Session {
  /** `undefined` until the server has responded, and `null` if nobody is signed in. */
  user = $state.raw<User | null>();
  /** Every `tenant/environment`. */
  owners = $state.raw<string[]>([]);

  /** Untracked, so that renewing the session does not reload every resource. */
  get csrfToken(): string | undefined {
    return untrack(() => this.user?.csrf);
  }
}

export const session = new Session();

/** Only decides what is shown. The server checks every request itself. */
export const can = (permission: Permission): boolean => session.user?.rights.includes(permission) ?? false;

/** The role to ask for. An admin has every permission. */
const ROLES_BY_PERMISSION: Record<Permission, Role> = {
  look: "viewer",
  help: "support",
  edit: "editor",
  broadcast: "manager",
  open_own_tests: "manager",
  reveal: "operator",
  edit_profiles: "operator",
  operate: "operator",
  administer: "admin",
};

/** Names a role that has the permission, if the user lacks it. */
export const missingRole = (permission?: Permission): string | undefined =>
  permission && !can(permission) ? roleLabel(ROLES_BY_PERMISSION[permission]) : undefined;
