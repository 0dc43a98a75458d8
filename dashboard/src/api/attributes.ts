// The attributes that stored recipients have, for suggestions in conditions.
import { get } from "./client";

export interface KnownAttribute {
  name: string;
  recipients: number;
  /** The most common ones. Rare values may be hidden from the user's role. */
  values: { value: string; recipients: number }[];
}

export interface KnownAttributes {
  data: KnownAttribute[];
  /** How many recipients were read. */
  checked: number;
  /** Whether those were all of them. */
  complete: boolean;
}

export const listAttributes = () => get<KnownAttributes>("/admin/api/attributes");
