// Imports of recipients from a file.
import type { ConsentValue, RowProblem } from "./broadcasts";
import { fileUpload, request, send, toQueryString, type RequestOptions } from "./client";

export interface FileCheck {
  rows: number;
  hidden_rows: number;
  columns: { name: string; field: string | null }[];
  consent: (Omit<ConsentValue, "effect"> & { effect: "import" | "suppress" | "skip" })[];
}

export interface ImportReport {
  rows: number;
  created?: number;
  updated?: number;
  unchanged?: number;
  skipped: number;
  invalid: number;
  opted_out: number;
  errors: RowProblem[];
  warnings: RowProblem[];
  unlisted_warnings: number;
  damaged: boolean;
}

/** An import that stopped early has an error, and a report if it had begun. */
export interface ImportResult {
  report?: ImportReport;
  error?: string | null;
}

export interface ImportProgress {
  done: number;
  of: number;
}

export const MAX_FILE_BYTES = 16 << 20;

export const checkFile = (file: File, options: Record<string, string>): Promise<FileCheck> =>
  request("POST", `/admin/api/import/check?${toQueryString(options)}`, fileUpload(file));

export async function importFile(
  file: File,
  options: Record<string, string>,
  confirmation: RequestOptions,
  onprogress: (progress: ImportProgress) => void,
): Promise<ImportResult> {
  const response = await send("POST", `/admin/api/import?${toQueryString(options)}`, {
    ...confirmation,
    ...fileUpload(file),
  });
  const reader = response.body?.pipeThrough(new TextDecoderStream()).getReader();
  let rest = "";
  for (;;) {
    const chunk = await reader?.read().catch(() => undefined);
    if (chunk?.value === undefined) return { error: "The connection was lost." };
    const lines = (rest + chunk.value).split("\n");
    rest = lines.pop() ?? "";
    for (const line of lines) {
      const message = JSON.parse(line) as ImportProgress | ImportResult;
      if (!("done" in message)) return message;
      onprogress(message);
    }
  }
}
