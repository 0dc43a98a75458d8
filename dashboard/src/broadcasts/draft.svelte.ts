// What the user has entered for the broadcast that is being set up. The browser keeps all of it but the file.
import { selectRecipients, uploadAudience, type Broadcast, type ConsentEffect, type Upload } from "../api/broadcasts";
import { toApiError, type ApiError } from "../api/errors";
import { router } from "../shell/router.svelte";
import { session } from "../shell/session.svelte";
import { needsEncoding } from "./encodings";
import { emptyOptions } from "./file-options";
import { emptyForm, type BroadcastForm } from "./form";
import { preparing } from "./labels";
import { consentColumns, formatAnswers, formatMapping, mergeColumns, type MappedColumn } from "./mapping";

const emptyRowChoices = () => ({ hidden_rows: "", conflicting_rows: "", duplicate_rows: "" });

type Source = "file" | "topic" | "matching" | "everyone";

interface SavedDraft {
  form: BroadcastForm;
  createdWith?: string;
  source: Source;
  topic: string;
  condition: string;
}

const scope = () => `${session.user?.name}/${router.owner}`;

const storageKey = (scope: string, id = "new") => `broadcast-draft/${scope}/${id}`;

export const forgetDraft = (id: string | undefined): void => localStorage.removeItem(storageKey(scope(), id));

export class Draft {
  /** Absent until the server has created the broadcast. */
  id = $state<string>();
  form = $state(emptyForm());
  /** The request that created the broadcast, as JSON. Absent if it was created elsewhere. */
  createdWith = $state<string>();

  source = $state<Source>("file");
  topic = $state("");
  condition = $state("");
  file = $state.raw<File>();
  options = $state(emptyOptions());
  /** Set once the server could not read the file as text: the encoding that it last tried, or "" for UTF-8. */
  rejectedEncoding = $state<string>();
  rowChoices = $state(emptyRowChoices());
  columns = $state<MappedColumn[]>([]);
  /** What the user has decided about the file's consent values, by key. */
  answers = $state<Record<string, ConsentEffect>>({});

  upload = $state.raw<Upload>();
  error = $state.raw<ApiError>();
  isUploading = $state(false);
  #uploadedWith = $state("");

  readonly #owner = router.owner;
  readonly #scope = scope();

  constructor(id?: string) {
    this.id = id;
    const saved = JSON.parse(localStorage.getItem(storageKey(this.#scope, id)) ?? "{}") as Partial<SavedDraft>;
    Object.assign(this, saved, { form: { ...emptyForm(), ...saved.form } });
  }

  save(): void {
    const { form, createdWith, source, topic, condition } = this;
    const saved: SavedDraft = { form, createdWith, source, topic, condition };
    localStorage.setItem(storageKey(this.#scope, this.id), JSON.stringify(saved));
  }

  // These are getters, because a `$derived` would stop updating once the screen that created the draft is closed.
  get #settings(): string {
    return JSON.stringify([
      this.id,
      this.source,
      this.topic,
      this.condition,
      this.options,
      this.answers,
      this.rowChoices,
      consentColumns(this.columns),
      formatMapping(this.columns),
    ]);
  }

  /** Whether the server's audience is the one that the user sees. */
  get isUploaded(): boolean {
    return !!this.upload && this.#uploadedWith === this.#settings;
  }

  /** Whether the user has yet to choose an encoding that may fit the file. */
  get lacksEncoding(): boolean {
    return this.rejectedEncoding !== undefined && ["", this.rejectedEncoding].includes(this.options.encoding);
  }

  /** If no column is recognised, the server lists none, so the user has to name one. */
  get lacksHeader(): boolean {
    return !this.upload && !!this.error?.errors?.some(({ pointer }) => pointer === "/header");
  }

  chooseFile(file: File): void {
    [this.file, this.columns, this.options, this.upload] = [file, [], emptyOptions(), undefined];
    this.rejectedEncoding = undefined;
    this.answers = {};
    this.rowChoices = emptyRowChoices();
  }

  /** Forgets the answers about a column that is no longer marked as consent, because they would still skip rows. */
  setColumns(columns: MappedColumn[]): void {
    const isMarked = (list: MappedColumn[], column: string) =>
      list.some(({ name, use }) => name === column && use === "consent");
    const values = this.upload?.consent ?? [];
    const unmarked = values.filter(({ column }) => isMarked(this.columns, column) && !isMarked(columns, column));
    const answers = Object.entries(this.answers).filter(([key]) => unmarked.every((value) => value.key !== key));
    this.answers = Object.fromEntries(answers);
    this.columns = columns;
  }

  /** Replaces the broadcast's audience. Returns whether that succeeded. */
  async submitAudience({ id, name }: Broadcast): Promise<boolean> {
    const { source, file, topic, condition } = this;
    if (this.isUploading || (source === "file" && !file)) return false;
    const options = { why: preparing(name), owner: this.#owner };
    const settings = this.#settings;
    const { encoding } = this.options;
    [this.isUploading, this.error] = [true, undefined];
    try {
      if (source === "file" && file) {
        const consent = [...consentColumns(this.columns), ...formatAnswers(this.answers)].join(",");
        const fileOptions = { ...this.options, ...this.rowChoices, map: formatMapping(this.columns), consent };
        this.upload = await uploadAudience(id, file, fileOptions, options);
        this.columns = mergeColumns(this.columns, this.upload.columns ?? []);
      } else {
        const filter = source === "topic" ? { topic } : source === "matching" ? { if: condition } : {};
        this.upload = await selectRecipients(id, filter, options);
      }
      this.#uploadedWith = settings;
    } catch (cause) {
      const error = toApiError(cause);
      if (file && (await needsEncoding(file, error))) this.rejectedEncoding = encoding;
      else this.error = error;
      // Another sheet or encoding may lack the columns that were answered.
      if (error.errors?.some(({ pointer }) => pointer === "/header")) this.answers = {};
    }
    this.isUploading = false;
    return !this.error && !(source === "file" && this.lacksEncoding);
  }
}

let current: { draft: Draft; key: string } | undefined;

/** The draft for a broadcast, or for a new one without `id`. Only the latest keeps its file. */
export function draftFor(id?: string): Draft {
  const key = scope();
  if (current?.key !== key || current.draft.id !== id) current = { draft: new Draft(id), key };
  return current.draft;
}
