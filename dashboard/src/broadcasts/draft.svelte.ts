// What the user has entered for the broadcast that is being set up. It is kept in memory while they visit other screens.
import { selectRecipients, uploadAudience, type Broadcast, type Upload } from "../api/broadcasts";
import { toApiError, type ApiError } from "../api/errors";
import { router } from "../shell/router.svelte";
import { session } from "../shell/session.svelte";
import { emptyForm } from "./form";
import { preparing } from "./labels";
import { formatMapping, mergeColumns, type MappedColumn } from "./mapping";

const emptyOptions = () => ({ encoding: "", sheet: "", country: "", decimal: "", date_order: "" });

export class Draft {
  /** Absent until the server has created the broadcast. */
  id = $state<string>();
  form = $state(emptyForm());
  /** The request that created the broadcast, as JSON. Absent if it was created elsewhere or before a reload. */
  createdWith = $state<string>();

  source = $state<"file" | "topic" | "everyone">("file");
  topic = $state("");
  file = $state.raw<File>();
  options = $state(emptyOptions());
  columns = $state<MappedColumn[]>([]);

  upload = $state.raw<Upload>();
  error = $state.raw<ApiError>();
  isUploading = $state(false);
  #uploadedWith = $state("");

  readonly #owner = router.owner;

  // These are getters, because a `$derived` would stop updating once the screen that created the draft is closed.
  get #settings(): string {
    return JSON.stringify([this.id, this.source, this.topic, this.options, formatMapping(this.columns)]);
  }

  /** Whether the server's audience is the one that the user sees. */
  get isUploaded(): boolean {
    return !!this.upload && this.#uploadedWith === this.#settings;
  }

  /** If no column is recognised, the server lists none, so the user has to name one. */
  get lacksHeader(): boolean {
    return !this.upload && !!this.error?.errors?.some(({ pointer }) => pointer === "/header");
  }

  chooseFile(file: File): void {
    [this.file, this.columns, this.options, this.upload] = [file, [], emptyOptions(), undefined];
  }

  /** Replaces the broadcast's audience. Returns whether that succeeded. */
  async submitAudience({ id, name }: Broadcast): Promise<boolean> {
    const { source, file, topic } = this;
    if (this.isUploading || (source === "file" && !file)) return false;
    const options = { why: preparing(name), owner: this.#owner };
    const settings = this.#settings;
    [this.isUploading, this.error] = [true, undefined];
    try {
      if (source === "file" && file) {
        this.upload = await uploadAudience(id, file, { ...this.options, map: formatMapping(this.columns) }, options);
        this.columns = mergeColumns(this.columns, this.upload.columns ?? []);
      } else this.upload = await selectRecipients(id, source === "topic" ? topic : undefined, options);
      this.#uploadedWith = settings;
    } catch (error) {
      this.error = toApiError(error);
    }
    this.isUploading = false;
    return !this.error;
  }
}

let current: { draft: Draft; key: string } | undefined;

/** The draft for a broadcast, or for a new one without `id`. Only the latest is kept, and only for the same user. */
export function draftFor(id?: string): Draft {
  const key = `${session.user?.name}/${router.owner}`;
  if (current?.key !== key || current.draft.id !== id) current = { draft: Object.assign(new Draft(), { id }), key };
  return current.draft;
}
