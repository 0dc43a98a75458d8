// A file of recipients, and what the user has said about it.
import type { ConsentEffect } from "../../api/broadcasts";
import { toApiError, type ApiError } from "../../api/errors";
import { checkFile, MAX_FILE_BYTES, type FileCheck } from "../../api/imports";
import { needsEncoding } from "../../broadcasts/encodings";
import { emptyOptions } from "../../broadcasts/file-options";
import { consentColumns, formatAnswers } from "../../broadcasts/mapping";
import { formatMapping, mergeColumns, type Column } from "./columns";

export class ImportDraft {
  readonly file: File;
  options = $state(emptyOptions());
  /** Set once the server could not read the file as text: the encoding that it last tried, or "" for UTF-8. */
  rejectedEncoding = $state<string>();
  columns = $state.raw<Column[]>([]);
  /** What the user has decided about the file's consent values, by key. */
  answers = $state<Record<string, ConsentEffect>>({});
  hiddenRows = $state("");
  app = $state("");

  check = $state.raw<FileCheck>();
  error = $state.raw<ApiError>();
  isChecking = $state(false);
  #checkedWith = $state("");

  constructor(file: File) {
    this.file = file;
  }

  /** The options that change how the file is read. */
  get #readOptions(): Record<string, string> {
    const marked = this.columns.filter(({ use, detected }) => use !== detected);
    const consent = [...consentColumns(marked), ...formatAnswers(this.answers)].join(",");
    return { ...this.options, map: formatMapping(this.columns), consent };
  }

  get query(): Record<string, string> {
    const attributes = this.columns.filter(({ use }) => use === "attribute").map(({ name }) => name);
    const choices = { hidden_rows: this.hiddenRows, app: this.app.trim(), attributes: JSON.stringify(attributes) };
    return { ...this.#readOptions, ...choices };
  }

  /** Whether the page shows what an import would do. */
  get isChecked(): boolean {
    return !!this.check && this.#checkedWith === JSON.stringify(this.#readOptions);
  }

  /** Whether the user has yet to choose an encoding that may fit the file. */
  get lacksEncoding(): boolean {
    return this.rejectedEncoding !== undefined && ["", this.rejectedEncoding].includes(this.options.encoding);
  }

  /** If the server finds no column of IDs, it lists no columns, so the user has to name one. */
  get lacksHeader(): boolean {
    return !this.check && !!this.error?.errors?.some(({ pointer }) => pointer === "/header");
  }

  async runCheck(): Promise<void> {
    if (this.file.size > MAX_FILE_BYTES) {
      this.error = new Error("The file is larger than 16 MiB. Split it, or use `belfry recipients import`.");
      return;
    }
    const options = JSON.stringify(this.#readOptions);
    const { encoding } = this.options;
    this.isChecking = true;
    try {
      this.check = await checkFile(this.file, this.query);
      this.columns = mergeColumns(this.columns, this.check);
      this.error = undefined;
      this.#checkedWith = options;
    } catch (cause) {
      const error = toApiError(cause);
      const isUnreadable = await needsEncoding(this.file, error);
      if (isUnreadable) this.rejectedEncoding = encoding;
      this.error = isUnreadable ? undefined : error;
      // Another sheet or encoding may lack the columns that were answered.
      if (error.errors?.some(({ pointer }) => pointer === "/header")) this.answers = {};
    }
    this.isChecking = false;
  }
}
