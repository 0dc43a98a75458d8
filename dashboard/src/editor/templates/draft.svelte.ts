// A template that is open in the editor: the working copy, and what the server had when it was last read.
import { toApiError, type RequestOptions } from "../../api/client";
import * as api from "../../api/templates";
import type { Files, Template, TemplateHistory } from "../../api/templates";
import { changedPaths, withoutFiles } from "./files";

export class TemplateDraft {
  readonly owner: string;
  readonly name: string;
  /** The working copy. */
  files = $state.raw<Files>({});
  /** The files that the working copy started from, or that were last saved. */
  savedFiles = $state.raw<Files>({});
  /** The locales of the version that was opened, with the default first. */
  locales = $state.raw<string[]>([]);
  /** What is sent now. A publication is refused if the live version is no longer this one. */
  live = $state.raw<Template>();
  history = $state.raw<TemplateHistory>({ data: [], publications: [] });
  /** The version that someone else saved first, until the user has decided what to do about it. */
  conflict = $state.raw<Template>();

  readonly isDirty = $derived(changedPaths(this.savedFiles, this.files).length > 0);
  readonly differsFromLive = $derived(!this.live || changedPaths(this.live.files, this.files).length > 0);
  /** Whether the draft was saved before the live version was published, so that it may lack that version's changes. */
  predatesLive = $state(false);

  /** The newest saved version that the user knows of. A save is refused if there is a newer one. */
  #latest: string | null = null;

  private constructor(owner: string, name: string) {
    this.owner = owner;
    this.name = name;
  }

  /** Opens the newest draft, or else what is sent now. A new template starts as `copyOf`, or else as `starter`. */
  static async open(owner: string, name: string, starter: Files, copyOf?: string): Promise<TemplateDraft> {
    const draft = new TemplateDraft(owner, name);
    const [latest] = await Promise.all([draft.read("latest"), draft.refresh()]);
    draft.#latest = latest?.latest ?? null;
    // Starting from a version that was rolled back would publish its mistake again.
    const wasPublished = draft.history.publications.some(({ version }) => version === latest?.version);
    const existing = wasPublished ? (draft.live ?? latest) : latest;
    const start = existing ?? (copyOf ? await api.readTemplate(copyOf, "live", { owner }) : undefined);
    draft.reset(start ?? { files: starter, locales: ["en"] });
    const saved = draft.history.data.find(({ version }) => version === latest?.version);
    const [published] = draft.history.publications;
    if (!wasPublished && saved && published?.version)
      draft.predatesLive = Date.parse(saved.created_at) < Date.parse(published.at);
    return draft;
  }

  read(version: string): Promise<Template | undefined> {
    return api.readTemplate(this.name, version, { owner: this.owner });
  }

  /** Reads the live version and the history again. */
  async refresh(): Promise<void> {
    const [live, history] = await Promise.all([this.read("live"), this.#readHistory()]);
    this.live = live?.origin ? live : undefined;
    this.history = history;
  }

  /** Discards the working copy. */
  reset({ files, locales }: Pick<Template, "files" | "locales">): void {
    [this.files, this.savedFiles, this.locales] = [files, files, locales];
    this.predatesLive = false;
  }

  write(path: string, text: string): void {
    this.files = { ...this.files, [path]: text };
  }

  remove(path: string): void {
    this.files = withoutFiles(this.files, (other) => other === path);
  }

  /** Saves the working copy and returns its version. If someone else saved first, sets `conflict` instead. */
  async save(): Promise<string | undefined> {
    const { files, owner } = this;
    try {
      const body = { files, expected: this.#latest };
      const { version } = await api.saveTemplate(this.name, body, { owner, why: "saved a draft in the editor" });
      [this.#latest, this.savedFiles] = [version, files];
      this.history = await this.#readHistory();
      return version;
    } catch (error) {
      if (toApiError(error).code !== "version_conflict") throw error;
    }
    const [theirs] = await Promise.all([this.read("latest"), this.refresh()]);
    if (theirs?.latest) {
      this.conflict = theirs;
      return undefined;
    }
    this.#latest = null;
    throw new Error("Someone deleted this template while you were editing. Save again to create it anew.");
  }

  /** Ends a conflict by continuing from the other person's version, with `files` as the working copy. */
  resolveConflict(theirs: Template, files: Files): void {
    this.reset(theirs);
    [this.files, this.#latest, this.conflict] = [files, theirs.version, undefined];
  }

  checkPublication(version: string): Promise<api.PublicationFindings> {
    const options = { owner: this.owner, why: "checked a version before publishing" };
    return api.publishTemplate(this.name, { version, expected: null, dry_run: true }, options);
  }

  async publish(publication: api.Publication, options: RequestOptions): Promise<void> {
    try {
      await this.#changeLive(() => api.publishTemplate(this.name, publication, options));
    } catch (error) {
      if (toApiError(error).code !== "version_conflict") throw error;
      await this.refresh();
      const author = this.history.publications[0]?.author ?? "Someone";
      const advice = "Nothing was published. Go back, review the changes, and publish again.";
      throw new Error(`${author} changed the live version in the meantime. ${advice}`, { cause: error });
    }
  }

  unpublish(options: RequestOptions): Promise<void> {
    return this.#changeLive(() => api.unpublishTemplate(this.name, options));
  }

  /** A working copy that shows the live version follows it; any other is kept. */
  async #changeLive(change: () => Promise<unknown>): Promise<void> {
    const showsLive = !this.differsFromLive;
    await change();
    this.predatesLive = false;
    await this.refresh();
    if (showsLive && this.live) this.reset(this.live);
  }

  async #readHistory(): Promise<TemplateHistory> {
    return (await api.readHistory(this.name, { owner: this.owner })) ?? { data: [], publications: [] };
  }
}
