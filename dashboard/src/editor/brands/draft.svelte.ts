// A brand that is open in the form.
import { readBrand, saveBrand, type Brand, type BrandValues, type WorkspaceDefaults } from "../../api/brands";
import { toApiError, type RequestOptions } from "../../api/client";

export const FIELD_LABELS = {
  name: "Name",
  logo_url: "Logo URL",
  color: "Colour",
  footer: "Footer",
  from: "Email sender",
  reply_to: "Reply-to address",
  sms_from: "SMS sender",
  data: "Custom data",
  workspace: "Workspace",
  defaults: "Defaults",
};
export type Field = keyof typeof FIELD_LABELS;
/** Values that are not text are held as JSON, so that every field is compared and merged in the same way. */
type Form = Record<Field, string>;
const FIELDS = Object.keys(FIELD_LABELS) as Field[];

function toForm(brand?: Brand): Form {
  const textOf = (field: Field) => {
    const value = brand?.[field] || "";
    return typeof value === "string" ? value : JSON.stringify(value, null, 2);
  };
  return Object.fromEntries(FIELDS.map((field) => [field, textOf(field)])) as Form;
}

function parseData(text: string): { data?: BrandValues["data"]; error?: string } {
  try {
    return text.trim() ? { data: JSON.parse(text) } : {};
  } catch (error) {
    return { error: `is not valid JSON: ${toApiError(error).message}` };
  }
}

export class BrandDraft {
  readonly owner: string;
  readonly id: string;
  form = $state(toForm());
  /** The brand as it was last read or saved. */
  stored = $state.raw<Brand>();

  readonly isDirty = $derived(FIELDS.some((field) => this.form[field] !== toForm(this.stored)[field]));
  readonly dataError = $derived(parseData(this.form.data).error);
  /** What templates see of the form, without its empty fields. */
  readonly values: BrandValues = $derived({
    ...Object.fromEntries(Object.entries(this.form).filter(([, text]) => text.trim())),
    name: this.form.name,
    data: parseData(this.form.data).data,
    workspace: undefined,
    defaults: undefined,
  });

  get isWorkspace(): boolean {
    return !!this.form.workspace;
  }

  set isWorkspace(isWorkspace: boolean) {
    this.form.workspace = isWorkspace ? "true" : "";
  }

  get defaults(): WorkspaceDefaults {
    return JSON.parse(this.form.defaults || "{}");
  }

  set defaults(defaults: WorkspaceDefaults) {
    this.form.defaults = JSON.stringify(defaults, null, 2);
  }

  private constructor(owner: string, id: string) {
    this.owner = owner;
    this.id = id;
  }

  static async open(owner: string, id: string): Promise<BrandDraft> {
    const draft = new BrandDraft(owner, id);
    draft.reset(await readBrand(id, { owner }));
    return draft;
  }

  reset(brand?: Brand): void {
    [this.stored, this.form] = [brand, toForm(brand)];
  }

  /**
   * Saves the form, unless the brand has changed since it was read. In that case the fields that the user has not
   * edited take the new values, and the labels of all changed fields are returned.
   */
  async save(options: RequestOptions): Promise<string[]> {
    const revision = {};
    const current = await readBrand(this.id, { owner: this.owner, revision });
    const [before, theirs] = [toForm(this.stored), toForm(current)];
    const changed = current ? FIELDS.filter((field) => theirs[field] !== before[field]) : [];
    for (const field of changed) if (this.form[field] === before[field]) this.form[field] = theirs[field];
    // The server keeps omitted defaults, even those that their category no longer allows.
    const defaults = this.isWorkspace && this.form.defaults !== theirs.defaults ? this.defaults : undefined;
    const body = { ...this.values, workspace: this.isWorkspace, defaults };
    if (changed.length) this.stored = current;
    else this.reset(await saveBrand(this.id, body, { ...options, revision }));
    return changed.map((field) => FIELD_LABELS[field]);
  }
}
